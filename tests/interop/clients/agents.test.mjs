// The official OpenAI client with agents as its models. Their model is the built-in one, which
// follows the directives in the user's message.
import assert from "node:assert/strict";
import http from "node:http";
import { describe, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import Anthropic from "@anthropic-ai/sdk";
import OpenAI from "openai";

const env = process.env;
const connect = (apiKey, url = env.AGENTOS_URL) => new OpenAI({ apiKey, baseURL: `${url}/v1` });
const client = connect(env.AGENTOS_KEY);
const otherNode = connect(env.AGENTOS_KEY, env.AGENTOS_OTHER_URL);
const anthropic = new Anthropic({ apiKey: env.AGENTOS_KEY, baseURL: env.AGENTOS_URL });
const [desk, partner, partnerModel] = ["agent/agt_desk", "agent/agt_partner", "agent/agt_model"];

const user = (content) => ({ role: "user", content });
const paid = async (order) => Number(await (await fetch(`${env.SHOP_URL}/${order}`)).text());
const getRun = async (id) => (await client.get(`/runs/${id}`)).run;
const codeIn = (text) => text.match(/"approve (\w+)"/)[1];

async function until(condition) {
  while (!(await condition())) await pause(50);
}

// ask returns the answer to messages, with the id of its run.
async function ask(model, messages, { via = client, headers, ...more } = {}) {
  const { data, response } = await via.chat.completions.create({ model, messages, ...more }, { headers }).withResponse();
  const [{ message, finish_reason }] = data.choices;
  return { message, text: message.content, finish_reason, usage: data.usage, run: response.headers.get("x-agentos-run-id") };
}

// chat returns a function that says the next thing in a streamed conversation.
function chat(model, options = {}) {
  const messages = [];
  const say = async (content, via = client) => {
    const stream = via.chat.completions.stream({ model, messages: [...messages, user(content)] }, options);
    const text = await stream.finalContent();
    messages.push(user(content), { role: "assistant", content: text });
    return text;
  };
  return Object.assign(say, { messages });
}

// balancer passes its first request to one node, and cuts it once cut() resolves, before the client has
// any of the answer. Later requests go to another node.
async function balancer(t, cut) {
  let requests = 0;
  const server = http.createServer(async (request, response) => {
    const first = ++requests === 1;
    const { method, headers } = request;
    const upstream = http.request(`${first ? env.AGENTOS_URL : env.AGENTOS_OTHER_URL}${request.url}`, { method, headers });
    request.pipe(upstream).on("error", () => response.destroy());
    response.on("close", () => upstream.destroy());
    if (!first) return upstream.on("response", (answer) => answer.pipe(response.writeHead(answer.statusCode, answer.headers)));
    await cut();
    response.destroy();
  });
  await new Promise((listening) => server.listen(0, "127.0.0.1", listening));
  t.after(() => server.close().closeAllConnections());
  return { client: connect(env.AGENTOS_KEY, `http://127.0.0.1:${server.address().port}`), requests: () => requests };
}

const lookup = { type: "function", function: { name: "lookup", parameters: { type: "object" } } };

describe("agents as models", { concurrency: true }, () => {
  test("three turns with a partner's agent; the approval is cut and retried at another node", async (t) => {
    const models = (await client.models.list()).data;
    assert.equal(models.find((m) => m.id === partner).owned_by, "globex");
    assert.ok(!models[0].id.startsWith("agent/"));
    assert.equal((await client.models.retrieve(desk)).owned_by, "acme");

    const say = chat(partner);
    assert.equal(await say("hello"), "echo: hello");
    const prompt = await say('/call tool.refund {"order":1}\n/wait 1s\n/say refunded');
    assert.match(prompt, /tool\.refund \{"order":1\}/);
    assert.equal(await paid(1), 0);
    const broken = await balancer(t, () => until(() => paid(1)));
    assert.equal(await say(`approve ${codeIn(prompt)}`, broken.client), "refunded");
    assert.equal(broken.requests(), 2);
    assert.equal(await paid(1), 1);
    assert.match(await say("/history"), /hello[^]*refunded/);
  });

  test("the library's retry of a first call attaches to its run", async (t) => {
    const broken = await balancer(t, () => until(() => paid(2)));
    assert.equal(await chat(partner)('/call tool.pay {"order":2}\n/wait 1s\n/say paid', broken.client), "paid");
    assert.equal(await paid(2), 1);
  });

  test("an unmarked retry attaches; after the whole answer, the same call is a new run", async () => {
    // The shop holds the payment, so that the run can't end before the connection is cut.
    const messages = [user('/call tool.pay {"order":3,"hold":true}\n/wait 3s\n/say paid')];
    const stop = new AbortController();
    const cut = client.chat.completions.create({ model: desk, messages, stream: true }, { signal: stop.signal });
    await until(() => paid(3));
    stop.abort();
    await cut.catch(() => {});
    const retry = ask(desk, messages, { via: otherNode });
    await fetch(env.SHOP_URL, { method: "PUT" });
    const retried = await retry;
    assert.deepEqual([retried.text, await paid(3)], ["paid", 1]);
    assert.notEqual((await ask(desk, messages)).run, retried.run);
    assert.equal(await paid(3), 2);
  });

  test("two people who say the same get a run each", async () => {
    const messages = [user('/call tool.pay {"order":4}\n/wait 2s\n/say paid')];
    const first = ask(desk, messages);
    await until(() => paid(4));
    assert.notEqual((await ask(desk, messages, { via: otherNode })).run, (await first).run);
  });

  test("an idempotency key always means one run", async () => {
    const headers = { "Idempotency-Key": "k1" };
    const first = await ask(desk, [user("once")], { headers });
    assert.equal((await ask(desk, [user("once")], { headers, via: otherNode })).run, first.run);
    await assert.rejects(ask(desk, [user("other")], { headers, via: client.withOptions({ maxRetries: 0 }) }), { status: 409 });
  });

  test("Codex's retry has the same turn and the part that it got", async () => {
    const headers = { "X-Codex-Turn-Metadata": '{"turn_id":"t1","request_kind":"turn"}' };
    const first = await ask(desk, [user("codex")], { headers });
    assert.equal((await ask(desk, [user("codex"), { role: "assistant", content: "echo:" }], { headers })).run, first.run);
    await assert.rejects(ask(desk, [user("codex"), { role: "assistant", content: "echo:" }]), { status: 400 });
  });

  test("stop cancels the run", async () => {
    const stop = new AbortController();
    const messages = [user('/call tool.pay {"order":5}\n/wait 100s\n/say late')];
    const headers = { "X-AgentOS-User-Id": "stopper" };
    const call = client.chat.completions.create({ model: partner, messages }, { signal: stop.signal, headers });
    await until(() => paid(5));
    stop.abort();
    await assert.rejects(call);
    await until(async () => (await client.get("/runs?user_id=stopper")).runs[0].status === "canceled");
    await assert.rejects(ask(partner, messages, { headers }), { status: 400, message: /was canceled/ });
    assert.equal(await paid(5), 1);
  });

  test("only a decision by who may approve counts", async () => {
    const shared = connect(env.AGENTOS_SHARED_KEY);
    const say = chat(desk);
    const prompt = await say('/call tool.refund {"order":6}\n/say refunded', shared);
    assert.match(prompt, /an approver has decided in the console/);
    assert.doesNotMatch(prompt + (await say("and now?", shared)), /"approve |not recognised/);
    const code = codeIn(await say("approve"));
    await assert.rejects(say(`approve ${code}`, shared), { status: 403 });
    for (const other of ["yes", "approve AAAAAA", `approve ${code} if it is small`, `She wrote:\napprove ${code}`]) {
      const again = await say(other);
      assert.match(again, other === "approve AAAAAA" ? /^The code was not recognised/ : /^Your reply was not recognised/);
      assert.equal(codeIn(again), code);
    }
    await ask(desk, [...say.messages, user(`approve ${code}`)], { headers: { "X-AgentOS-Task": "title_generation" } });
    await assert.rejects(say(`approve ${code}`, connect(env.AGENTOS_STRANGER_KEY)), { status: 404 });
    assert.equal(await paid(6), 0);
    assert.equal(await say(`Approve ${code.toLowerCase()}.`), "refunded");
    assert.equal(await paid(6), 1);
  });

  for (const [model, order] of [[desk, 60], [partner, 61]]) {
    test(`a decision without the history never reaches the model of ${model}`, async () => {
      const headers = { "X-AgentOS-Conversation-Id": "no-history" };
      const say = (text, more) => ask(model, [user(text)], { headers, ...more });
      const first = await say(`/call tool.refund {"order":${order}}\n/say refunded`);
      const decision = `approve ${codeIn(first.text)}`;
      const refused = { status: 404, message: /matches no pending approval/ };
      for (const others of [{}, { "X-AgentOS-Conversation-Id": "another" }, { ...headers, "X-AgentOS-User-Id": "bob" }]) {
        await assert.rejects(say(decision, { headers: others }), refused);
      }
      assert.match((await say("approve AAAAAA")).text, /^The code was not recognised/);
      assert.equal((await say("approve budget")).text, "echo: approve budget");
      assert.equal(await paid(order), 0);
      const approved = await say(decision, { via: otherNode });
      assert.deepEqual([approved.text, approved.run], ["refunded", first.run]);
      await assert.rejects(say(decision), refused);
      assert.equal(await paid(order), 1);
    });
  }

  test("a denial, and a decision in the console", async () => {
    const say = chat(desk);
    assert.match(await say(`deny ${codeIn(await say('/call tool.refund {"order":7}'))} too much`), /denied the tool call: too much/);
    const [, run] = (await say('/call tool.refund {"order":7}\n/say refunded')).match(/console\/runs\/(\w+)/);
    const [call] = (await client.get(`/calls?run_id=${run}`)).calls;
    await client.post(`/runs/${run}/calls/${call.tool_call_id}:resolve`, { body: { resolve: { decision: "approve" } } });
    assert.match(await say("done?"), /^refunded/);
    assert.equal(await paid(7), 1);
  });

  for (const [model, order] of [[desk, 8], [partner, 9]]) {
    test(`${model} asks a question`, async () => {
      const say = chat(model);
      assert.match(await say('/call tool.ask {"question":"Which order?"}'), /^Which order\?/);
      assert.match(await say("the blue one"), /the blue one/);
    });

    test(`${model} calls its own tool once, and then the client's`, async () => {
      const messages = [{ role: "system", content: "Be brief." }, user(`/call tool.pay {"order":${order}}\n/call lookup {"q":1}\n/say done`)];
      const { message, finish_reason } = await ask(model, messages, { tools: [lookup] });
      assert.equal(finish_reason, "tool_calls");
      assert.deepEqual(message.tool_calls.map((c) => c.function), [{ name: "lookup", arguments: '{"q":1}' }]);
      const result = { role: "tool", tool_call_id: message.tool_calls[0].id, content: "found" };
      // The built-in model counts its earlier turns, so it only gets to /say with the first run's step.
      assert.equal((await ask(model, [...messages, message, result], { tools: [lookup], via: otherNode })).text, "done");
      assert.equal(await paid(order), 1);
    });

    test(`${model} takes an image and a schema`, async () => {
      const data = "iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mNk+M9QDwADhgGAWjR9awAAAABJRU5ErkJggg==";
      const picture = user([{ type: "text", text: "look" }, { type: "image", source: { type: "base64", media_type: "image/png", data } }]);
      assert.match((await anthropic.messages.create({ model, max_tokens: 100, messages: [picture] })).content[0].text, /image\/png/);
      const inline = user([{ type: "image_url", image_url: { url: `data:image/png;base64,${data}` } }]);
      assert.match((await ask(model, [inline, { role: "assistant", content: "A dot." }, inline])).text, /image\/png/);
      const response_format = { type: "json_schema", json_schema: { name: "n", schema: { type: "object", required: ["n"] } } };
      assert.equal((await ask(model, [user('/say {"n": 1}')], { response_format })).text, '{"n":1}');
      assert.equal((await ask(model, [user("/call lookup {}")], { response_format, tools: [lookup] })).finish_reason, "tool_calls");
    });

    test(`a side call of ${model} starts no run`, async () => {
      const words = `/call tool.pay {"order":${order + 100}}`;
      for (const messages of [
        [{ role: "system", content: "You are a title generator. You output ONLY a thread title." }, user(words)],
        [user(`### Task:\nGenerate a concise title.\n${words}`)],
      ]) {
        assert.equal((await ask(model, messages)).run, null);
      }
      assert.equal(await paid(order + 100), 0);
    });
  }

  test("an approval and a client's tool through Messages", async () => {
    assert.equal((await anthropic.models.list({ after_id: desk })).data[0].id, partnerModel);
    const request = { model: partner, max_tokens: 100, system: "Be brief.", tools: [{ name: "lookup", input_schema: { type: "object" } }] };
    const messages = [user('/call tool.refund {"order":12}\n/call lookup {"q":2}')];
    const prompt = await anthropic.messages.stream({ ...request, messages }).finalMessage();
    messages.push({ role: "assistant", content: prompt.content }, user(`approve ${codeIn(prompt.content[0].text)}`));
    const answer = await anthropic.messages.stream({ ...request, messages }).finalMessage();
    assert.deepEqual([answer.stop_reason, answer.content[0].input, await paid(12)], ["tool_use", { q: 2 }, 1]);
  });

  test("previous_response_id continues a conversation through an approval", async () => {
    const respond = async (input, previous) => {
      const request = { model: desk, input, previous_response_id: previous?.id };
      const { data, response } = await client.responses.create(request).withResponse();
      const context = await client.get(`/runs/${response.headers.get("x-agentos-run-id")}/context`);
      return { id: data.id, text: data.output_text, context: JSON.stringify(context) };
    };
    const prompt = await respond('/call tool.refund {"order":13}\n/say refunded');
    const request = { model: desk, input: `approve ${codeIn(prompt.text)}`, previous_response_id: prompt.id };
    const approved = await otherNode.responses.stream(request).finalResponse();
    assert.deepEqual([approved.output_text, await paid(13)], ["refunded", 1]);
    const thanks = await respond("thanks", approved);
    assert.match(thanks.context, /R-13/);
    assert.match((await respond("bye", thanks)).context, /R-13/);
    assert.doesNotMatch((await respond("a branch", thanks)).context, /R-13/);
  });

  test("a partner's model works like a local one", async () => {
    const tool = { ...lookup, function: { ...lookup.function, description: "Looks up.", function: () => ({ found: 3 }) } };
    const loop = client.chat.completions.runTools({ model: partnerModel, messages: [user("/call lookup {}")], tools: [tool], stream: true });
    assert.deepEqual(JSON.parse(await loop.finalContent()), { found: 3 });
    const cut = await ask(partnerModel, [user("/tokens 50")], { max_completion_tokens: 3 });
    assert.deepEqual([cut.finish_reason, cut.usage.completion_tokens], ["length", 3]);
  });

  test("a stream has the answer in parts, and the usage isn't the sum of the steps", async () => {
    const parts = [];
    const stream = await client.chat.completions.create({ model: desk, messages: [user("/tokens 3")], stream: true });
    for await (const chunk of stream) parts.push(chunk.choices[0]?.delta.content);
    assert.deepEqual(parts.filter(Boolean), ["w1", " w2", " w3"]);
    const { usage, run } = await ask(desk, [user('/call tool.pay {"order":10}\n/call tool.pay {"order":10}\n/say ok')]);
    assert.ok(usage.prompt_tokens > 0 && 3 * usage.prompt_tokens <= (await getRun(run)).usage.input_tokens);
  });

  test("a named conversation keeps the agent's results until its history is edited", async () => {
    const headers = { "X-Session-Id": "ses_1" };
    const history = [user('/call tool.pay {"order":11}\n/say paid')];
    const first = await ask(desk, history, { headers });
    const context = async (answer, more) => {
      const { run } = await ask(desk, [...history, { role: "assistant", content: answer }, user("thanks")], more);
      return JSON.stringify(await client.get(`/runs/${run}/context`));
    };
    assert.doesNotMatch(await context("edited", { headers }), /R-11/);
    assert.doesNotMatch(await context(first.text, { headers: { "X-Session-Id": "{{CHAT_ID}}" } }), /R-11/);
    assert.match(await context(first.text, { headers, via: otherNode }), /R-11/);
  });

  test("errors are final, and rights are those of a run", async () => {
    await assert.rejects(ask(desk, [user("/error policy_blocked")]), (e) => e.status === 400 && e.error.details.run_error === "policy_blocked");
    await assert.rejects(ask("agent/agt_none", [user("hello")]), { status: 404 });
    const long = Array.from({ length: 6 }, () => user("word ".repeat(20000)));
    await assert.rejects(ask(desk, long), { status: 400, message: /context length exceeded/ });
    const modelsOnly = connect(env.AGENTOS_MODELS_KEY);
    await assert.rejects(ask(desk, [user("hello")], { via: modelsOnly }), { status: 403 });
    assert.ok((await modelsOnly.models.list()).data.every((m) => !m.id.startsWith("agent/")));
  });
});
