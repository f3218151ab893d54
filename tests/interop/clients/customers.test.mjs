// The official OpenAI, MCP and A2A clients buy runs with a customer's URLs and key.
import assert from "node:assert/strict";
import test from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { TaskState } from "@a2a-js/sdk";
import { Client } from "@modelcontextprotocol/sdk/client/index.js";
import { StreamableHTTPClientTransport } from "@modelcontextprotocol/sdk/client/streamableHttp.js";
import OpenAI from "openai";
import { connect, follow, say, text } from "./a2a.mjs";

const { KEY: apiKey, POOR_KEY, OPENAI_URL: baseURL, OPENAI_MODEL: model, MCP_URL, A2A_URL } = process.env;
const openai = new OpenAI({ baseURL, apiKey });
const user = (content) => ({ role: "user", content });
const question = '/call tool.ask {"question":"How many?"}\n/say thanks';
const order = Buffer.from("The order is 4711.");

async function canceled(runID) {
  let run;
  while (!(run = (await openai.get(`/runs/${runID}`)).run).status.match(/canceled|failed|completed/)) await pause(20);
  assert.equal(run.status, "canceled");
}

async function pieces(client, content) {
  const all = [];
  for await (const chunk of await client.chat.completions.create({ model, messages: [user(content)], stream: true })) {
    assert.doesNotMatch(JSON.stringify(chunk), /tool_calls|tool\.echo|builtin|hidden/);
    if (chunk.choices[0]?.delta.content) all.push(chunk.choices[0].delta.content);
  }
  return all;
}

test("OpenAI", async (t) => {
  const chat = async (...messages) => (await openai.chat.completions.create({ model, messages })).choices[0].message;
  await t.test("only the agent is a model", async () => {
    assert.deepEqual((await openai.models.list()).data.map((m) => m.id), [model]);
  });
  await t.test("stream", async () => {
    let got = [];
    for (let ms = 250; got.length < 2 && ms <= 16000; ms *= 4) { // deltas reach only those who already follow the run
      got = await pieces(openai, `/call tool.echo {"a":"hidden"}\n/wait ${ms}ms\n/tokens 5`);
      assert.equal(got.join(""), "w1 w2 w3 w4 w5");
    }
    assert.ok(got.length > 1, `got ${got.length} piece, want several`);
  });
  await t.test("a file", async () => {
    const file = { filename: "order.pdf", file_data: `data:application/pdf;base64,${btoa("%PDF-1.4\n%%EOF")}` };
    assert.match((await chat(user([{ type: "text", text: "Read" }, { type: "file", file }]))).content, /pdf/i);
  });
  await t.test("a conversation", async () => {
    const first = await openai.responses.create({ model, input: "hello" });
    const next = await openai.responses.create({ model, input: "/history", previous_response_id: first.id });
    assert.match(next.output_text, /user: hello/);
  });
  await t.test("a question", async () => {
    const asks = await chat(user(question));
    assert.match(asks.content, /How many\?/);
    assert.match((await chat(user(question), asks, user("42"))).content, /thanks/);
  });
  await t.test("cancel", async () => {
    const { response } = await openai.chat.completions.create({ model, messages: [user(question + "!")] }).withResponse();
    const runID = response.headers.get("X-AgentOS-Run-Id");
    await openai.post(`/runs/${runID}:cancel`);
    await canceled(runID);
  });
  await t.test("an exhausted budget", async () => {
    let requests = 0;
    const poor = new OpenAI({ baseURL, apiKey: POOR_KEY, fetch: (...args) => (requests++, fetch(...args)) });
    assert.deepEqual(await pieces(poor, "/wait 50ms\n/tokens 3"), ["w1 w2 w3"]); // its offer doesn't stream
    const refused = (e) => e instanceof OpenAI.RateLimitError && e.code === "quota_exceeded" && !!e.error.details.resets_at;
    await assert.rejects(poor.chat.completions.create({ model, messages: [user("one")] }), refused);
    await assert.rejects(pieces(poor, "two"), refused);
    await assert.rejects(poor.responses.create({ model, input: "three" }), refused);
    assert.equal(requests, 4);
  });
});

test("MCP", async (t) => {
  const client = new Client({ name: "customer", version: "1" });
  const requestInit = { headers: { Authorization: `Bearer ${apiKey}` } };
  await client.connect(new StreamableHTTPClientTransport(new URL(MCP_URL), { requestInit }));
  t.after(() => client.close());
  const call = async (name, args) => (await client.callTool({ name, arguments: args })).content[0].text;
  const { name } = (await client.listTools()).tools.find((tool) => tool.title === "Legal");
  const runOf = (said) => said.match(/run_[0-9A-Z]{26}/)[0];
  assert.equal(await call(name, { text: "hello" }), "echo: hello");

  await t.test("a file and a conversation", async () => {
    const turn = async (text, files) => {
      const _meta = { "agentos/conversation_id": "case-1", "agentos/files": files };
      return (await client.callTool({ name, arguments: { text }, _meta })).content[0].text;
    };
    assert.match(await turn("What is the order?", [{ name: "order.txt", data: order.toString("base64") }]), /4711/);
    assert.match(await turn("/history"), /What is the order/);
    assert.match(await turn("Read", [{ data: "not base64" }]), /^invalid_request/);
    assert.match(await turn("Read", [{ file_id: "fil_none" }]), /^not_found/);
  });
  await t.test("a question", async () => {
    const asks = await call(name, { text: question });
    const [, question_id] = asks.match(/question_id\W+(\w+)/) ?? assert.fail(asks);
    assert.equal(await call("answer_question", { run_id: runOf(asks), question_id, answer: "42" }), "thanks");
  });
  await t.test("cancel", async () => {
    const run_id = runOf(await call(name, { text: question }));
    await call("cancel_run", { run_id });
    await canceled(run_id);
  });
});

test("A2A", async (t) => {
  const client = await connect(apiKey, A2A_URL);
  await t.test("stream", async () => {
    assert.equal((await follow(client.sendMessageStream(say("/tokens 3")))).answer, "w1 w2 w3");
  });
  await t.test("a file and a conversation", async () => {
    const first = say("What is the order?");
    first.message.parts.push({ content: { $case: "raw", value: order }, filename: "order.txt", mediaType: "text/plain" });
    const { artifacts, contextId } = await client.sendMessage(first);
    assert.match(text(artifacts[0]), /4711/);
    assert.match(text((await client.sendMessage(say("/history", { contextId }))).artifacts[0]), /What is the order/);
  });
  await t.test("a question", async () => {
    const asks = await client.sendMessage(say(question));
    assert.deepEqual([asks.status.state, text(asks.status.message)], [TaskState.TASK_STATE_INPUT_REQUIRED, "How many?"]);
    assert.equal(text((await client.sendMessage(say("42", { taskId: asks.id }))).artifacts[0]), "thanks");
  });
  await t.test("cancel", async () => {
    const { id } = await client.sendMessage({ ...say("/wait 10m"), configuration: { returnImmediately: true, acceptedOutputModes: [] } });
    await client.cancelTask({ id });
    await canceled(id);
  });
});
