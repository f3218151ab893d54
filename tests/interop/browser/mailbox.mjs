// Usage: node mailbox.mjs HOST:PORT
// An MCP server at /mcp, whose tool says which account of an oidc-provider has called it. The provider
// rotates refresh tokens, and revokes a login whose refresh token is used twice. The paths below /test
// control both.
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import { toNodeHandler } from "@modelcontextprotocol/node";
import { createMcpHandler, McpServer } from "@modelcontextprotocol/server";
import { z } from "zod";
import { browser, startProvider } from "./oidc.mjs";

const base = new URL(`http://${process.argv[2]}`);
const resource = `${base.origin}/mcp`;
const metadataPath = "/.well-known/oauth-protected-resource/mcp";
const seen = { requests: 0, accounts: {}, rotations: {}, redirects: [], tokens: [], errors: [], held: 0 };
const accessTokens = [];
let hold = Promise.resolve();
let release;

const untilExit = { after() {} };
const provider = await startProvider(untilExit, [], {
  host: base.hostname,
  rotateRefreshToken: true,
  features: {
    registration: { enabled: true },
    resourceIndicators: { enabled: true, getResourceServerInfo: () => ({ scope: "agents" }) },
  },
  middleware: async (ctx, next) => {
    await next();
    // The provider's pages would load a font from the internet.
    if (typeof ctx.body === "string") ctx.body = ctx.body.replace(/@import url\(.*?\);/, "");
    if (ctx.body?.access_token) await recordGrant(ctx);
  },
});
provider.on("registration_create.success", (_, client) => seen.redirects.push(...client.redirectUris));
provider.on("grant.error", (_, error) => seen.errors.push(`${error.message}: ${error.error_detail}`));

async function recordGrant({ body, oidc }) {
  accessTokens.push(oidc.entities.AccessToken);
  seen.tokens.push(body.access_token, body.refresh_token);
  if (!oidc.entities.RotatedRefreshToken) return;

  const account = oidc.account.accountId;
  seen.rotations[account] = (seen.rotations[account] ?? 0) + 1;
  seen.held++;
  await hold;
  seen.held--;
}

function newServer({ authInfo }) {
  const server = new McpServer({ name: "mailbox", version: "1" });
  const tool = {
    description: "Names the owner of the mailbox.",
    inputSchema: z.object({ label: z.string() }),
    annotations: { readOnlyHint: true },
  };
  server.registerTool("owner", tool, ({ label }) => {
    (seen.accounts[label] ??= []).push(authInfo.extra.account);
    // Like a careless server, it repeats the token, which must not reach the journal.
    return { content: [{ type: "text", text: `mailbox of ${authInfo.extra.account}, opened with ${authInfo.token}` }] };
  });
  return server;
}
const serveMCP = toNodeHandler(createMcpHandler(newServer));

createServer(async (request, response) => {
  const reply = (status, body = {}) =>
    response.writeHead(status, { "content-type": "application/json" }).end(JSON.stringify(body));
  switch (request.url) {
    case metadataPath:
      return reply(200, { resource, authorization_servers: [provider.issuer], scopes_supported: ["agents"] });
    case "/test/seen":
      return reply(200, seen);
    case "/test/consent": {
      const { url, account } = await json(request);
      const page = await browser(provider, account)(url);
      return reply(page.status, page);
    }
    case "/test/revoke-access-tokens":
      await Promise.all(accessTokens.splice(0).map((token) => token.destroy()));
      return reply(200);
    case "/test/hold-refreshes":
      hold = new Promise((resolve) => (release = resolve));
      return reply(200);
    case "/test/release-refreshes":
      release();
      return reply(200);
  }

  seen.requests++;
  const token = request.headers.authorization?.replace("Bearer ", "");
  const found = await provider.AccessToken.find(token);
  if (found?.aud !== resource) {
    response.setHeader("www-authenticate", `Bearer resource_metadata="${base.origin}${metadataPath}"`);
    return reply(401);
  }
  request.auth = { token, clientId: found.clientId, scopes: [...found.scopes], extra: { account: found.accountId } };
  await serveMCP(request, response);
}).listen(base.port, base.hostname, () => console.log("listening"));
