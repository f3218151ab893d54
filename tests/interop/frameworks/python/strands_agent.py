"""Serves an agent of Strands whose model follows script.py."""

import json
import uuid

from a2a.types import AgentSkill
from strands import Agent, ToolContext, tool
from strands.models import Model
from strands.multiagent.a2a import A2AServer

import script


@tool(context=True)
def colour(tool_context: ToolContext) -> str:
    """DOCSTRING: asks the buyer."""
    return f"You chose {tool_context.interrupt('colour', reason=script.QUESTION)}."


CALLS = {"price": ("lookup", {"key": "ARGUMENT"}), "ask": ("colour", {})}


def answer_to(content: list[dict]) -> str:
    if result := content[0].get("toolResult"):
        text = result["content"][0].get("text", "")
        return text if text.startswith("You chose") else script.PRICE
    return "The file says: " + content[1]["document"]["source"]["bytes"].decode()


class Scripted(Model):
    def update_config(self, **config):
        pass

    def get_config(self):
        return {}

    async def structured_output(self, *args, **kwargs):
        yield {}

    async def stream(self, messages, *args, **kwargs):
        content = messages[-1]["content"]
        message = content[0].get("text")
        await script.begin(message)

        yield {"messageStart": {"role": "assistant"}}
        yield {"contentBlockDelta": {"delta": {"reasoningContent": {"text": script.THOUGHT}}}}
        yield {"contentBlockStop": {}}

        if message in CALLS:
            name, arguments = CALLS[message]
            yield {"contentBlockStart": {"start": {"toolUse": {"name": name, "toolUseId": uuid.uuid4().hex}}}}
            yield {"contentBlockDelta": {"delta": {"toolUse": {"input": json.dumps(arguments)}}}}
        else:
            async for piece in script.pieces(answer_to(content)):
                yield {"contentBlockDelta": {"delta": {"text": piece}}}
        yield {"contentBlockStop": {}}
        yield {"messageStop": {"stopReason": "tool_use" if message in CALLS else "end_turn"}}


def new_agent(context_id: str) -> Agent:
    tools = [tool(script.lookup), colour]
    return Agent(name="shop", description=script.DESCRIPTION, model=Scripted(), tools=tools, callback_handler=None)


# The default card lists no media type, so the agent would get no files.
skill = AgentSkill(id="sell", name="sell", description="DOCSTRING: sells.", tags=["shop"], input_modes=["text/plain"])
A2AServer(agent_factory=new_agent, skills=[skill], host="127.0.0.1", port=script.PORT).serve(log_level="warning")
