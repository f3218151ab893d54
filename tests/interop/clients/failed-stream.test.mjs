// The AI SDK reads on after an error, so a further frame could repeat the error or change the finish reason.
import assert from "node:assert/strict";
import test from "node:test";
import { createOpenAI } from "@ai-sdk/openai";
import { createOpenAICompatible } from "@ai-sdk/openai-compatible";
import { streamText } from "ai";

const options = { name: "agentos", baseURL: process.env.AGENTOS_URL + "/v1", apiKey: process.env.AGENTOS_KEY };
const models = {
  "openai": createOpenAI(options).chat("builtin/echo-1"),
  "openai-compatible": createOpenAICompatible(options)("builtin/echo-1"),
};

for (const [provider, model] of Object.entries(models)) {
  test(provider, async () => {
    const errors = [];
    const result = streamText({ model, prompt: "/cut 2", maxRetries: 0, onError: ({ error }) => errors.push(error.code) });

    let text = "";
    for await (const piece of result.textStream) text += piece;

    const got = { text, errors, finishReason: await result.finishReason };
    assert.deepEqual(got, { text: "w1 w2", errors: ["dependency_unavailable"], finishReason: "error" });
  });
}
