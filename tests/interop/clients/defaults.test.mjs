// The AI SDK, the Agents SDK and OpenAI's library with their defaults. They find the node by
// OPENAI_BASE_URL and OPENAI_API_KEY. The prompts are directives of the fake backends.
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { openai } from "@ai-sdk/openai";
import * as agents from "@openai/agents";
import * as ai from "ai";
import OpenAI from "openai";
import { zodFunction, zodResponseFormat, zodResponsesFunction, zodTextFormat } from "openai/helpers/zod";
import { z } from "zod";

const image = "data:image/png;base64," + Buffer.from("\x89PNG\r\n\x1a\n\0x", "latin1").toString("base64");
const place = z.object({ city: z.string() });
const toolNames = ["weather", "traffic"];
const toolResult = (name, args) => `${name} in ${typeof args.city}`;
const user = (content) => [{ role: "user", content }];

// Each client offers the same operations. All of them return the answer's text, or its object.
const client = new OpenAI();

const chatCompletions = {
  ask: async (model, content, signal) =>
    (await client.chat.completions.create({ model, messages: user(content) }, { signal })).choices[0].message.content,
  async stream(model, text, onDelta) {
    return client.chat.completions.stream({ model, messages: user(text) }).on("content", onDelta).finalContent();
  },
  tools(model, text) {
    const tools = toolNames.map((name) => zodFunction({ name, parameters: place, function: (args) => toolResult(name, args) }));
    return client.chat.completions.runTools({ model, messages: user(text), tools }).finalContent();
  },
  async object(model, text) {
    const request = { model, messages: user(text), response_format: zodResponseFormat(place, "place") };
    return (await client.chat.completions.parse(request)).choices[0].message.parsed;
  },
  withImage: (text) => [{ type: "text", text }, { type: "image_url", image_url: { url: image } }],
};

const responses = {
  ask: async (model, content, signal) => (await client.responses.create({ model, input: user(content) }, { signal })).output_text,
  async stream(model, input, onDelta) {
    const stream = client.responses.stream({ model, input }).on("response.output_text.delta", (e) => onDelta(e.delta));
    const response = await stream.finalResponse();
    if (response.error) throw new Error(response.error.message);
    return response.output_text;
  },
  async tools(model, input) {
    const tools = toolNames.map((name) => zodResponsesFunction({ name, parameters: place }));
    for (let previous_response_id; ; ) {
      const response = await client.responses.parse({ model, input, tools, previous_response_id });
      const calls = response.output.filter((item) => item.type === "function_call");
      if (calls.length === 0) return response.output_text;
      previous_response_id = response.id;
      input = calls.map((c) => ({ type: "function_call_output", call_id: c.call_id, output: toolResult(c.name, c.parsed_arguments) }));
    }
  },
  object: async (model, input) =>
    (await client.responses.parse({ model, input, text: { format: zodTextFormat(place, "place") } })).output_parsed,
  withImage: (text) => [{ type: "input_text", text }, { type: "input_image", image_url: image }],
};

const aiTools = Object.fromEntries(
  toolNames.map((name) => [name, ai.tool({ inputSchema: place, execute: (args) => toolResult(name, args) })]),
);

const aiSDK = {
  ask: async (model, content, abortSignal) =>
    (await ai.generateText({ model: openai(model), messages: user(content), abortSignal })).text,
  async stream(model, prompt, onDelta, options) {
    const result = ai.streamText({ model: openai(model), prompt, onError() {}, ...options });
    for await (const part of result.fullStream) {
      if (part.type === "error") throw part.error;
      if (part.type === "text-delta") onDelta(part.text);
    }
    return result.text;
  },
  tools: async (model, prompt) =>
    (await ai.generateText({ model: openai(model), prompt, tools: aiTools, stopWhen: ai.stepCountIs(5) })).text,
  streamedTools: (model, prompt) => aiSDK.stream(model, prompt, () => {}, { tools: aiTools, stopWhen: ai.stepCountIs(5) }),
  object: async (model, prompt) =>
    (await ai.generateText({ model: openai(model), prompt, output: ai.Output.object({ schema: place }) })).output,
  withImage: (text) => [{ type: "text", text }, { type: "file", mediaType: "image/png", data: image }],
};

const agent = (model, options) => new agents.Agent({ name: "assistant", instructions: "Be brief.", model, ...options });
const agentTools = toolNames.map((name) =>
  agents.tool({ name, description: name, parameters: place, execute: (args) => toolResult(name, args) }),
);

const agentsSDK = {
  ask: async (model, content, signal) => (await agents.run(agent(model), user(content), { signal })).finalOutput,
  async stream(model, text, onDelta, options) {
    const result = await agents.run(agent(model, options), text, { stream: true });
    for await (const delta of result.toTextStream()) onDelta(delta);
    await result.completed;
    return result.finalOutput;
  },
  tools: async (model, text) => (await agents.run(agent(model, { tools: agentTools }), text)).finalOutput,
  streamedTools: (model, text) => agentsSDK.stream(model, text, () => {}, { tools: agentTools }),
  object: async (model, text) => (await agents.run(agent(model, { outputType: place }), text)).finalOutput,
  withImage: (text) => [{ type: "input_text", text }, { type: "input_image", image }],
};

for (const [name, c] of Object.entries({ chatCompletions, responses, aiSDK, agentsSDK })) {
  for (const model of process.env.AGENTOS_MODELS.split(",")) {
    describe(`${name} with ${model}`, () => {
      test("chat", async () => assert.equal(await c.ask(model, "hello"), "hello"));

      test("stream", async () => {
        let streamed = "";
        assert.equal(await c.stream(model, "/words 3", (delta) => (streamed += delta)), "word word word");
        assert.equal(streamed, "word word word");
      });

      test("reasoning", async () => assert.equal(await c.stream(model, "/think", () => {}), "/think"));

      test("tool loop", async () => {
        for (const loop of [c.tools, c.streamedTools].filter(Boolean)) {
          assert.equal(await loop(model, "/tools"), "done: weather in string; traffic in string");
        }
      });

      test("structured output", async () => assert.equal(typeof (await c.object(model, "Name a place.")).city, "string"));

      test("image", async () => assert.equal(await c.ask(model, c.withImage("What is this?")), "What is this?"));

      test("abort", async () => {
        const controller = new AbortController();
        setTimeout(() => controller.abort(), 100);
        await assert.rejects(c.ask(model, "/slow 10m", controller.signal), /abort/i);
      });

      test("errors", async () => {
        const status = (want) => (e) => (e.status ?? e.statusCode) === want;
        await assert.rejects(c.ask("nobodys/model", "x"), status(404));
        await assert.rejects(c.ask(model, "/fail long"), (e) => status(400)(e) && /too long/.test(e.message));
        await assert.rejects(c.stream(model, "/late", () => {}));
      });
    });
  }
}

test("a stored response is read and deleted", async () => {
  const created = await client.responses.create({ model: "builtin/echo-1", input: "hello" });
  assert.equal((await client.responses.retrieve(created.id)).output_text, "echo: hello");
  await client.responses.delete(created.id);
  await assert.rejects(client.responses.retrieve(created.id), OpenAI.NotFoundError);
});
