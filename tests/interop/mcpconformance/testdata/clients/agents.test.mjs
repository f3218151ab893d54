// The official JavaScript clients of MCP call a cluster's agents, through a proxy that changes the node with each request.
import assert from "node:assert/strict";
import test from "node:test";
import * as v2 from "@modelcontextprotocol/client";
import { Client } from "@modelcontextprotocol/sdk/client/index.js";
import { StreamableHTTPClientTransport } from "@modelcontextprotocol/sdk/client/streamableHttp.js";

const { AGENTOS_URL: base, AGENTOS_KEY: key } = process.env;
const headers = { Authorization: `Bearer ${key}` };
const libraries = {
  "library 1": { Client, StreamableHTTPClientTransport },
  "library 2": v2,
  "library 2, revision 2026-07-28": { ...v2, options: { versionNegotiation: { mode: { pin: "2026-07-28" } } } },
};

const getRun = async (id) => (await (await fetch(`${base}/v1/runs/${id}?consistency=linearizable`, { headers })).json()).run;

// ended returns a run once it has ended.
async function ended(id) {
  await (await fetch(`${base}/v1/runs/${id}/events?consistency=linearizable`, { headers })).text();
  return getRun(id);
}

for (const [name, library] of Object.entries(libraries)) {
  test(name, async (t) => {
    // connect returns the tools by name, and a function that calls one.
    async function connect(query = "") {
      const client = new library.Client({ name: "test", version: "1" }, library.options);
      await client.connect(new library.StreamableHTTPClientTransport(new URL(`${base}/mcp${query}`), { requestInit: { headers } }));
      t.after(() => client.close());
      const tools = Object.fromEntries((await client.listTools()).tools.map((tool) => [tool.name, tool]));
      const call = (tool, args, options) => {
        const params = { name: tool, arguments: args };
        return library.Client === Client ? client.callTool(params, undefined, options) : client.callTool(params, options);
      };
      return { tools, call };
    }
    const { tools, call } = await connect();

    await t.test("text with progress", async () => {
      const progress = [];
      const result = await call("agt_plain", { text: "hello" }, { onprogress: (p) => progress.push(p.progress) });
      assert.equal(result.content[0].text, "echo: hello");
      assert.deepEqual(progress.slice(0, 3), [1, 2, 3]);
      assert.equal((await getRun(result._meta["agentos/run_id"])).context.channel, "mcp");
    });

    await t.test("a partner's agent, and an offer", async () => {
      const routed = await call("agt_globex_summarizer_v1", { text: "hello" });
      assert.equal((await getRun(routed._meta["agentos/run_id"])).placement.organization, "globex");
      assert.ok(!routed.isError, routed.content[0].text);
      assert.match(tools.agt_sold.description, /globex.*Looks up an order/);
      assert.deepEqual(tools.agt_sold.inputSchema.required, ["order"]);
      assert.deepEqual((await call("agt_sold", { order: 7 })).structuredContent, { order: 7 });
      assert.equal((await call("agt_sold", { order: "seven" })).isError, true);
    });

    await t.test("a run with a schema that outlasts its call", async () => {
      const impatient = await connect("?wait_seconds=1");
      assert.deepEqual((await call("agt_list", { text: "/say [1,2]" })).structuredContent, { value: [1, 2] });
      const { isError, structuredContent } = await impatient.call("agt_list", { text: "/wait 10m" });
      assert.deepEqual([Boolean(isError), structuredContent.status], [false, "working"]);
      const { run_id } = structuredContent;
      await call("cancel_run", { run_id });
      assert.match((await call("wait_for_run", { run_id })).content[0].text, /was canceled/);
    });

    await t.test("a question", async () => {
      const asks = await call("agt_plain", { text: '/call tool.ask {"question":"How many?","schema":{"type":"integer"}}\n/say thanks' });
      const { run_id, questions } = asks.structuredContent;
      const answer = (answer) => call("answer_question", { run_id, question_id: questions[0].question_id, answer });
      assert.match((await answer("many")).content[0].text, /^invalid_request/);
      assert.equal((await answer("42")).content[0].text, "thanks");
    });

    await t.test("the question of a child at a partner", async () => {
      const child = JSON.stringify({ text: '/call tool.ask {"question":"Which?"}\n/say noted' });
      const { run_id, questions } = (await call("agt_plain", { text: `/call tool.asks ${child}\n/say done` })).structuredContent;
      assert.equal(questions[0].question, "Which?");
      const done = await call("answer_question", { run_id, question_id: questions[0].question_id, answer: "Red" });
      assert.equal(done.content[0].text, "done");
    });

    await t.test("abort", async () => {
      const stop = new AbortController();
      let id;
      const onprogress = ({ message }) => {
        id = message.match(/run_\w+/)[0];
        stop.abort();
      };
      await assert.rejects(call("agt_plain", { text: "/wait 10m" }, { signal: stop.signal, onprogress }));
      assert.equal((await ended(id)).status, "canceled");
    });
  });
}
