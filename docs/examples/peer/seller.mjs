// The executor's side: offers agt_shout, takes runs, and writes their ledger.
import { hashHex, isId, need, needFields, signedText } from './encoding.mjs';
import { isSignedBy, verifyToken } from './identity.mjs';
import { Ledger, countersignedText } from './ledger.mjs';
import { appendEvent, endOf, isWithin, lineOf, startOf } from './run.mjs';
import { call } from './transport.mjs';

const AGENT = 'agt_shout';
const CHECK_AGENT = 'agt_agentos_check';
const TERMS = { per_run_usd: 0.01, cap_usd: 0.01 };
const DETAILS = { kind: 'agent', name: 'Shout', description: 'Repeats a text in capital letters.' };
export const offerDigest = (details) => hashHex(signedText(details)).slice(0, 32); // §6 The catalog

export function createSeller(us, them, buyerTenant) {
  const { tenant_id, stack_id } = us;
  const scopes = ['runs:create', 'runs:read', 'runs:cancel', 'tools:invoke'];
  const grant = { tenant_id: buyerTenant, local_tenant_id: tenant_id, scopes, agents: [AGENT], delete_on_request: true };
  const offer = {
    tenant_id: buyerTenant, agent_id: AGENT, terms: TERMS, journal: 'full', digest: offerDigest(DETAILS),
    delete_on_request: true };
  const ledger = new Ledger(them.peering_id, them, us);
  const runs = new Map();
  const canceled = new Set();
  const usedTokens = new Set();

  // §6 The forward token: what may be done is grant ∩ token.
  const withScope = (scope, handler) => (context) => {
    const { headers, method } = context.request;
    const claims = verifyToken(us, them, headers.authorization?.replace(/^Bearer /i, '') ?? '', context.certificate);
    need(method === 'GET' || !usedTokens.has(claims.jti), "The token's jti was used before.", 'unauthorized');
    if (method !== 'GET') usedTokens.add(claims.jti);
    needFields('the token', { caller_tenant_id: (claims.caller_tenant_id ?? buyerTenant) === buyerTenant,
      tenant_id: claims.tenant_id === tenant_id, scope: claims.scope?.split(' ').includes(scope) }, 'forbidden');
    for (let act = claims.act; act; act = act.act) need(act.cluster_id !== us.cluster_id, 'A loop.', 'loop_detected');
    return handler({ ...context, claims });
  };

  // §6 Forward. A repeat gets the same run, and starts nothing.
  function forward({ body, claims }) {
    const { origin, run_request: { agent_id, input, run_options, context } } = body.forward;
    const { run_id } = origin;
    const events = origin.journal.map((envelope) => envelope.event);
    needFields('the forward', { 'origin.tenant_id': origin.tenant_id === buyerTenant,
      'run_request.agent_id': [AGENT, CHECK_AGENT].includes(agent_id) }, 'forbidden');
    needFields('the forward', {
      'origin.run_id': isId(run_id), 'origin.attempt': Number.isInteger(origin.attempt) && origin.attempt > 0,
      'origin.cluster_id': origin.cluster_id === them.cluster_id, 'origin.remaining_ms': origin.remaining_ms > 0,
      'origin.receipt_salt': !origin.receipt_salt || Buffer.from(origin.receipt_salt, 'base64').length === 32,
      'origin.journal': events.length > 0 && events.every((event, i) => event.sequence === i + 1 &&
        event.run_id === run_id && event.type === (i ? 'agentos.run.forwarded' : 'agentos.run.created')),
      'run_request.input': (input.type ?? 'text') === 'text' && typeof input.text === 'string',
    });
    const run = { origin, tenant_id, agent_id, input, run_options, user_id: context?.user_id, events, readers: [] };
    if (!runs.has(run_id)) start(run, claims);
    const { events_url, status } = show({ runId: run_id }).run;
    return { tenant_id, forwarded: { tenant_id, run_id, events_url, status,
      remote_stack_id: stack_id, remote_run_id: run_id, remote_events_url: events_url } };
  }

  // Why a run can't be taken, if so (§6 The catalog, §4 Run limits).
  function refusal({ origin, agent_id, run_options }) {
    if (canceled.has(origin.run_id)) return 'canceled';
    if (agent_id === CHECK_AGENT) return;
    if (!origin.terms) return 'terms_not_accepted';
    if (!isWithin(TERMS, origin.terms)) return 'price_changed';
    if (!origin.receipt_salt) return 'receipt_required';
    if (ledger.stopped) return 'ledger_stopped';
    if ((run_options?.max_cost_usd ?? Infinity) < TERMS.per_run_usd) return 'run_limit';
  }

  function start(run, claims) {
    const reason = refusal(run);
    need(!reason, `The run is refused: ${reason}.`, 'conflict', { reason, refused_attempt: run.origin.attempt });
    runs.set(run.origin.run_id, run);
    const terms = run.agent_id === AGENT ? TERMS : undefined;
    appendEvent(run, tenant_id, 'agentos.run.started', { status: 'running', stack_id, attempt: 1, terms });
    const complete = (text) => finish(run, { status: 'completed', output: { type: 'text', text } });
    // §6 Checking a peering
    if (run.agent_id === CHECK_AGENT) return setTimeout(complete, run.input.text === 'wait' ? 5000 : 0, 'OK');
    // §6 The executor's events
    if (them.supports?.unknown_events && !claims.act.act) appendEvent(run, tenant_id, 'initech.inhaled', { litres: 3 });
    complete(run.input.text.toUpperCase());
  }

  function finish(run, payload) {
    if (endOf(run)) return;
    appendEvent(run, tenant_id, `agentos.run.${payload.status}`, payload);
    run.rawOutput = JSON.stringify(payload.output);
    if (run.agent_id === AGENT) ledger.write('lines', lineOf(run));
    for (const send of run.readers.splice(0)) send();
  }

  function find(runId) {
    need(runs.has(runId), 'There is no such run.', 'not_found');
    return runs.get(runId);
  }

  // §4 Run, shortened: an origin takes all else from the events.
  function show({ runId }) {
    const run = find(runId);
    return { tenant_id, run: { tenant_id, run_id: runId, agent_id: run.agent_id, run_options: run.run_options,
      status: (endOf(run) ?? startOf(run)).payload.status, events_url: `/v1/federation/runs/${runId}/events` } };
  }

  function cancel({ runId, claims }) {
    canceled.add(runId);
    if (runs.has(runId)) finish(find(runId), { status: 'canceled', by: `${claims.sub}@${claims.iss}` });
    return runs.has(runId) ? show({ runId }) : { tenant_id, cancel: { heard: true } };
  }

  // §4 Stream
  function stream({ runId, query, request, response }) {
    const run = find(runId);
    let after = Math.max(query.get('after_sequence') ?? 0, request.headers['last-event-id'] ?? 0);
    needFields('the query', { after_sequence: Number.isInteger(after) && after >= 0 });
    const lastId = query.get('after_event_id');
    needFields('the query', { after_event_id: !lastId || lastId === run.events[after - 1]?.event_id }, 'conflict');
    if (after >= endOf(run)?.sequence) return void response.writeHead(204).end();
    response.writeHead(200, { 'Content-Type': 'text/event-stream' }).write('retry: 1000\n\n');
    const heartbeat = setInterval(() => response.writableEnded || response.write(':\n\n'), 3000);
    response.on('close', () => clearInterval(heartbeat));
    function send() {
      for (const event of run.events.slice(after)) {
        response.write(`id: ${++after}\nevent: agentos.event\ndata: ${JSON.stringify({ event })}\n\n`);
      }
      if (endOf(run)) response.end();
      else run.readers.push(send);
    }
    send();
  }

  // §6 Deletion requests. This seller promises to delete. A ledger's lines have no content, and stay.
  function deleteRuns({ body }) {
    const until = Date.parse(body.created_until);
    needFields('the request', { created_until: until > 0 });

    const ours = body.tenant_id === tenant_id && body.caller_tenant_id === buyerTenant;
    for (const [runId, run] of ours ? runs : []) {
      const ofUser = body.user_id && run.user_id === body.user_id && Date.parse(run.events[0].time) <= until;
      if (!ofUser && !body.run_ids?.includes(runId)) continue;

      finish(run, { status: 'canceled', by: `deletion@${them.trust_domain}` });
      runs.delete(runId);
      canceled.add(runId); // A late repeat of the forward must start nothing.
    }
    return { deletion: { status: 'deleted' } };
  }

  // §6 Syncing a ledger
  function sync({ ledger: name, after = 0, head_hash, countersignatures, signers, statement, stopped }) {
    need(ledger.hasName(name), 'There is no such ledger.', 'not_found');
    if (stopped) ledger.stopped = true;
    for (const { number, countersignature } of countersignatures ?? []) {
      if (number <= ledger.countersigned) continue;
      const page = number === ledger.countersigned + 1 && ledger.pages[number - 1];
      needFields(`page ${number}`, { countersignature: page && isSignedBy(them, signers, countersignature,
        'countersignature', countersignedText(page, countersignature.disputes), JSON.parse(page.head).time) });
      page.countersignature = countersignature;
    }
    const { pages, countersigned } = ledger;
    if (statement?.month > ledger.closed.month && countersigned === pages.length && !ledger.stopped) {
      const missing = statement.missing ?? [];
      needFields('the statement', { missing: missing.every((row) => row.state === 'missing') });
      const due = new Date(`${statement.month}-01T00:00:00Z`);
      if (!statement.closing) due.setUTCMonth(due.getUTCMonth() + 1, 2);
      if (due <= Date.now()) ledger.write('statement', ledger.closeMonth(statement.month, missing));
    }
    const from = ledger.headHash(after) === head_hash ? after : Math.max(Math.min(after, pages.length) - 1, 0);
    return { head: pages.length, countersigned, signers: us.signers, stopped: ledger.stopped,
      pages: pages.slice(from, from + 16).map(({ countersignature, ...page }) => page) };
  }

  // Only the origin can ask for a statement. `close` makes it do so before it responds. An empty ledger is 404.
  async function close(month) {
    if (ledger.pages.length) await call(us, them, '/v1/federation/ledger:sync', { ledger: ledger.name, close: true });
    return ledger.statementState(month);
  }

  function offers({ query }) {
    const matches = query.get('tenant_id') === buyerTenant && (query.get('agent_id') ?? AGENT) === AGENT;
    return { offers: matches ? [{ ...offer, details: DETAILS }] : [], next_cursor: null };
  }

  const routes = {
    'GET /v1/peer/offers': offers,
    'POST /v1/federation/runs:forward': withScope('runs:create', forward),
    'GET /v1/federation/runs/{run_id}': withScope('runs:read', show),
    'GET /v1/federation/runs/{run_id}/events': withScope('runs:read', stream),
    'POST /v1/federation/runs/{run_id}:cancel': withScope('runs:cancel', cancel),
    'POST /v1/federation/runs:delete': deleteRuns,
  };
  return { grant, offer, routes, sync, close };
}
