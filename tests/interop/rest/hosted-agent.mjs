// Usage: node hosted-agent.mjs ADDRESS
// Serves an agent of the A2A JavaScript SDK as a cloud does: its card is at /agents/orders/card, and each
// request needs a token of the oidc-provider at the same address. Tokens last two seconds.
//
// The task "slow" outlasts two tokens, and "endless" only when it is canceled.
// POST /next/revoke revokes the token of the next message. POST /tokens/STATUS makes the token endpoint
// fail from the next message on, and POST /tokens/200 repairs it.
import { randomUUID } from "node:crypto";
import { setTimeout } from "node:timers/promises";
import { AgentCard, Task, TaskStatusUpdateEvent } from "@a2a-js/sdk";
import { AgentEvent, DefaultRequestHandler, InMemoryTaskStore } from "@a2a-js/sdk/server";
import { UserBuilder, agentCardHandler, jsonRpcHandler } from "@a2a-js/sdk/server/express";
import express from "express";
import Provider from "oidc-provider";

const base = new URL(`http://${process.argv[2]}`);
const lifetime = 2;
const counts = { issued: 0, messages: 0, canceled: 0 };
const faults = { revoke: false, nextStatus: 200, status: 200 };

const provider = new Provider(base.origin, {
  clients: [{ client_id: "agentos", client_secret: "s3cret+/", grant_types: ["client_credentials"], redirect_uris: [], response_types: [] }],
  scopes: ["orders"],
  features: { clientCredentials: { enabled: true } },
  ttl: { ClientCredentials: lifetime },
});
provider.on("grant.success", () => counts.issued++);
const serveProvider = provider.callback();

function end(bus, taskId, contextId, state, text) {
  const message = { messageId: randomUUID(), role: "ROLE_AGENT", parts: [{ text }] };
  bus.publish(AgentEvent.statusUpdate(TaskStatusUpdateEvent.fromJSON({ taskId, contextId, status: { state, message } })));
  bus.finished();
}

const endless = new Map();
const executor = {
  async execute({ taskId, contextId, userMessage }, bus) {
    counts.messages++;
    bus.publish(AgentEvent.task(Task.fromJSON({ id: taskId, contextId, status: { state: "TASK_STATE_WORKING" } })));

    const text = userMessage.parts[0].content.value;
    if (text === "endless") return new Promise((resolve) => endless.set(taskId, { contextId, resolve }));
    if (text === "slow") await setTimeout((2 * lifetime + 0.5) * 1000);
    end(bus, taskId, contextId, "TASK_STATE_COMPLETED", `done: ${text}`);
  },
  async cancelTask(taskId, bus) {
    counts.canceled++;
    const { contextId, resolve } = endless.get(taskId);
    end(bus, taskId, contextId, "TASK_STATE_CANCELED", "canceled");
    resolve();
  },
};

async function authorize(request, response, next) {
  const value = request.headers.authorization?.replace("Bearer ", "");
  const token = await provider.ClientCredentials.find(value, { ignoreExpiration: true });
  let valid = token?.scope === "orders" && token.exp + 1 > Date.now() / 1000; // exp is rounded down

  if (request.body?.method === "SendMessage" && (faults.revoke || faults.nextStatus !== faults.status)) {
    await token?.destroy();
    valid = false;
    faults.revoke = false;
    faults.status = faults.nextStatus;
  }

  if (!valid) return response.status(401).json({});
  next();
}

const card = AgentCard.fromJSON({
  name: "Orders",
  description: "Takes orders.",
  version: "1.0.0",
  supportedInterfaces: [{ url: `${base.origin}/agents/orders/rpc`, protocolBinding: "JSONRPC", protocolVersion: "1.0" }],
});
const requestHandler = new DefaultRequestHandler(card, new InMemoryTaskStore(), executor);

express()
  .get("/ready", (_, response) => response.json(counts))
  .post("/next/revoke", (_, response) => {
    faults.revoke = true;
    response.json({});
  })
  .post("/tokens/:status", (request, response) => {
    faults.nextStatus = Number(request.params.status);
    faults.status = 200;
    response.json({});
  })
  .post("/token", (request, response) => {
    if (faults.status === 200) return serveProvider(request, response);
    response.status(faults.status).json(faults.status === 401 ? { error: "invalid_client" } : {});
  })
  .use("/agents", express.json(), authorize)
  .use("/agents/orders/card", agentCardHandler({ agentCardProvider: requestHandler }))
  .use("/agents/orders/rpc", jsonRpcHandler({ requestHandler, userBuilder: UserBuilder.noAuthentication }))
  .listen(base.port, base.hostname);
