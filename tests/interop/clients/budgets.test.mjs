// 64 clients of one new user spend its budget on three nodes, while the leader is killed.
import assert from "node:assert/strict";
import test from "node:test";
import OpenAI from "openai";

const urls = process.env.AGENTOS_URLS.split(" "); // the leader is first
const budgetTokens = Number(process.env.AGENTOS_BUDGET_TOKENS);
const request = { model: "builtin/echo-1", max_tokens: 20, messages: [{ role: "user", content: "/tokens 20" }] };

// ask returns the tokens of one answer. It moves to the next node after a failure, but not after a refusal.
async function ask(user, node) {
  for (; ; node++) {
    const client = new OpenAI({
      baseURL: urls[node % urls.length] + "/v1", apiKey: process.env.AGENTOS_KEY, maxRetries: 0,
      defaultHeaders: { "X-AgentOS-User-Id": user },
    });
    try {
      return (await client.chat.completions.create(request)).usage.total_tokens;
    } catch (e) {
      if (e.status < 500) throw e;
    }
  }
}

test("one user's budget holds, and stops nobody else", async () => {
  let answers = 0, tokens = 0;
  const others = [];
  const spend = async (node) => {
    while (tokens <= budgetTokens) {
      const used = await ask("looping", node);
      tokens += used;
      if (++answers === 40) process.kill(Number(process.env.AGENTOS_PID), "SIGKILL");
      if (answers % 10 === 0) others.push(ask("careful", node));
    }
  };
  // The killed leader's reservations stay until they expire, so the budget may never be spent.
  const refusal = (e) => e.status === 429 && e.error.details.budget_id === "users" &&
    (e.code === "quota_exceeded" ? /\(users\).*resets at/.test(e.message) : e.error.details.limit === "budget");
  await Promise.all(Array.from({ length: 64 }, (_, node) => assert.rejects(spend(node), refusal)));
  await Promise.all([...others, ask("careful", 1)]);
  assert.ok(tokens > budgetTokens / 2 && tokens <= budgetTokens, `got ${tokens} tokens, want most of ${budgetTokens}`);
});
