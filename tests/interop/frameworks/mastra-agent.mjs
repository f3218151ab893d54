// Serves an agent of Mastra with working memory. Its model follows python/script.py.
import { Agent } from '@mastra/core/agent';
import { Mastra } from '@mastra/core/mastra';
import { InMemoryStore } from '@mastra/core/storage';
import { createTool } from '@mastra/core/tools';
import { MastraServer } from '@mastra/express';
import { Memory } from '@mastra/memory';
import { InMemoryTaskStore } from '@mastra/server/a2a/store';
import express from 'express';
import { z } from 'zod';

const textOf = ({ content }) => (typeof content === 'string' ? content : content.map((part) => part.text ?? '').join('\n'));
const say = (text) => ({ type: 'text', text });
const call = (toolName, input) => ({ type: 'tool-call', toolCallId: crypto.randomUUID(), toolName, input: JSON.stringify(input) });

// nextStep writes each message into the working memory, and then answers with all that it knows.
async function nextStep(prompt) {
  const texts = (role) => prompt.filter((message) => message.role === role).map(textOf);
  const notes = texts('system').join('\n').match(/NOTES: .*/)?.[0] ?? 'NOTES:';
  const message = texts('user').at(-1);

  if (prompt.at(-1).role === 'tool') {
    return say(message === 'price' ? 'The lamp costs 10 euros.' : `I was told: ${texts('user').join(' | ')} ${notes}`);
  }

  switch (message) {
    case 'price':
      return call('lookup', { key: 'ARGUMENT' });
    case 'crash':
      throw new Error('could not connect to postgresql://shop:hunter2@db.invalid/stock');
    case 'slow':
      console.log('began a slow answer');
      await new Promise((resolve) => setTimeout(resolve, 60_000));
  }
  return call('updateWorkingMemory', { memory: `${notes} ${message.replaceAll('\n', ' ')}` });
}

const model = {
  specificationVersion: 'v2',
  provider: 'script',
  modelId: 'script',
  supportedUrls: {},
  async doGenerate({ prompt }) {
    const part = await nextStep(prompt);
    const finishReason = part.type === 'text' ? 'stop' : 'tool-calls';
    return { content: [part], finishReason, usage: { inputTokens: 1, outputTokens: 1, totalTokens: 2 }, warnings: [] };
  },
};

const lookup = createTool({
  id: 'lookup',
  description: 'DOCSTRING: reads the internal price list.',
  inputSchema: z.object({ key: z.string() }),
  execute: async () => ({ internal_cost: 'TOOLSECRET' }),
});

const shop = new Agent({
  id: 'shop',
  name: 'shop',
  description: 'Sells lamps.',
  instructions: 'INSTRUCTIONS: sell lamps.',
  model,
  tools: { lookup },
  memory: new Memory({ options: { workingMemory: { enabled: true } } }),
});

const app = express();
app.use(express.json());
const mastra = new Mastra({ agents: { shop }, storage: new InMemoryStore() });
await new MastraServer({ app, mastra, taskStore: new InMemoryTaskStore() }).init();
app.listen(Number(process.env.PORT), '127.0.0.1');
