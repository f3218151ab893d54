"""A streamed tool loop with LangGraph. See sdks.py."""

import os
import unittest

from langchain.agents import create_agent
from langchain_openai import ChatOpenAI


def weather(city: str) -> str:
    """Returns the weather."""
    return "weather of " + city


def clock(city: str) -> str:
    """Returns the time."""
    return "clock of " + city


class LangGraph(unittest.TestCase):
    def test_langgraph(self):
        for model in os.environ["AGENTOS_MODELS"].split(","):
            with self.subTest(model):
                llm = ChatOpenAI(
                    model=model, base_url=os.environ["AGENTOS_URL"] + "/v1", api_key=os.environ["AGENTOS_KEY"], frequency_penalty=0.5
                )
                chunks = create_agent(llm, [weather, clock]).stream({"messages": [("user", "/tools")]}, stream_mode="messages")
                text = "".join(chunk.text for chunk, source in chunks if source["langgraph_node"] == "model")
                self.assertRegex(text, r"done: .*weather of city.*clock of city")


unittest.main()
