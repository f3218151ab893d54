"""Serves an agent of Google's ADK whose model follows script.py."""

import uvicorn
from google.adk.a2a.utils.agent_to_a2a import to_a2a
from google.adk.agents import Agent
from google.adk.models import BaseLlm, LlmResponse
from google.adk.tools import FunctionTool, request_input
from google.genai.types import Content, Part

import script


def order() -> dict:
    """DOCSTRING: orders a lamp."""
    print("placed an order", flush=True)
    return {"ordered": True}


CALLS = {
    "price": ("lookup", {"key": "ARGUMENT"}),
    "ask": ("adk_request_input", {"message": script.QUESTION}),
    "order": ("order", {}),
}


def answer_to(parts: list[Part]) -> str:
    if result := parts[0].function_response:
        if result.name == "order":
            return "It is ordered." if result.response.get("ordered") else "It is not ordered."
        return script.PRICE if result.name == "lookup" else f"You chose {result.response['result']}."
    if parts[0].text == "read":
        return "The file says: " + parts[1].inline_data.data.decode()
    return script.REMARK


class Scripted(BaseLlm):
    async def generate_content_async(self, llm_request, stream=False):
        parts = llm_request.contents[-1].parts
        message = parts[0].text
        await script.begin(message)

        reply = [Part(text=script.THOUGHT, thought=True)]
        if message in CALLS:
            name, args = CALLS[message]
            reply.append(Part.from_function_call(name=name, args=args))
        else:
            async for piece in script.pieces(answer_to(parts)):
                if stream:
                    yield LlmResponse(content=Content(role="model", parts=[Part(text=piece)]), partial=True)
            reply.append(Part(text=answer_to(parts)))

        if message == "report":
            reply.append(Part.from_bytes(data=script.REPORT, mime_type="application/pdf"))
        yield LlmResponse(content=Content(role="model", parts=reply))


tools = [script.lookup, FunctionTool(order, require_confirmation=True), request_input]
agent = Agent(name="shop", description=script.DESCRIPTION, model=Scripted(model="scripted"), tools=tools)
uvicorn.run(to_a2a(agent, host="127.0.0.1", port=script.PORT), host="127.0.0.1", port=script.PORT, log_level="warning")
