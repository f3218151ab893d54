// Anthropic's client against a node, whose address and keys are in the environment. The backends are
// the fakes of tests/fake/vendors, which follow the directives in prompts.
import assert from "node:assert/strict";
import test from "node:test";
import Anthropic from "@anthropic-ai/sdk";
import { betaZodTool } from "@anthropic-ai/sdk/helpers/beta/zod";
import { zodOutputFormat } from "@anthropic-ai/sdk/helpers/zod";
import { z } from "zod";

const options = { baseURL: process.env.AGENTOS_URL, apiKey: process.env.AGENTOS_KEY };
const client = new Anthropic({ ...options, maxRetries: 0 });
const ask = (model, content, more) => ({ model, max_tokens: 4000, messages: [{ role: "user", content }], ...more });
const textOf = (message) => message.content.map((block) => block.text ?? "").join("");
const modes = {
  whole: (params) => client.messages.create(params),
  streamed: (params) => client.messages.stream(params).finalMessage(),
};
const tools = ["weather", "time"].map((name) => ({
  name,
  input_schema: { type: "object", properties: { city: { type: "string" } }, required: ["city"] },
}));
const png = "iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mNk+M9QDwADhgGAWjR9awAAAABJRU5ErkJggg==";
const pdf = btoa("%PDF-1.4\n1 0 obj<</Type/Page>>endobj\n%%EOF\n");

// toolLoop answers both tool calls of "/tools", and returns the model's three messages.
async function toolLoop(send, model, more) {
  const params = ask(model, "/tools", { tools, ...more });
  const answers = [];
  for (const { name } of tools) {
    const answer = await send(params);
    const call = answer.content.at(-1);
    assert.deepEqual([answer.stop_reason, call.name, typeof call.input.city], ["tool_use", name, "string"]);
    const result = { type: "tool_result", tool_use_id: call.id, content: `the ${name}` };
    params.messages.push({ role: "assistant", content: answer.content }, { role: "user", content: [result] });
    answers.push(answer);
  }
  const last = await send(params);
  assert.match(textOf(last), /done: .*the weather.*the time/s);
  return [...answers, last];
}

for (const model of ["anthropic/claude-sonnet-4-5", "openai/gpt-4o"]) {
  test(`${model}: chat`, async () => {
    const system = [{ type: "text", text: "Cached.", cache_control: { type: "ephemeral", ttl: "1h" } }];
    const { data, response, request_id } = await client.messages
      .create(ask(model, "hello", { system, metadata: { user_id: "u" } }))
      .withResponse();
    assert.deepEqual([data.content, data.stop_reason, data.model], [[{ type: "text", text: "hello" }], "end_turn", model]);
    assert.ok(data.usage.output_tokens > 0 && request_id);
    assert.equal(response.headers.get("x-agentos-ignored-fields"), model.includes("claude") ? "metadata" : "metadata, cache_control");
    assert.equal((await client.messages.create(ask(model, "/words 50", { max_tokens: 5 }))).stop_reason, "max_tokens");
    assert.equal((await client.messages.create(ask(model, "/filtered"))).stop_reason, "refusal");
  });

  test(`${model}: streaming`, async () => {
    const fragments = [];
    const stream = client.messages.stream(ask(model, "/words 30")).on("text", (text) => fragments.push(text));
    const message = await stream.finalMessage();
    assert.equal(textOf(message), Array(30).fill("word").join(" "));
    assert.ok(fragments.length > 1 && message.usage.input_tokens > 0 && message.usage.output_tokens > 0);
  });

  for (const [mode, send] of Object.entries(modes)) {
    test(`${model}: tool loop, ${mode}`, () => toolLoop(send, model));
  }

  for (const stream of [false, true]) {
    test(`${model}: tool runner, stream: ${stream}`, async () => {
      const called = [];
      const runnable = tools.map(({ name }) => {
        const run = () => (called.push(name), `the ${name}`);
        return betaZodTool({ name, description: name, inputSchema: z.object({ city: z.string() }), run });
      });
      const last = await client.beta.messages.toolRunner(ask(model, "/tools", { tools: runnable, stream })).runUntilDone();
      assert.deepEqual(called, ["weather", "time"]);
      assert.match(textOf(last), /done: .*the weather.*the time/s);
    });
  }

  test(`${model}: structured output`, async () => {
    const format = zodOutputFormat(z.object({ city: z.string(), degrees: z.number() }));
    const { parsed_output } = await client.messages.parse(ask(model, "weather?", { output_config: { format } }));
    assert.deepEqual([typeof parsed_output.city, typeof parsed_output.degrees], ["string", "number"]);
  });

  test(`${model}: an image and a document`, async () => {
    const message = await client.messages.create(
      ask(model, [
        { type: "image", source: { type: "base64", media_type: "image/png", data: png } },
        { type: "document", source: { type: "base64", media_type: "application/pdf", data: pdf } },
        { type: "text", text: "describe" },
      ]),
    );
    assert.match(textOf(message), /describe/);
  });

  test(`${model}: abort`, async () => {
    const stream = client.messages.stream(ask(model, "/words 3000"));
    stream.once("text", () => stream.abort());
    await assert.rejects(stream.finalMessage(), Anthropic.APIUserAbortError);
    const silent = client.messages.create(ask(model, "/slow 1m"), { signal: AbortSignal.timeout(200) });
    await assert.rejects(silent, Anthropic.APIUserAbortError);
    assert.equal(textOf(await client.messages.create(ask(model, "again"))), "again");
  });

  test(`${model}: counting`, async () => {
    const count = async (content) => {
      return (await client.messages.countTokens({ model, messages: [{ role: "user", content }] })).input_tokens;
    };
    const [short, long] = [await count("word"), await count("word ".repeat(1000))];
    assert.ok(short > 0 && short < 50 && long >= 1000 && long < 3000, `${short}, ${long}`);
  });

  test(`${model}: errors`, async () => {
    const tooLong = { status: 400, type: "invalid_request_error", message: /prompt is too long/ };
    await assert.rejects(client.messages.create(ask(model, "/fail long")), tooLong);
    await assert.rejects(modes.streamed(ask(model, "/fail long")), tooLong);
    await assert.rejects(modes.streamed(ask(model, "/late")), { type: "overloaded_error" });
  });
}

