// Usage: node oauth-server.mjs URL
// Serves oidc-provider with tokens that last three seconds. The client "agentos" gets them, and the
// client "shop" checks them.
import Provider from "oidc-provider";

const base = new URL(process.argv[2]);
const client = (id) => ({
  client_id: id,
  client_secret: `${id}-secret`,
  grant_types: ["client_credentials"],
  redirect_uris: [],
  response_types: [],
});

new Provider(base.origin, {
  clients: [client("agentos"), client("shop")],
  features: { clientCredentials: { enabled: true }, introspection: { enabled: true, allowedPolicy: () => true } },
  ttl: { ClientCredentials: 3 },
}).listen(base.port, base.hostname);
