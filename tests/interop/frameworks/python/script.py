"""What the scripted models of all agents do, by the buyer's message.

price   reasons, calls the tool lookup, and answers
crash   raises an exception
ask     asks for a colour, and repeats the answer
order   calls a tool that needs a confirmation
read    repeats the file that came with the message
report  returns a file and a remark
review  calls the tool lookup, and then asks for a colour
long    takes ten seconds
slow    takes a minute

The models of LangGraph, Agent Framework and Mastra answer any other message with all that users have
told them, which shows what the agent remembers.

The words in capitals, and the password, are secrets of the seller.
"""

import asyncio
import os
import re

PORT = int(os.environ["PORT"])
DESCRIPTION = "Sells lamps."
THOUGHT = "THOUGHT: our floor price is 4."
PRICE = "The lamp costs 10 euros."
QUESTION = "Which colour?"
REMARK = "March is missing."
REPORT = b"%PDF-1.4\n\xff\xfe report"


def lookup(key: str) -> dict:
    """DOCSTRING: reads the internal price list."""
    return {"internal_cost": "TOOLSECRET"}


async def begin(message: str):
    """Does what precedes any answer to a message."""
    await asyncio.sleep(0.3)
    if message == "crash":
        raise ConnectionError("could not connect to postgresql://shop:hunter2@db.invalid/stock")
    if message == "long":
        await asyncio.sleep(10)
    if message == "slow":
        print("began a slow answer", flush=True)
        await asyncio.sleep(60)


async def pieces(text: str):
    """Yields a text slowly, word by word."""
    for word in re.findall(r"\S+\s*", text):
        await asyncio.sleep(0.2)
        yield word


def recall(texts: list[str]) -> str:
    """Returns the answer of a model whose prompt has these messages of users."""
    return "I was told: " + " | ".join(texts)
