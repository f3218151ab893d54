// Stands in for a language model in the tutorial on alerts. It serves OpenAI's chat API, and follows
// a fixed script: get a diagnosis, try to silence the alert, and report both results.
import { randomUUID } from 'node:crypto';
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';

const twoHours = 2 * 60 * 60 * 1000;

function call(tools, suffix, input) {
  const { name } = tools.find((tool) => tool.function.name.endsWith(suffix)).function;
  const request = { name, arguments: JSON.stringify(input) };
  return { tool_calls: [{ index: 0, id: randomUUID(), type: 'function', function: request }] };
}

function reply({ messages, tools }) {
  // The partner's agent has no tools.
  if (!tools?.length) return { content: 'The nightly backup is the likely cause.' };

  const last = messages.findLastIndex((message) => message.role === 'user');
  const input = messages[last].content;
  const [alert] = JSON.parse(input.slice(input.indexOf('{'))).alerts;
  const name = alert.labels.alertname;
  const summary = `${name} on ${alert.labels.instance}`;
  if (alert.status === 'resolved') return { content: `${summary} is resolved.` };

  const [diagnosis, silence] = messages.slice(last).filter((message) => message.role === 'tool');
  if (!diagnosis) return call(tools, 'diagnose', { text: summary });
  if (!silence) {
    return call(tools, 'silence', {
      body: {
        matchers: [{ name: 'alertname', value: name, isRegex: false }],
        startsAt: new Date(),
        endsAt: new Date(Date.now() + twoHours),
        createdBy: 'agt_oncall',
        comment: summary,
      },
    });
  }

  return { content: `${summary} is firing.\nDiagnosis: ${diagnosis.content}\nSilence: ${silence.content}` };
}

async function serve(request, response) {
  response.setHeader('Content-Type', 'application/json');
  if (request.method === 'GET') return response.end(JSON.stringify({ data: [{ id: 'scripted' }] }));

  const chat = await json(request);
  const message = { role: 'assistant', ...reply(chat) };
  const choice = { index: 0, finish_reason: message.tool_calls ? 'tool_calls' : 'stop' };
  if (!chat.stream) return response.end(JSON.stringify({ choices: [{ ...choice, message }] }));

  response.setHeader('Content-Type', 'text/event-stream');
  response.end(`data: ${JSON.stringify({ choices: [{ ...choice, delta: message }] })}\n\ndata: [DONE]\n\n`);
}

createServer((request, response) =>
  serve(request, response).catch((error) => {
    const message = `The input must end with a notification from Alertmanager: ${error.message}`;
    response.writeHead(400).end(JSON.stringify({ error: { message } }));
  }),
).listen(3004, '127.0.0.1');
