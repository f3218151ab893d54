"""Sends MESSAGE to the agent at each base URL in the arguments, and prints the answer that Strands gets."""

import asyncio
import os
import sys

import httpx
from a2a.client import ClientConfig
from strands.agent.a2a_agent import A2AAgent


async def ask(url: str) -> str:
    http = httpx.AsyncClient(headers={"Authorization": "Bearer " + os.environ["AGENTOS_KEY"]}, timeout=60)
    result = await A2AAgent(url, client_config=ClientConfig(httpx_client=http)).invoke_async(os.environ["MESSAGE"])
    return str(result).removesuffix("\n")  # Strands ends every result with a line break


for url in sys.argv[1:]:
    print("answer:", repr(asyncio.run(ask(url))))
