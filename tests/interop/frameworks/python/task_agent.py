"""Serves an agent of a2a-sdk whose tasks finish ("finish"), ask twice ("ask"), or never end ("hang").

The first word of a message says which.
"""

import asyncio

import uvicorn
from a2a.helpers import new_task_from_user_message
from a2a.server.agent_execution import AgentExecutor
from a2a.server.request_handlers import DefaultRequestHandler
from a2a.server.routes import create_agent_card_routes, create_jsonrpc_routes
from a2a.server.tasks import InMemoryTaskStore, TaskUpdater
from a2a.types import AgentCapabilities, AgentCard, AgentInterface, Part
from starlette.applications import Starlette

import script

QUESTIONS = ["Book the trip?", "Add insurance for 900 EUR?"]


class Travel(AgentExecutor):
    def __init__(self):
        self.told = {}

    async def execute(self, context, event_queue):
        task = context.current_task or new_task_from_user_message(context.message)
        if not context.current_task:
            await event_queue.enqueue_event(task)
        updater = TaskUpdater(event_queue, task.id, task.context_id)
        await updater.start_work()

        told = self.told.setdefault(task.id, [])
        told.append(context.message.parts[0].text)
        verb = told[0].split()[0]
        await asyncio.sleep(3600 if verb == "hang" else 0.3)

        if verb == "ask" and len(told) <= len(QUESTIONS):
            await updater.requires_input(updater.new_agent_message([Part(text=QUESTIONS[len(told) - 1])]))
        else:
            await updater.add_artifact([Part(text=", ".join(told))])
            await updater.complete()

    async def cancel(self, context, event_queue):
        await TaskUpdater(event_queue, context.task_id, context.context_id).cancel()


interface = AgentInterface(url=f"http://127.0.0.1:{script.PORT}/", protocol_binding="JSONRPC", protocol_version="1.0")
card = AgentCard(
    name="travel",
    description="Books trips.",
    version="1",
    supported_interfaces=[interface],
    capabilities=AgentCapabilities(),
)
handler = DefaultRequestHandler(agent_executor=Travel(), task_store=InMemoryTaskStore(), agent_card=card)
routes = create_agent_card_routes(card) + create_jsonrpc_routes(handler, "/")
uvicorn.run(Starlette(routes=routes), host="127.0.0.1", port=script.PORT, log_level="warning")
