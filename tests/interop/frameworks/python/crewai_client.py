"""Sends MESSAGE to the agent at each base URL in the arguments, and prints the answer that CrewAI gets."""

import os
import sys

from crewai.a2a.auth.client_schemes import BearerTokenAuth
from crewai.a2a.utils.delegation import execute_a2a_delegation

for url in sys.argv[1:]:
    auth = BearerTokenAuth(token=os.environ["AGENTOS_KEY"])
    outcome = execute_a2a_delegation(url + ".well-known/agent-card.json", auth, 60, os.environ["MESSAGE"], turn_number=1)
    print("answer:", repr(outcome.get("result") or outcome.get("error")))