const thinkers = [
  "anthropic/claude-opus-5",
  "bedrock/anthropic.claude-sonnet-4-5-20250929-v1:0",
  "gemini/models/gemini-3-pro",
  "deepseek/deepseek-chat",
];
for (const model of thinkers) {
  for (const [mode, send] of Object.entries(modes)) {
    test(`${model}: reasoning returns, ${mode}`, async () => {
      const [unasked] = await toolLoop(send, model);
      assert.deepEqual(unasked.content.map((block) => block.type), ["redacted_thinking", "tool_use"]);
      const [{ content }] = await toolLoop(send, model, { thinking: { type: "enabled", budget_tokens: 2048 } });
      const hidesThoughts = model.startsWith("gemini/");
      assert.ok(hidesThoughts ? content[0].data : content[0].thinking && content[0].signature, JSON.stringify(content));
    });
  }
}

test("an agent as the model", async () => {
  const model = "agent/agt_desk";
  for (const send of Object.values(modes)) {
    assert.equal(textOf(await send(ask(model, "hello", { system: "Be brief." }))), "hello");
    await toolLoop(send, model);
  }
  assert.ok((await client.messages.countTokens({ model, messages: ask(model, "hello").messages })).input_tokens > 0);
  assert.equal((await client.models.retrieve(model)).type, "model");
});

test("a stop sequence", async () => {
  for (const send of Object.values(modes)) {
    const message = await send(ask("builtin/echo-1", "/say one END two", { stop_sequences: ["STOP", "END"] }));
    assert.deepEqual([textOf(message), message.stop_reason, message.stop_sequence], ["one ", "stop_sequence", "END"]);
  }
});

test("models", async () => {
  const all = await client.models.list();
  const paged = [];
  for await (const model of client.models.list({ limit: 3 })) paged.push(model.id);
  assert.ok(paged.includes("agent/agt_desk") && !all.has_more);
  assert.deepEqual(paged, all.data.map((model) => model.id));
  const earlier = await client.models.list({ before_id: paged[2], limit: 1 });
  assert.deepEqual([earlier.last_id, earlier.has_more], [paged[1], true]);
  const model = await client.models.retrieve("builtin/echo-1");
  assert.deepEqual([model.type, model.display_name], ["model", "builtin/echo-1"]);
  assert.ok(Date.parse(model.created_at) > 0);
});

test("only what can succeed later is repeated", async () => {
  const attempts = async (apiKey, params, expected) => {
    let requests = 0;
    const counted = (...args) => (requests++, fetch(...args));
    await assert.rejects(new Anthropic({ ...options, apiKey, maxRetries: 1, fetch: counted }).messages.create(params), expected);
    return requests;
  };
  const hello = ask("builtin/echo-1", "hello");
  assert.equal(await attempts("aos_wrong", hello, Anthropic.AuthenticationError), 1);
  assert.equal(await attempts(options.apiKey, ask("none", "hello"), Anthropic.NotFoundError), 1);
  assert.equal(await attempts(process.env.KEY_WITHOUT_BUDGET, hello, Anthropic.RateLimitError), 1);
  assert.equal(await attempts(options.apiKey, ask("builtin/echo-1", "/error timeout"), { type: "timeout_error" }), 2);
});
