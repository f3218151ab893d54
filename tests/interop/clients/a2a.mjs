// What the tests with the official JavaScript client of the Agent2Agent protocol share.
import { randomUUID } from "node:crypto";
import { ClientFactory, ClientFactoryOptions, DefaultAgentCardResolver, JsonRpcTransportFactory } from "@a2a-js/sdk/client";

// connect returns a client that authenticates with a key. The agent's card is at an address. A legacy client only knows version 0.3.
export async function connect(key, card, legacy = false) {
  const withKey = (url, init) => fetch(url, { ...init, headers: { ...init?.headers, Authorization: `Bearer ${key}` } });
  const formerCard = async (url, init) => {
    const response = await withKey(url, init);
    if (!response.ok) return response;
    const { supportedInterfaces, securityRequirements, ...former } = await response.json();
    return Response.json(former);
  };
  const legacyCompat = { enabled: legacy };
  const factory = new ClientFactory(
    ClientFactoryOptions.createFrom(ClientFactoryOptions.default, {
      transports: [new JsonRpcTransportFactory({ fetchImpl: withKey, legacyCompat })],
      cardResolver: new DefaultAgentCardResolver({ fetchImpl: legacy ? formerCard : withKey, legacyCompat }),
    }),
  );
  return factory.createFromUrl(card, card.endsWith("/") ? undefined : "");
}

// say returns the request that sends a text.
export const say = (value, more = {}) => ({
  message: { messageId: randomUUID(), role: 1, parts: [{ content: { $case: "text", value } }], ...more },
});

// follow reads a stream to its end, and returns the task's answer and the states that it went through.
export async function follow(stream) {
  const seen = { answer: "", states: [] };
  for await (const { payload } of stream) {
    if (payload.$case === "artifactUpdate") seen.answer = (payload.value.append ? seen.answer : "") + text(payload.value.artifact);
    else seen.states.push(payload.value.status.state);
  }
  return seen;
}

// text returns the texts of a message or an artifact.
export const text = (of) => of.parts.map(({ content }) => (content.$case === "text" ? content.value : "")).join("");
