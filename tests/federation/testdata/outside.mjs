// An agent, served by the official SDK for each binding. The first word of a message says what it does.
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import express from 'express';
import { AgentCard, Message, Task, TaskArtifactUpdateEvent, TaskStatusUpdateEvent } from '@a2a-js/sdk';
import { AgentEvent, DefaultRequestHandler, InMemoryTaskStore } from '@a2a-js/sdk/server';
import { UserBuilder, agentCardHandler, jsonRpcHandler, restHandler } from '@a2a-js/sdk/server/express';

const notes = new Map();
let messages = 0;
let version = '1.0.0';

const executor = {
  async execute({ taskId, contextId, userMessage }, bus) {
    messages++;
    const { parts, metadata } = Message.toJSON(userMessage);
    const [verb, word, long] = parts[0].text.split(' ');
    const say = (text) => ({ messageId: randomUUID(), contextId, role: 'ROLE_AGENT', parts: [{ text }] });
    const status = (state, text) => bus.publish(AgentEvent.statusUpdate(
      TaskStatusUpdateEvent.fromJSON({ taskId, contextId, status: { state: `TASK_STATE_${state}`, message: text && say(text) } })));
    const complete = (...result) => {
      bus.publish(AgentEvent.artifactUpdate(TaskArtifactUpdateEvent.fromJSON({ taskId, contextId, artifact: { artifactId: 'a', parts: result } })));
      status('COMPLETED');
    };
    if (verb === 'block') {
      await sleep(1000 * word);
      bus.publish(AgentEvent.message(Message.fromJSON(say('done'))));
      bus.finished();
      return;
    }
    bus.publish(AgentEvent.task(Task.fromJSON({ id: taskId, contextId, status: { state: 'TASK_STATE_SUBMITTED' } })));
    status('WORKING', 'Looking it up.');
    if (verb === 'note') {
      notes.set(contextId, [...(notes.get(contextId) ?? []), word]);
      complete({ text: `${notes.get(contextId).join(',')} in ${parts.length} part` });
    } else if (verb === 'echo') {
      complete({ text: JSON.stringify({ parts, metadata }) });
    } else if (verb === 'sign') {
      await sleep(1000 * word);
      const raw = Buffer.concat([Buffer.from(parts[1].raw, 'base64'), Buffer.from('signed')]).toString('base64');
      complete({ text: 'Signed.'.repeat(long ? 50000 : 1) }, { raw, filename: `../signed-${parts[1].filename}`, mediaType: parts[1].mediaType });
    } else if (verb === 'work') {
      await sleep(1000 * word);
      complete({ text: String(Date.now()) });
    } else if (verb === 'total') {
      complete({ data: { total: 12.5 } });
    } else if (verb === 'fail') {
      status('FAILED', 'No such currency');
    } else {
      throw new Error('the password is hunter2');
    }
    bus.finished();
  },
  async cancelTask() {},
};

const app = express();
app.use(express.json({ limit: '20mb', type: ['application/json', 'application/a2a+json'] }));
app.get('/messages', (_, res) => res.json({ messages }));
app.post('/release', (_, res) => res.json({ version: (version = '1.0.1') }));
for (const [name, protocolBinding, protocolVersion, handler] of [
  ['rpc', 'JSONRPC', '1.0', jsonRpcHandler],
  ['rest', 'HTTP+JSON', '1.0', restHandler],
  ['old', 'JSONRPC', '0.3', jsonRpcHandler],
]) {
  const card = () => AgentCard.fromJSON({
    name: 'Clerk',
    description: 'Signs documents.',
    version,
    supportedInterfaces: [{ url: `http://127.0.0.1:3003/${name}`, protocolBinding, protocolVersion }],
    defaultInputModes: ['text'],
    skills: [{ id: 'sign', name: 'sign', description: 'Signs a PDF.', inputModes: ['application/pdf'] }],
  });
  const requestHandler = new DefaultRequestHandler(card(), new InMemoryTaskStore(), executor);
  app.use(`/${name}/.well-known/agent-card.json`, agentCardHandler({ agentCardProvider: async () => card() }));
  app.use(`/${name}`, handler({ requestHandler, userBuilder: UserBuilder.noAuthentication, legacyCompat: { enabled: name === 'old' } }));
}
app.listen(3003, '127.0.0.1', () => console.log('listening'));
