// The real oidc-provider, and a browser that is just good enough for its forms.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import Provider from "oidc-provider";

// startProvider serves public clients on loopback. Everybody is in the group "employees", and tokens
// last 29 seconds unless ttl says otherwise, so that each command and page renews them.
export async function startProvider(t, clients, { host = "127.0.0.1", middleware, ...options } = {}) {
  const server = createServer().listen(0, host);
  await once(server, "listening");
  t.after(() => server.close().closeAllConnections());
  const groups = ["employees"];
  const provider = new Provider(`http://${host}:${server.address().port}`, {
    clients: clients.map((client) => ({
      application_type: "native",
      token_endpoint_auth_method: "none",
      grant_types: ["authorization_code", "refresh_token", "urn:ietf:params:oauth:grant-type:device_code"],
      ...client,
    })),
    scopes: ["openid", "offline_access", "agents"],
    claims: { profile: ["groups"] },
    conformIdTokenClaims: false,
    findAccount: (_, sub) => ({ accountId: sub, claims: () => ({ sub, groups }) }),
    extraTokenClaims: () => ({ groups }),
    ttl: { IdToken: 29 },
    features: {
      deviceFlow: { enabled: true },
      registration: { enabled: true },
      resourceIndicators: { enabled: true, getResourceServerInfo: () => ({ scope: "agents", accessTokenFormat: "jwt" }) },
    },
    ...options,
  });
  provider.refreshes = 0;
  provider.on("grant.success", (ctx) => (provider.refreshes += ctx.oidc.params.grant_type === "refresh_token"));
  provider.use(async (ctx, next) => {
    await next();
    if (ctx.body?.device_code) ctx.body.interval = 1; // instead of five seconds between polls
  });
  if (middleware) provider.use(middleware);
  server.on("request", provider.callback());
  return provider;
}

// browser returns a function that opens a URL as a person, follows redirects and submits the provider's
// forms. It returns the last page, or only the URL if that begins with stopAt.
export function browser(provider, person) {
  const cookies = new Map();
  return async (start, stopAt) => {
    let url = new URL(start), body;
    for (let step = 0; step < 20; step++) {
      if (stopAt && url.href.startsWith(stopAt)) return { url };
      const headers = { cookie: [...cookies.values()].join("; ") };
      const response = await fetch(url, { method: body ? "POST" : "GET", body, headers, redirect: "manual" });
      for (const cookie of response.headers.getSetCookie()) cookies.set(cookie.split("=")[0], cookie.split(";")[0]);
      const text = await response.text();
      const action = url.origin === provider.issuer && response.ok && text.match(/<form[^>]* action="([^"]+)"/)?.[1];
      const next = action || response.headers.get("location");
      if (!next) return { url, text, status: response.status };
      const hidden = [...text.matchAll(/type="hidden" name="(\w+)" value="([^"]*)"/g)].map((m) => m.slice(1));
      body = action ? new URLSearchParams([...hidden, ["login", person], ["password", "any"]]) : undefined;
      url = new URL(next, url);
    }
    assert.fail(`${start} still redirects after 20 steps, to ${url}`);
  };
}
