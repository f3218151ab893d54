// The official JavaScript client of the Agent2Agent protocol against a cluster, whose first node it kills.
import assert from "node:assert/strict";
import test from "node:test";
import { TaskState } from "@a2a-js/sdk";
import { connect, follow, say } from "./a2a.mjs";

const { AGENTOS_URLS: urls, AGENTOS_KEY: key, AGENTOS_PID: pid } = process.env;
const [first, second] = urls.split(" ");
const card = (base, agent) => `${base}/a2a/${agent}/.well-known/agent-card.json`;

test("an agent of another organisation", async () => {
  const client = await connect(key, card(first, "agt_globex_summarizer_v1"));
  const task = await client.sendMessage(say("Two organisations share their agents."));
  assert.equal(task.status.state, TaskState.TASK_STATE_COMPLETED);
  const run = await fetch(`${first}/v1/runs/${task.id}`, { headers: { Authorization: `Bearer ${key}` } });
  assert.equal((await run.json()).run.placement.organization, "globex");
});

test("a stream whose node is killed", async () => {
  const client = await connect(key, card(first, "agt_echo"));
  const message = say("/wait 8s\n/say still there"); // longer than an election: an ended task has no stream
  let id;
  await assert.rejects(async () => {
    for await (const { payload } of client.sendMessageStream(message)) {
      if (payload.$case === "task") id = payload.value.id;

      // The task may be working from the first event on, and then the next one is its answer.
      if (payload.value.status?.state === TaskState.TASK_STATE_WORKING) process.kill(Number(pid), "SIGKILL");
    }
  });
  const another = await connect(key, card(second, "agt_echo"));
  const { answer, states } = await follow(another.resubscribeTask({ id }));
  assert.equal(answer, "still there");
  assert.equal(states.at(-1), TaskState.TASK_STATE_COMPLETED);
});
