// The official MCP client compiles every output schema, and lists no tool if one fails.
import assert from "node:assert/strict";
import test from "node:test";
import { Client } from "@modelcontextprotocol/sdk/client/index.js";
import { StreamableHTTPClientTransport } from "@modelcontextprotocol/sdk/client/streamableHttp.js";

const { BASE_URL, KEY } = process.env;
const headers = { Authorization: `Bearer ${KEY}`, "Content-Type": "application/json" };
const date = { type: "string", format: "date" };
const unportable = { pattern: "(?i)a" };
const at = (path) => ({ $ref: `#/properties/a/${path}` });

// These are shown, or lose only keywords that don't affect validation at the node.
const shown = [
  { pattern: "^[$^]*\\$?(?:^)?a{0,10}$" }, { ...date, formatMinimum: "2020-01-01" }, { ...date, formatExclusiveMaximum: 1 },
  { "x-note": { $id: "a b", $anchor: "1" } }, { contentSchema: { $anchor: "a" } }, { discriminator: { propertyName: "a" } },
  { $defs: { b: { not: date } }, ...at("$defs/b/not") }, { anyOf: [date], items: at("anyOf/0") },
  { type: "array", items: { $ref: "#/properties/a" } },
];
const omitted = [
  ...["^*.pdf$", "^?[0-9]+$", "a$+", "^{2}a", "(^*)", "a|^+?", "{01}"].map((pattern) => ({ pattern })),
  { patternProperties: { "^*a": true } },
  { default: unportable, ...at("default") }, { examples: [unportable], ...at("examples/0") }, { "x-a": unportable, ...at("x-a") },
  { properties: { pattern: true }, items: at("properties") },
  { $defs: { b: at("$defs/c"), c: at("$defs/b") }, items: at("$defs/b") }, { $ref: "#/properties/a" },
];

for (const property of [...shown, ...omitted]) {
  test(JSON.stringify(property), async () => {
    const agent = { name: "A", model_ref: "tier:fast", output_schema: { type: "object", properties: { a: property } } };
    const put = await fetch(`${BASE_URL}/v1/agents/agt_schema`, { method: "PUT", headers, body: JSON.stringify({ agent }) });
    if (!shown.includes(property) && put.status === 400) return; // the node refuses it
    assert.ok(put.ok, await put.text());

    const client = new Client({ name: "test", version: "1" });
    await client.connect(new StreamableHTTPClientTransport(new URL(`${BASE_URL}/mcp`), { requestInit: { headers } }));
    try {
      const { tools } = await client.listTools();
      assert.equal(tools.find((tool) => tool.name === "agt_schema").outputSchema !== undefined, shown.includes(property));
    } finally {
      await client.close();
    }
  });
}
