// The official JavaScript client of the Agent2Agent protocol against a node, whose address and keys stand in the environment.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import test from "node:test";
import { DefaultAgentCardResolver } from "@a2a-js/sdk/client";
import { connect, follow, say, text } from "./a2a.mjs";

const { AGENTOS_URL: base, AGENTOS_KEY: key, AGENTOS_OTHER_KEY: otherKey, AGENTOS_AGENT: agent, AGENTOS_TENANT: tenant } = process.env;
const url = `${base}/a2a/${agent}`;
const publicCard = `${base}/.well-known/agent-card.json?tenant_id=${tenant}&agent_id=${agent}`;
const { TASK_STATE_INPUT_REQUIRED: inputRequired, TASK_STATE_COMPLETED: completed, TASK_STATE_CANCELED: canceled } = (await import("@a2a-js/sdk")).TaskState;

test("the card", async () => {
  const card = await (await fetch(publicCard)).json(); // without a key
  assert.deepEqual([card.name, card.supportedInterfaces[0].url], ["echo", url]);
  assert.equal((await fetch(`${base}/a2a/agt_private/.well-known/agent-card.json`)).status, 401);
  for (const baseURL of [`${url}/`, `${base}/a2a/${tenant}/${agent}/`]) {
    assert.equal((await new DefaultAgentCardResolver().resolve(baseURL)).supportedInterfaces[0].url, url);
  }
  assert.equal((await fetch(publicCard.replace(agent, "agt_private"))).status, 404);
});

for (const legacy of [false, true]) {
  test(`version ${legacy ? "0.3" : "1.0"}`, async (t) => {
    const client = await connect(key, publicCard, legacy);
    assert.equal(client.protocolVersion, legacy ? "0.3" : "1.0");

    await t.test("send, and send again", async () => {
      const once = say("hello");
      const first = await client.sendMessage(once);
      assert.deepEqual([first.status.state, text(first.artifacts[0])], [completed, "echo: hello"]);
      assert.equal((await client.sendMessage(once)).id, first.id);
      const next = await client.sendMessage(say("/history", { contextId: first.contextId }));
      assert.match(text(next.artifacts[0]), /user: hello/);
      assert.equal((await client.getTask({ id: next.id })).status.state, completed);
    });

    await t.test("stream", async () => {
      const { answer, states } = await follow(client.sendMessageStream(say("/tokens 3")));
      assert.equal(answer, "w1 w2 w3");
      assert.equal(states.at(-1), completed);
    });

    await t.test("answer a question", async () => {
      const asks = await client.sendMessage(say('/call tool.ask {"question":"How many?","schema":{"type":"integer"}}\n/say thanks'));
      assert.deepEqual([asks.status.state, text(asks.status.message)], [inputRequired, "How many?"]);
      const done = await client.sendMessage(say("42", { taskId: asks.id, contextId: asks.contextId }));
      assert.deepEqual([done.id, done.status.state, text(done.artifacts[0])], [asks.id, completed, "thanks"]);
      const { history } = await client.getTask({ id: asks.id, historyLength: 10 });
      assert.deepEqual(history.map((m) => m.role), [1, 2, 1, 2]); // user, agent, user, agent
      assert.deepEqual([text(history[1]), text(history[3])], ["How many?", "thanks"]);
    });

    await t.test("approve a call", async () => {
      const asks = await client.sendMessage(say('/call tool.pay {"usd":5}\n/call tool.pay {"usd":500}\n/say paid'));
      const [, words] = text(asks.status.message).match(/"(approve \w+)"/);
      const answer = say(words, { taskId: asks.id });
      const next = await client.sendMessage(answer);
      assert.equal(next.status.state, inputRequired);
      await assert.rejects(client.sendMessage(answer)); // sent again, it must not approve the second call
      await assert.rejects(client.sendMessage(say("approve", { taskId: asks.id })));
      const denied = text(next.status.message).match(/"(deny \w+)"/)[1];
      assert.equal((await client.sendMessage(say(denied, { taskId: asks.id }))).status.state, completed);
    });

    await t.test("cancel", async () => {
      const message = say("/wait 10m");
      const task = await client.sendMessage({ ...message, configuration: { returnImmediately: true, acceptedOutputModes: [] } });
      assert.ok(task.status.state < completed);
      assert.equal((await client.cancelTask({ id: task.id })).status.state, canceled);
      await assert.rejects(client.cancelTask({ id: task.id }), { name: /TaskNotCancelable/ });
    });

    await t.test("a file", async () => {
      const raw = Buffer.from("The order is 4711.");
      const message = say("What is the order?");
      message.message.parts.push({ content: { $case: "raw", value: raw }, filename: "order.txt", mediaType: "text/plain" });
      const task = await client.sendMessage(message);
      assert.match(text(task.artifacts[0]), /4711/);
    });

    await t.test("another tenant", async () => {
      await assert.rejects(connect(otherKey, `${url}/.well-known/agent-card.json`), /404/);
      const task = await client.sendMessage(say("hello"));
      const other = await connect(otherKey, publicCard, legacy);
      await assert.rejects(other.getTask({ id: task.id }), /404/);
      await assert.rejects(client.getTask({ id: `run_${randomUUID()}` }), { name: /TaskNotFound/ });
    });
  });
}

test("list tasks", async () => {
  const client = await connect(key, publicCard);
  const contextId = randomUUID();
  const first = await client.sendMessage(say("one", { contextId }));
  const second = await client.sendMessage(say("two", { contextId }));
  const request = { contextId, pageSize: 1, includeArtifacts: true };
  const page = await client.listTasks(request);
  assert.deepEqual([page.totalSize, page.tasks[0].id, text(page.tasks[0].artifacts[0])], [2, second.id, "echo: two"]);
  const last = await client.listTasks({ ...request, pageToken: page.nextPageToken });
  assert.deepEqual([last.tasks[0].id, last.nextPageToken], [first.id, ""]);
  assert.equal((await client.listTasks({ contextId, status: canceled })).totalSize, 0);
});

test("another version", async () => {
  const headers = { Authorization: `Bearer ${key}`, "A2A-Version": "2.0", "Content-Type": "application/json" };
  const answer = await (await fetch(url, { method: "POST", headers, body: '{"jsonrpc":"2.0","id":7,"method":"SendMessage","params":{}}' })).json();
  assert.deepEqual([answer.id, answer.error.code], [7, -32009]);
});
