"""Calls of an agent that take longer than Python's clients wait by default."""

import asyncio
import os
import unittest

import httpx
import httpx2
from mcp import Client
from mcp.client.streamable_http import streamable_http_client

URL, AUTHORIZATION = os.environ["AGENTOS_URL"], {"Authorization": "Bearer " + os.environ["AGENTOS_KEY"]}


class MCP(unittest.IsolatedAsyncioTestCase):
    async def test_streamed_call(self):
        """A call that is silent for longer than httpx2 waits by default."""
        progress = []

        async def note(*update):
            progress.append(update)

        async with httpx2.AsyncClient(headers=AUTHORIZATION) as http:
            async with Client(streamable_http_client(URL + "/mcp", http_client=http)) as client:
                text = '/wait 6s\n/call tool.echo {"text":"hi"}\n/say Finished.'
                result = await client.call_tool(os.environ["AGENTOS_AGENT"], {"text": text}, progress_callback=note)
        self.assertEqual(result.content[0].text, "Finished.")
        self.assertTrue(progress)

    async def test_agents_sdk_gets_a_slow_run_in_time(self):
        from agents.mcp import MCPServerStreamableHttp  # slow to import

        async with MCPServerStreamableHttp({"url": URL + "/mcp?wait_seconds=4", "headers": AUTHORIZATION}) as server:
            result = await server.call_tool(os.environ["AGENTOS_AGENT"], {"text": "/wait 6s\n/say Finished."})
        self.assertIn("wait_for_run", result.content[0].text)


class QuietStreams(unittest.IsolatedAsyncioTestCase):
    async def test_outlast_the_default_timeout(self):
        """httpx, and with it the A2A SDK, gives up a stream that is silent for 5 s."""
        agent, text = os.environ["AGENTOS_AGENT"], "/wait 7s\n/say Finished."
        async with httpx.AsyncClient(base_url=URL, headers={**AUTHORIZATION, "A2A-Version": "1.0"}) as http:
            run = (await http.post(f"/v1/agents/{agent}/runs", json={"input": {"type": "text", "text": text}})).json()["run"]
            message = {"messageId": "m", "role": "ROLE_USER", "parts": [{"text": text}]}
            call = {"jsonrpc": "2.0", "id": 1, "method": "SendStreamingMessage", "params": {"message": message}}
            events, task = await asyncio.gather(http.get(run["events_url"]), http.post("/a2a/" + agent, json=call))
        self.assertIn("agentos.run.completed", events.text)
        self.assertIn("TASK_STATE_COMPLETED", task.text)


unittest.main()
