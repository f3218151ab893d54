"""Serves an agent over A2A. Replace `reply` with a call of your own agent."""

import asyncio

import uvicorn
from a2a.helpers import new_text_message
from a2a.server.agent_execution import AgentExecutor
from a2a.server.request_handlers import DefaultRequestHandler
from a2a.server.routes import create_agent_card_routes, create_jsonrpc_routes
from a2a.server.tasks import InMemoryTaskStore
from a2a.types import AgentCapabilities, AgentCard, AgentInterface, AgentSkill
from google.protobuf.json_format import MessageToDict
from starlette.applications import Starlette

carts = {}  # by context: each conversation of each buyer has its own


def reply(text: str, context_id: str, caller: dict) -> str:
    cart = carts.setdefault(context_id, [])
    cart.append(text)
    return f"Order for {caller.get('organization', 'someone')}: {', '.join(cart)}"


class Executor(AgentExecutor):
    async def execute(self, context, event_queue):
        caller = MessageToDict(context.message.metadata).get("agentos/caller", {})
        # In a thread, so that the server answers other buyers meanwhile.
        text = await asyncio.to_thread(reply, context.message.parts[0].text, context.context_id, caller)
        await event_queue.enqueue_event(new_text_message(text, context_id=context.context_id))

    async def cancel(self, context, event_queue):
        pass


card = AgentCard(
    name="Orders",
    description="Takes orders, one item per message.",
    version="1.0.0",
    supported_interfaces=[AgentInterface(url="http://127.0.0.1:3003/", protocol_binding="JSONRPC", protocol_version="1.0")],
    capabilities=AgentCapabilities(),
    skills=[AgentSkill(id="order", name="Order", description="Adds an item to the order.", tags=["orders"])],
    default_input_modes=["text/plain"],
    default_output_modes=["text/plain"],
)
handler = DefaultRequestHandler(agent_executor=Executor(), task_store=InMemoryTaskStore(), agent_card=card)
app = Starlette(routes=create_agent_card_routes(card) + create_jsonrpc_routes(handler, "/"))
uvicorn.run(app, host="127.0.0.1", port=3003)
