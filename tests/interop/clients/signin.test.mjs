// People sign in at the real oidc-provider by command line, console and the official MCP client.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync } from "node:fs";
import { resolve } from "node:path";
import { test } from "node:test";
import { UnauthorizedError } from "@modelcontextprotocol/sdk/client/auth.js";
import { Client } from "@modelcontextprotocol/sdk/client/index.js";
import { StreamableHTTPClientTransport } from "@modelcontextprotocol/sdk/client/streamableHttp.js";
import { browser, startProvider } from "./oidc.mjs";

const { NODE_URL: base, ROOT_KEY_FILE: rootFile, ROOT_KEY: root, BINARY: binary, FREE_PORT: port } = process.env;
const agent = "agt_sample_echo_v1", mcpURL = `${base}/mcp`, redirect = `http://127.0.0.1:${port}/`;
const consoleLogin = `${base}/console/sign-in/with/work?next=/console/runs`;
const app = { client_id: "agentos", redirect_uris: [redirect, `${base}/console/signed-in`] };
const login = { client_id: "agentos", scopes: ["offline_access"], console_url: base };
const mcp = { url: mcpURL, scopes: ["agents", "offline_access"] };
const longLived = { ttl: { IdToken: 600 } };

async function api(key, method, path, body) {
  const headers = { authorization: `Bearer ${key}`, "content-type": "application/json" };
  const response = await fetch(base + path, { method, headers, body: JSON.stringify(body) });
  return { status: response.status, text: await response.text() };
}

async function trust(provider, settings, rights = { roles: ["tenant_user"] }) {
  const rules = [{ name: "staff", claims: { groups: ["employees"] }, tenant_id: "tnt_demo", ...rights }];
  const issuer = { url: provider.issuer, audiences: ["agentos"], rules, ...settings };
  const { status, text } = await api(root, "PUT", "/v1/admin/issuers/work", { issuer });
  assert.ok(status < 300, text);
}

// workstation returns a function that runs a command as a person, who opens the page that it names.
function workstation(provider, person) {
  const env = { XDG_CONFIG_HOME: resolve(mkdtempSync("home")), AGENTOS_API_URL: base };
  return async (line, wantCode = 0) => {
    const child = spawn(binary, line.split(" "), { env, timeout: 60_000 });
    let output = "", visit;
    child.stdout.on("data", (data) => (output += data));
    child.stderr.on("data", (data) => {
      const [, url, code] = (output += data).match(/open\s+(http\S+)(?: and enter the code (\S+))?\n/) ?? [];
      if (!url || visit) return;
      visit = browser(provider, person)(code ? `${url}?user_code=${code}` : url);
      visit.then((page) => page.status === 200 || child.kill());
    });
    const [code] = await once(child, "close");
    assert.equal(code, wantCode, `${line}: exit code ${code}, want ${wantCode}\n${output}\n${(await visit)?.text ?? ""}`);
    return output;
  };
}

// connect signs a person in with a client that knows only the URL and its own id.
async function connect(t, provider, person) {
  const saved = {};
  const authProvider = {
    redirectUrl: redirect,
    clientMetadata: { redirect_uris: [redirect] },
    clientInformation: () => ({ client_id: "agentos" }),
    tokens: () => saved.tokens,
    saveTokens: (tokens) => (saved.tokens = tokens),
    codeVerifier: () => saved.verifier,
    saveCodeVerifier: (verifier) => (saved.verifier = verifier),
    redirectToAuthorization: (url) => (saved.url = url),
  };
  const transport = () => new StreamableHTTPClientTransport(new URL(mcpURL), { authProvider });
  const first = transport();
  await assert.rejects(new Client({ name: "test", version: "1" }).connect(first), UnauthorizedError);
  assert.equal(saved.url.origin + saved.url.pathname, `${provider.issuer}/auth`);
  const back = await browser(provider, person)(saved.url, redirect);
  assert.ok(back.url.searchParams.has("code"), `no code in ${back.url}`);
  await first.finishAuth(back.url.searchParams.get("code"));
  const client = new Client({ name: "test", version: "1" });
  await client.connect(transport());
  t.after(() => client.close());
  return { saved, call: async (name, args) => JSON.stringify(await client.callTool({ name, arguments: args })) };
}

const runIDs = (text) => [...new Set(text.match(/\brun_[0-9A-Za-z]{20,}/g))].sort();

