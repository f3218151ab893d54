"""Serves an agent that follows script.py with nothing but a2a-sdk.

With INTROSPECTION_URL, each request needs a token that this endpoint of an OAuth server accepts.
"""

import os

import httpx
import uvicorn
from a2a.helpers import new_task_from_user_message
from a2a.server.agent_execution import AgentExecutor
from a2a.server.request_handlers import DefaultRequestHandler
from a2a.server.routes import create_agent_card_routes, create_jsonrpc_routes
from a2a.server.tasks import InMemoryTaskStore, TaskUpdater
from a2a.types import AgentCapabilities, AgentCard, AgentInterface, AgentSkill, Part
from starlette.applications import Starlette
from starlette.middleware import Middleware
from starlette.middleware.base import BaseHTTPMiddleware
from starlette.responses import Response

import script


class Shop(AgentExecutor):
    async def execute(self, context, event_queue):
        task = context.current_task or new_task_from_user_message(context.message)
        if not context.current_task:
            await event_queue.enqueue_event(task)
        updater = TaskUpdater(event_queue, task.id, task.context_id)
        await updater.start_work()

        parts = context.message.parts
        message = parts[0].text
        await script.begin(message)

        if message == "ask":
            await updater.requires_input(updater.new_agent_message([Part(text=script.QUESTION)]))
        elif message == "report":
            await updater.add_artifact([Part(raw=script.REPORT, filename="report.pdf", media_type="application/pdf")])
            await updater.complete(updater.new_agent_message([Part(text=script.REMARK)]))
        elif message == "read":
            await self.stream(updater, "The file says: " + parts[1].raw.decode())
        else:
            await self.stream(updater, f"You chose {message}." if context.current_task else script.PRICE)

    async def stream(self, updater, text):
        begun = False
        async for piece in script.pieces(text):
            await updater.add_artifact([Part(text=piece)], artifact_id="answer", append=begun)
            begun = True
        await updater.complete()

    async def cancel(self, context, event_queue):
        await TaskUpdater(event_queue, context.task_id, context.context_id).cancel()


async def authorize(request, call_next):
    token = request.headers.get("authorization", "").removeprefix("Bearer ")
    async with httpx.AsyncClient(auth=("shop", "shop-secret")) as http:
        response = await http.post(os.environ["INTROSPECTION_URL"], data={"token": token})

    if not response.json().get("active"):
        return Response(status_code=401)
    print("accepted the token", token, flush=True)
    return await call_next(request)


interface = AgentInterface(url=f"http://127.0.0.1:{script.PORT}/", protocol_binding="JSONRPC", protocol_version="1.0")
card = AgentCard(
    name="shop",
    description=script.DESCRIPTION,
    version="1",
    supported_interfaces=[interface],
    capabilities=AgentCapabilities(streaming=True),
    skills=[AgentSkill(id="sell", name="sell", description="DOCSTRING: sells.", tags=["shop"])],
    default_input_modes=["text/plain"],
    default_output_modes=["text/plain", "application/pdf"],
)
handler = DefaultRequestHandler(agent_executor=Shop(), task_store=InMemoryTaskStore(), agent_card=card)
routes = create_agent_card_routes(card) + create_jsonrpc_routes(handler, "/")
middleware = [Middleware(BaseHTTPMiddleware, dispatch=authorize)] if "INTROSPECTION_URL" in os.environ else []
uvicorn.run(Starlette(routes=routes, middleware=middleware), host="127.0.0.1", port=script.PORT, log_level="warning")
