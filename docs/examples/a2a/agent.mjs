// Serves an agent over A2A. Replace `reply` with a call of your own agent.
import { randomUUID } from 'node:crypto';
import express from 'express';
import { AgentCard, Message } from '@a2a-js/sdk';
import { AgentEvent, DefaultRequestHandler, InMemoryTaskStore } from '@a2a-js/sdk/server';
import { UserBuilder, agentCardHandler, jsonRpcHandler } from '@a2a-js/sdk/server/express';

const carts = new Map(); // by context: each conversation of each buyer has its own

function reply(text, contextId, caller) {
  const cart = [...(carts.get(contextId) ?? []), text];
  carts.set(contextId, cart);
  return `Order for ${caller?.organization ?? 'someone'}: ${cart.join(', ')}`;
}

const executor = {
  async execute({ contextId, userMessage }, bus) {
    const { parts, metadata } = Message.toJSON(userMessage);
    const text = reply(parts[0].text, contextId, metadata?.['agentos/caller']);
    bus.publish(AgentEvent.message(Message.fromJSON({ messageId: randomUUID(), contextId, role: 'ROLE_AGENT', parts: [{ text }] })));
    bus.finished();
  },
  async cancelTask() {},
};

const card = AgentCard.fromJSON({
  name: 'Orders',
  description: 'Takes orders, one item per message.',
  version: '1.0.0',
  supportedInterfaces: [{ url: 'http://127.0.0.1:3003/', protocolBinding: 'JSONRPC', protocolVersion: '1.0' }],
  defaultInputModes: ['text/plain'],
});
const requestHandler = new DefaultRequestHandler(card, new InMemoryTaskStore(), executor);
express()
  .use('/.well-known/agent-card.json', agentCardHandler({ agentCardProvider: requestHandler }))
  .use(jsonRpcHandler({ requestHandler, userBuilder: UserBuilder.noAuthentication }))
  .listen(3003, '127.0.0.1', () => console.log('listening'));
