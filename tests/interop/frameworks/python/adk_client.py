"""Sends MESSAGE to the agent at each base URL in the arguments, and prints the answer that ADK gets."""

import asyncio
import os
import sys

import httpx
from google.adk.agents.remote_a2a_agent import RemoteA2aAgent
from google.adk.runners import InMemoryRunner


def text_of(event) -> str:
    return "".join(part.text or "" for part in event.content.parts) if event.content else ""


async def ask(url: str) -> str:
    http = httpx.AsyncClient(headers={"Authorization": "Bearer " + os.environ["AGENTOS_KEY"]}, timeout=60)
    runner = InMemoryRunner(agent=RemoteA2aAgent(name="partner", agent_card=url + ".well-known/agent-card.json", httpx_client=http))
    events = await runner.run_debug(os.environ["MESSAGE"], user_id="ann", session_id="chat", quiet=True)
    answer = "".join(text_of(event) for event in events if event.is_final_response())

    session = await runner.session_service.get_session(app_name=runner.app_name, user_id="ann", session_id="chat")
    stored = "".join(text_of(event) for event in session.events[1:])
    assert stored == answer, f"the session has {stored!r}"
    return answer


for url in sys.argv[1:]:
    print("answer:", repr(asyncio.run(ask(url))))
