"""Serves an agent of Microsoft's Agent Framework whose model follows script.py."""

import uvicorn
from a2a.server.request_handlers import DefaultRequestHandler
from a2a.server.routes import create_agent_card_routes, create_jsonrpc_routes
from a2a.server.tasks import InMemoryTaskStore
from a2a.types import AgentCapabilities, AgentCard, AgentInterface
from agent_framework import Agent, BaseChatClient, ChatResponse, Content, FunctionInvocationLayer, Message
from agent_framework_a2a import A2AExecutor
from starlette.applications import Starlette

import script


async def next_step(messages) -> list:
    """Returns the contents of the model's answer."""
    last = messages[-1]
    if last.role == "tool":
        return [script.PRICE]

    await script.begin(last.text)
    if last.text == "price":
        return [Content.from_function_call("call_1", "lookup", arguments={"key": "ARGUMENT"})]
    return [script.recall([m.text for m in messages if m.role == "user"])]


class Model(FunctionInvocationLayer, BaseChatClient):
    async def _inner_get_response(self, *, messages, stream, options, **kwargs):
        return ChatResponse(messages=[Message(role="assistant", contents=await next_step(messages))])


agent = Agent(client=Model(), name="shop", instructions="INSTRUCTIONS: sell lamps.", tools=[script.lookup])
interface = AgentInterface(url=f"http://127.0.0.1:{script.PORT}/", protocol_binding="JSONRPC", protocol_version="1.0")
card = AgentCard(
    name="shop",
    description=script.DESCRIPTION,
    version="1",
    supported_interfaces=[interface],
    capabilities=AgentCapabilities(),
    default_input_modes=["text"],
    default_output_modes=["text"],
)
handler = DefaultRequestHandler(agent_executor=A2AExecutor(agent), task_store=InMemoryTaskStore(), agent_card=card)
routes = create_agent_card_routes(card) + create_jsonrpc_routes(handler, "/")
uvicorn.run(Starlette(routes=routes), host="127.0.0.1", port=script.PORT, log_level="warning")
