// A run's journal, its charge and its line, which both sides derive alike. A run has origin, input and agent_id as in
// the forward, the executor's tenant_id, its events and, once it has completed, rawOutput.
import { randomBytes } from 'node:crypto';
import { hashHex, newId, signedText, signedTime } from './encoding.mjs';

export const PRICES = ['per_run', 'per_million_input', 'per_million_output', 'cap'];
export const sum = (items, name) => items.reduce((total, item) => total + BigInt(item[name]), 0n);
export const startOf = (run) => run.events.find((event) => event.type === 'agentos.run.started');
export const endOf = (run) => run.events.find((e) => /^agentos\.run\.(completed|failed|canceled)$/.test(e.type));

// §4 Event. Each side names its own tenant (§6 The executor's events).
export function appendEvent(run, tenant_id, type, payload) {
  const span_id = randomBytes(8).toString('hex');
  const trace = run.events[0]?.trace ?? { traceparent: `00-${randomBytes(16).toString('hex')}-${span_id}-00`, span_id };
  run.events.push({ event_id: newId('evt'), sequence: run.events.length + 1, time: new Date().toISOString(), type,
    tenant_id, agent_id: run.agent_id, run_id: run.origin.run_id, step_id: null, trace, payload });
}

// §6 Offers: terms in nano-dollars, with their defaults.
function pricesOf(terms) {
  const [fee, input, output, cap] = PRICES.map((name) => BigInt(Math.round((terms?.[`${name}_usd`] ?? 0) * 1e9)));
  return [fee, input, output, terms?.cap_usd == null ? fee + (input || output ? 1_000_000_000n : 0n) : cap];
}

export const isWithin = (terms, accepted) => pricesOf(terms).every((price, i) => price <= pricesOf(accepted)[i]);

function charge(run, usages) {
  const prices = pricesOf(startOf(run)?.payload.terms);
  const [fee, input, output, cap] = prices;
  if (!fee && !input && !output) return { amount: '0' };
  const due = endOf(run).payload.status === 'completed' || endOf(run).payload.fee_due;
  const tokens = (sum(usages, 'input_tokens') * input + sum(usages, 'output_tokens') * output + 999_999n) / 1_000_000n;
  const amount = tokens + (due ? fee : 0n);
  return {
    terms: Object.fromEntries(PRICES.map((name, i) => [name, String(prices[i])])),
    amount: String(amount > cap ? cap : amount),
    ...(run.origin.settlement && { fee: due ? 'due' : 'not_due', capped: amount > cap || undefined }),
  };
}

// §6 The values of a line. The input is no signed text: its <, > and & are not escaped.
export function lineOf(run) {
  const hash = (label, data) => hashHex(Buffer.from(run.origin.receipt_salt, 'base64'), label, '\0', data);
  const usages = run.events.filter((e) => e.type === 'agentos.model.completed').map((e) => e.payload.usage);
  const end = endOf(run);
  return signedText({
    run_id: run.origin.run_id, attempt: run.origin.attempt, origin_tenant: run.origin.tenant_id,
    executor_tenant: run.tenant_id, agent_id: run.agent_id, status: end.payload.status,
    started_at: signedTime((startOf(run) ?? end).time), completed_at: signedTime(end.time),
    input_tokens: Number(sum(usages, 'input_tokens')), output_tokens: Number(sum(usages, 'output_tokens')),
    ...charge(run, usages),
    input_sha256: hash('input', JSON.stringify({ type: 'text', text: run.input.text })),
    output_sha256: hash('output', run.rawOutput ?? ''),
    events_sha256: hash('events', run.events.map((e) => `${e.sequence} ${e.event_id} ${e.type} ${e.time}\n`).join('')),
  });
}
