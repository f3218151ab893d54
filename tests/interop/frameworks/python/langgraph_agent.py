"""Serves a graph with `langgraph dev`. Its model follows script.py."""

import json
import os
import sys
import uuid

from langchain_core.messages import AIMessage, HumanMessage, ToolMessage
from langchain_core.tools import tool
from langgraph.graph import END, START, MessagesState, StateGraph
from langgraph.prebuilt import ToolNode, tools_condition
from langgraph.types import interrupt

import script


@tool
def ask() -> str:
    """Asks the buyer."""
    return f"You chose {interrupt(script.QUESTION)}."


def told(state: MessagesState) -> list[str]:
    return [m.text for m in state["messages"] if isinstance(m, HumanMessage)]


def call(name: str, **args) -> AIMessage:
    return AIMessage("PREAMBLE: one moment.", tool_calls=[{"name": name, "args": args, "id": str(uuid.uuid4())}])


async def model(state: MessagesState):
    last = state["messages"][-1]
    if isinstance(last, ToolMessage):
        return {"messages": [AIMessage(last.text if last.name == "ask" else script.PRICE)]}

    await script.begin(last.text)
    if last.text in ("price", "review"):
        return {"messages": [call("lookup", key="ARGUMENT")]}
    if last.text == "ask":
        return {"messages": [call("ask")]}
    return {"messages": [AIMessage(script.recall(told(state)))]}


def review(state: MessagesState):
    colour = interrupt(script.QUESTION)
    size = interrupt("Which size?")
    return {"messages": [AIMessage(f"You chose {colour} and {size}.")]}


builder = StateGraph(MessagesState)
builder.add_node(model)
builder.add_node(review)
builder.add_node("tools", ToolNode([script.lookup, ask]))
builder.add_edge(START, "model")
builder.add_conditional_edges("model", tools_condition)
builder.add_conditional_edges("tools", lambda state: "review" if told(state)[-1] == "review" else "model")
builder.add_edge("review", END)
graph = builder.compile()

if __name__ == "__main__":
    shop = {"path": f"{__file__}:graph", "description": script.DESCRIPTION}
    with open("langgraph.json", "w") as file:
        json.dump({"dependencies": [os.path.dirname(__file__)], "graphs": {"shop": shop}}, file)

    program = os.path.join(os.path.dirname(sys.executable), "langgraph")
    options = ["--no-browser", "--no-reload", "--n-jobs-per-worker", "10", "--port", str(script.PORT)]
    os.execv(program, [program, "dev", *options])
