"""Creates, reads and forwards runs in the demo, with clients that openapi-python-client has generated."""

import importlib
import os
import pkgutil
import time
import unittest

import federation
import stack_a
import stack_b
from federation.api.routes import routes_list
from stack_a.api.runs import runs_create, runs_get
from stack_a.api.tools import tools_list
from stack_a.models import RunCreate
from stack_b.api.chat import chat
from stack_b.models import ChatRequest

URL, KEY = os.environ["AGENTOS_URL"], os.environ["AGENTOS_KEY"]
LOCAL_AGENT, REMOTE_AGENT = "agt_sample_echo_v1", "agt_globex_summarizer_v1"
client = stack_a.AuthenticatedClient(URL, KEY)


def finished_run(agent_id, text):
    body = RunCreate.from_dict({"input": {"type": "text", "text": text}})
    run = runs_create.sync(agent_id, client=client, body=body).run

    deadline = time.monotonic() + 60
    while run.completed_at is None and time.monotonic() < deadline:
        time.sleep(0.1)
        run = runs_get.sync(run.run_id, client=client).run
    return run


class GeneratedClient(unittest.TestCase):
    def test_every_module_imports(self):
        for package in (stack_a, stack_b, federation):
            for module in pkgutil.walk_packages(package.__path__, package.__name__ + "."):
                importlib.import_module(module.name)

    def test_completed_run(self):
        self.assertEqual(finished_run(LOCAL_AGENT, "/say hello").output.text, "hello")

    def test_failed_run(self):
        run = finished_run(LOCAL_AGENT, "/error invalid_request")
        self.assertEqual(run.status, "failed")
        self.assertIsInstance(run.error.details.to_dict(), dict)

    def test_forwarded_run(self):
        self.assertTrue(routes_list.sync(client=federation.AuthenticatedClient(URL, KEY)).routes)

        run = finished_run(REMOTE_AGENT, "/say far")
        self.assertEqual((run.output.text, run.placement.organization), ("far", "globex"))

    def test_chat(self):
        body = ChatRequest.from_dict({"model": "tier:fast", "messages": [{"role": "user", "content": "/say hi"}]})
        completion = chat.sync(client=stack_b.AuthenticatedClient(URL, KEY), body=body)
        self.assertEqual(completion.choices[0].message.content, "hi")

    def test_tools(self):
        self.assertIn("tool.echo", [tool.tool_id for tool in tools_list.sync(client=client).tools])


unittest.main()
