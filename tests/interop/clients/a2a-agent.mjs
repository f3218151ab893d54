// A travel agent, served by the official SDK. It asks where to go, and books once POST /finish was called.
// It has a signed card for each of JSON-RPC, REST and version 0.3, and writes the public key to card.pem.
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import express from 'express';
import { AgentCard, Message, Task, TaskArtifactUpdateEvent, TaskStatusUpdateEvent, generateAgentCardSignature } from '@a2a-js/sdk';
import { AgentEvent, DefaultRequestHandler, InMemoryTaskStore } from '@a2a-js/sdk/server';
import { UserBuilder, agentCardHandler, jsonRpcHandler, restHandler } from '@a2a-js/sdk/server/express';

const base = `http://127.0.0.1:${process.env.PORT}`;
const seen = { messages: [], keyRequests: 0 };
let finish;
const finished = new Promise((resolve) => { finish = resolve; });
const contexts = new Map();

const status = (taskId, state, text) => AgentEvent.statusUpdate(TaskStatusUpdateEvent.fromJSON({
  taskId,
  contextId: contexts.get(taskId),
  status: { state, message: text && { messageId: randomUUID(), role: 'ROLE_AGENT', parts: [{ text }] } },
}));

const executor = {
  async execute({ taskId, contextId, userMessage, task }, bus) {
    const { text } = Message.toJSON(userMessage).parts[0];
    seen.messages.push(text);
    contexts.set(taskId, contextId);
    bus.publish(AgentEvent.task(task ?? Task.fromJSON({ id: taskId, contextId, status: { state: 'TASK_STATE_SUBMITTED' } })));
    if (!task) {
      bus.publish(status(taskId, 'TASK_STATE_INPUT_REQUIRED', 'Where to?'));
      return;
    }
    bus.publish(status(taskId, 'TASK_STATE_WORKING'));
    await finished;
    const artifact = { artifactId: 'ticket', parts: [{ text: `Booked: ${text}` }] };
    bus.publish(AgentEvent.artifactUpdate(TaskArtifactUpdateEvent.fromJSON({ taskId, contextId, artifact })));
    bus.publish(status(taskId, 'TASK_STATE_COMPLETED'));
    bus.finished();
  },
  async cancelTask(taskId, bus) {
    bus.publish(status(taskId, 'TASK_STATE_CANCELED'));
    bus.finished();
  },
};

const keys = generateKeyPairSync('ec', { namedCurve: 'P-256' });
writeFileSync('card.pem', keys.publicKey.export({ type: 'spki', format: 'pem' }));
const sign = generateAgentCardSignature(keys.privateKey, { alg: 'ES256', typ: 'JOSE', kid: 'one', jku: `${base}/keys` });

const app = express();
app.get('/seen', (_, res) => res.json(seen));
app.get('/keys', (_, res) => res.json({ keys: [], requests: ++seen.keyRequests }));
app.post('/finish', (_, res) => res.json(finish() ?? {}));
app.use((req, res, next) => (req.headers.authorization === 'Bearer travel-secret' ? next() : res.sendStatus(401)));
for (const [name, protocolBinding, protocolVersion, handler] of [
  ['rpc', 'JSONRPC', '1.0', jsonRpcHandler],
  ['rest', 'HTTP+JSON', '1.0', restHandler],
  ['old', 'JSONRPC', '0.3', jsonRpcHandler],
]) {
  const card = AgentCard.fromJSON({
    name: 'Travel',
    description: 'Plans trips & <holidays> – für alle.',
    version: '1',
    supportedInterfaces: [{ url: `${base}/${name}`, protocolBinding, protocolVersion }],
    capabilities: { streaming: false, extensions: [{ uri: 'urn:example:miles', required: false }] },
    securitySchemes: { bearer: { httpAuthSecurityScheme: { scheme: 'bearer' } } },
    securityRequirements: [{ schemes: { bearer: { list: [] } } }],
    skills: [{ id: 'book', name: 'book', description: 'Books trips.' }],
  });
  const requestHandler = new DefaultRequestHandler(card, new InMemoryTaskStore(), executor);
  app.use(`/${name}/.well-known/agent-card.json`, agentCardHandler({ agentCardProvider: () => sign(card) }));
  app.use(`/${name}`, handler({ requestHandler, userBuilder: UserBuilder.noAuthentication, legacyCompat: { enabled: name === 'old' } }));
}
app.listen(Number(process.env.PORT), '127.0.0.1');
