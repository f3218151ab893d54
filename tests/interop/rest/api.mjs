// Usage: node api.mjs ADDRESS DOCUMENT [oauth]
// Serves the document's API below /v1. openapi-backend validates each request, and the response says
// what it has understood. With "oauth", requests need a token of the oidc-provider at the same address.
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import Provider from "oidc-provider";
import { OpenAPIBackend } from "openapi-backend";

const [address, definition, oauth] = process.argv.slice(2);
const base = new URL(`http://${address}`);
const api = await new OpenAPIBackend({ definition, apiRoot: "/v1", quick: true, ajvOpts: { validateFormats: false } }).init();

let lifetime = 600;
let issued = 0;
let refused = 0;
let token;
const provider = new Provider(base.origin, {
  clients: [{ client_id: "agentos", client_secret: "s3cret+/", grant_types: ["client_credentials"], redirect_uris: [], response_types: [] }],
  scopes: ["orders"],
  features: { clientCredentials: { enabled: true } },
  ttl: { ClientCredentials: () => lifetime },
});
provider.on("grant.success", () => issued++);
const serveProvider = provider.callback();

createServer(async (request, response) => {
  const url = new URL(request.url, base);
  const reply = (status, body) => response.writeHead(status, { "content-type": "application/json" }).end(JSON.stringify(body));
  switch (url.pathname) {
    case "/token":
      return serveProvider(request, response);
    case "/ready":
      return reply(200, {});
    case "/revoke": // the last token; the next one expires soon
      await token.destroy();
      lifetime = 2;
      return reply(200, {});
  }
  if (oauth) {
    token = await provider.ClientCredentials.find(request.headers.authorization?.replace("Bearer ", ""), { ignoreExpiration: true });
    if (token?.scope !== "orders") return reply(401, { refused: ++refused });
  }
  const body = JSON.parse((await text(request)) || "null") ?? undefined;
  const call = { method: request.method, path: url.pathname, query: url.search.slice(1), headers: request.headers, body };
  const operation = api.matchOperation(call);
  if (!operation) return reply(404, {});
  const { errors } = api.validateRequest(call, operation);
  reply(errors ? 400 : 200, { errors, operation: operation.operationId, url: request.url, body, issued, refused });
}).listen(base.port, base.hostname);
