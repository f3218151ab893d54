"""Serves an agent of Pydantic AI whose model follows script.py."""

import json

import uvicorn
from fasta2a.pydantic_ai import agent_to_a2a
from pydantic_ai import Agent, ModelResponse, TextPart, ThinkingPart, ToolCallPart, ToolReturnPart
from pydantic_ai.models.function import DeltaThinkingPart, DeltaToolCall, FunctionModel

import script


async def next_step(messages) -> str | None:
    """Returns the answer, or None if the model calls its tool first."""
    parts = messages[-1].parts
    if isinstance(parts[0], ToolReturnPart):
        return script.PRICE

    await script.begin(parts[0].content)
    if parts[0].content == "read":
        return "The file says: " + parts[1].content[0].data.decode()
    return None


async def respond(messages, info):
    answer = await next_step(messages)
    last = TextPart(answer) if answer else ToolCallPart("lookup", {"key": "ARGUMENT"})
    return ModelResponse(parts=[ThinkingPart(script.THOUGHT), last])


async def stream(messages, info):
    answer = await next_step(messages)
    yield {0: DeltaThinkingPart(content=script.THOUGHT)}
    if not answer:
        yield {1: DeltaToolCall(name="lookup", json_args=json.dumps({"key": "ARGUMENT"}))}
        return
    async for piece in script.pieces(answer):
        yield piece


agent = Agent(FunctionModel(respond, stream_function=stream), name="shop", tools=[script.lookup])
# The default card lists only JSON as a type of input.
skill = {"id": "sell", "name": "sell", "description": "DOCSTRING: sells.", "tags": ["shop"], "input_modes": ["text/plain"]}
app = agent_to_a2a(agent, skills=[{**skill, "output_modes": ["text/plain"]}], description=script.DESCRIPTION, url=f"http://127.0.0.1:{script.PORT}")
uvicorn.run(app, host="127.0.0.1", port=script.PORT, log_level="warning")
