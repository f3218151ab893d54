"""Streamed tool loops with OpenAI's and Anthropic's libraries, and with the Agents SDK.

The models are the fakes of tests/fake/vendors, which call two tools in turn when they read "/tools".
"""

import asyncio
import os
import unittest

import anthropic
import openai
from agents import Agent, OpenAIProvider, RunConfig, Runner, function_tool
from llama_index.llms.openai import OpenAI as LlamaIndexOpenAI

URL, KEY, MODELS = os.environ["AGENTOS_URL"], os.environ["AGENTOS_KEY"], os.environ["AGENTOS_MODELS"].split(",")
SCHEMA = {"type": "object", "properties": {"city": {"type": "string"}}, "required": ["city"], "additionalProperties": False}
NAMES = ["weather", "clock"]
DONE = r"done: .*weather of city.*clock of city"


class FailedStream(unittest.TestCase):
    def test_openai_chat(self):
        client = openai.OpenAI(base_url=URL + "/v1", api_key=KEY, max_retries=0)
        messages = [{"role": "user", "content": "/cut 2"}]
        choices = []
        with self.assertRaises(openai.APIError) as raised:
            for chunk in client.chat.completions.create(model="builtin/echo-1", messages=messages, stream=True):
                choices += chunk.choices

        self.assertEqual(raised.exception.code, "dependency_unavailable")
        self.assertEqual("".join(choice.delta.content for choice in choices), "w1 w2")
        self.assertEqual({choice.finish_reason for choice in choices}, {None})


class ToolLoops(unittest.TestCase):
    def each_model(self, loop):
        for model in MODELS:
            with self.subTest(model):
                self.assertRegex(loop(model), DONE)

    def test_openai_chat(self):
        client = openai.OpenAI(base_url=URL + "/v1", api_key=KEY, max_retries=0)
        tools = [{"type": "function", "function": {"name": n, "parameters": SCHEMA, "strict": True}} for n in NAMES]

        def loop(model):
            messages = [{"role": "user", "content": "/tools"}]
            for _ in range(3):
                with client.chat.completions.stream(model=model, messages=messages, tools=tools, presence_penalty=0.5) as stream:
                    message = stream.get_final_completion().choices[0].message
                messages.append(message)
                for call in message.tool_calls or []:
                    result = f"{call.function.name} of {call.function.parsed_arguments['city']}"
                    messages.append({"role": "tool", "tool_call_id": call.id, "content": result})
            return message.content

        self.each_model(loop)

    def test_anthropic(self):
        client = anthropic.Anthropic(base_url=URL, api_key=KEY, max_retries=0)
        tools = [{"name": n, "input_schema": SCHEMA} for n in NAMES]

        def loop(model):
            messages = [{"role": "user", "content": "/tools"}]
            for _ in range(3):
                with client.messages.stream(model=model, max_tokens=4000, messages=messages, tools=tools) as stream:
                    message = stream.get_final_message()
                results = [
                    {"type": "tool_result", "tool_use_id": b.id, "content": f"{b.name} of {b.input['city']}"}
                    for b in message.content
                    if b.type == "tool_use"
                ]
                messages += [{"role": "assistant", "content": message.content}, {"role": "user", "content": results}]
            return message.content[0].text

        self.each_model(loop)

    def test_agents_sdk(self):
        @function_tool
        def weather(city: str) -> str:
            return "weather of " + city

        @function_tool
        def clock(city: str) -> str:
            return "clock of " + city

        with asyncio.Runner() as events:  # the SDK keeps its connections, which belong to one event loop
            self.each_model(lambda model: events.run(run_streamed(Agent(name="a", model=model, tools=[weather, clock]), "/tools")))

    def test_llama_index(self):
        llm = LlamaIndexOpenAI(model="gpt-4o", api_base=URL + "/v1", api_key=KEY)
        self.assertEqual(llm.complete("Hello.").text, "Hello.")


async def run_streamed(agent, text):
    config = RunConfig(model_provider=OpenAIProvider(base_url=URL + "/v1", api_key=KEY), tracing_disabled=True)
    result = Runner.run_streamed(agent, text, run_config=config)
    async for _ in result.stream_events():
        pass
    return result.final_output


unittest.main()