test("two members see only their own runs, however they sign in", async (t) => {
  const provider = await startProvider(t, [app]);
  await trust(provider, { login: { ...login, prompt: "consent" }, mcp }, { roles: ["tenant_member"], agent_ids: [agent] });
  const people = [];
  for (const [name, how] of [["ann", "--no-browser"], ["bob", "--device"]]) {
    const cli = workstation(provider, name), open = browser(provider, name);
    assert.match(await cli(`login ${how}`), new RegExp(`work.${name}[^]*tenant_member`));
    await cli(`runs create --agent ${agent} --text private-${name}`);
    const { call } = await connect(t, provider, name);
    assert.match(await call(agent, { text: `private-${name}` }), new RegExp(`private-${name}`));
    await open(consoleLogin);
    const runs = runIDs((await api(root, "GET", `/v1/runs?user_id=work.${name}`)).text);
    assert.equal(runs.length, 2);
    people.push({ name, cli, open, call, runs });
  }
  for (const reader of people) {
    assert.deepEqual(runIDs(await reader.cli("runs list --output json")), reader.runs);
    assert.deepEqual(runIDs((await reader.open(`${base}/console/runs`)).text), reader.runs);
    for (const owner of people) {
      const own = owner === reader, check = own ? assert.match : assert.doesNotMatch;
      for (const id of owner.runs) {
        check(await reader.call("wait_for_run", { run_id: id }), /private-/);
        check(await reader.cli(`runs get ${id}`, own ? 0 : 3), /private-/);
        assert.equal((await reader.open(`${base}/console/runs/${id}`)).status, own ? 200 : 404);
      }
    }
  }
});

test("an MCP client finds the provider, and renews a token that is valid nowhere else", async (t) => {
  const provider = await startProvider(t, [app]);
  await trust(provider, { mcp });
  const { saved, call } = await connect(t, provider, "cy");
  assert.equal((await api(saved.tokens.access_token, "GET", "/v1/runs")).status, 401);
  saved.tokens.access_token = "no.longer.valid";
  assert.match(await call(agent, { text: "again" }), /again/);
  assert.equal(provider.refreshes, 1);
});

for (const [name, signIn] of Object.entries({
  "the command line": (provider) => workstation(provider, "cy")("login --no-browser"),
  "the console": async (provider) => (await browser(provider, "cy")(consoleLogin)).text,
})) {
  test(`${name} says when a login ends, and renews it with prompt`, async (t) => {
    let provider = await startProvider(t, [app], longLived);
    await trust(provider, { login });
    assert.match(await signIn(provider), /login ends at \d{4}-[^]*login\.prompt/);
    provider = await startProvider(t, [app]);
    const renewed = once(provider, "refresh_token.consumed");
    await trust(provider, { login: { ...login, prompt: "consent" } });
    assert.doesNotMatch(await signIn(provider), /login ends/);
    await renewed;
  });
}

test("a tool says when its login ends, and gets a refresh token with prompt", async (t) => {
  const provider = await startProvider(t, []);
  await trust(provider, { audiences: [mcpURL] }); // the node is its own MCP server
  const run = workstation(provider, "cy"), cli = (line) => run(`${line} --key-file ${rootFile}`);
  const add = `tools add self --mcp ${mcpURL} --oauth login --oauth-issuer ${provider.issuer} --oauth-scope agents`;
  await cli(add);
  assert.match(await cli("tools login self --no-browser"), /login ends at \d{4}-[^]*oauth\.prompt/);
  await cli(`${add} --oauth-prompt consent`);
  assert.doesNotMatch(await cli("tools login self --no-browser"), /login ends/);
  assert.match(await cli("tools get tool.self"), /login +valid\n/);
});

test("a refusal names the claims of an ID token that lacks the groups", async (t) => {
  const provider = await startProvider(t, [app], { ...longLived, conformIdTokenClaims: true });
  await trust(provider, { login });
  const output = await workstation(provider, "person-7")("login --no-browser", 4);
  for (const text of [output, (await browser(provider, "person-7")(consoleLogin)).text]) {
    assert.match(text.replace(/\s+/g, " "), /claims are: .*aud, exp, iat, iss, nonce, sub\b/);
    assert.doesNotMatch(text, /person-7|groups/);
  }
});

test("--port suits a provider that compares the redirect's port", async (t) => {
  const provider = await startProvider(t, [{ ...app, application_type: "web" }], longLived);
  await trust(provider, { login });
  const cli = workstation(provider, "cy");
  assert.match(await cli(`login --no-browser --port ${port}`), /work\.cy/);
  assert.match(await cli(`login --device --port ${port}`, 2), /can't be used with --device/);
});
