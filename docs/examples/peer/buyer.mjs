// The origin's side: forwards runs, follows their events, and countersigns their ledger.
import { setTimeout as sleep } from 'node:timers/promises';
import { need, needFields, newId, newSalt, rawMember, signedText } from './encoding.mjs';
import { createToken, signText } from './identity.mjs';
import { Ledger, countersignedText, stateOf } from './ledger.mjs';
import { appendEvent, endOf, isWithin, lineOf, startOf } from './run.mjs';
import { bounded, call, open } from './transport.mjs';

// §4 Stream, §6 The executor's events. An event of an unknown type is stored like any other.
export async function follow(run, chunks) {
  let rest = '';
  for await (const chunk of chunks) {
    const lines = (rest + chunk).split('\n');
    rest = lines.pop();
    for (const data of lines.filter((line) => line.startsWith('data:')).map((line) => line.slice(5))) {
      const { event } = JSON.parse(data);
      if (!event?.sequence || event.event_id === run.events[event.sequence - 1]?.event_id) continue;
      needFields('an event', { sequence: event.sequence === run.events.length + 1 && !endOf(run),
        run_id: event.run_id === run.origin.run_id, tenant_id: event.tenant_id === run.tenant_id });
      run.events.push(event);
      if (event.type !== 'agentos.run.completed') continue;
      run.rawOutput = ['event', 'payload', 'output'].reduce(rawMember, data);
    }
  }
  need(endOf(run), 'The stream was cut.');
}

// §6 Receipts: the reason to dispute a line, if there is one.
export function disputeOf(text, run) {
  if (!run) return 'unknown';
  if (run.state) return 'repeated';
  if (!endOf(run)) return 'void';
  if (!isWithin(startOf(run)?.payload.terms, run.origin.terms)) return 'terms';
  if (text === lineOf(run)) return;
  const [ours, theirs] = [JSON.parse(lineOf(run)), JSON.parse(text)];
  const differs = (name) => signedText([ours[name]]) !== signedText([theirs[name]]);
  return Object.keys({ ...ours, ...theirs }).find(differs) ?? 'malformed';
}

export function createBuyer(us, them) {
  const ledger = new Ledger(them.peering_id, us, them);
  const runs = new Map();
  let signers = us.signers; // A request needs the certificates of both signatures, also the seller's own.
  let acknowledged = 0; // The last page whose countersignature the seller has.

  // §6 Forward. The command accepts the present terms of the offer.
  async function buy(agent_id, text) {
    const { tenant_id, cluster_id, stack_id } = us;
    const { capabilities } = await call(us, them, '/v1/peer/capabilities');
    const grant = capabilities.grants?.find((each) => each.tenant_id === tenant_id);
    const offer = capabilities.offers?.find((each) => each.tenant_id === tenant_id && each.agent_id === agent_id);
    need(grant && offer, `${them.organization} doesn't offer ${agent_id} to ${tenant_id}.`);
    need(capabilities.supports.settlement, 'The seller lacks the feature settlement.');
    const run_id = newId('run');
    const origin = { cluster_id, stack_id, tenant_id, run_id, attempt: 1, remaining_ms: 60_000,
      correlation_id: newId('corr'), terms: offer.terms, receipt_salt: newSalt(), settlement: true };
    const run = { origin, tenant_id: grant.local_tenant_id, agent_id, input: { type: 'text', text }, events: [] };
    appendEvent(run, tenant_id, 'agentos.run.created', { status: 'queued' });
    runs.set(run_id, run);
    const forward = { target_selector: { organization: them.organization }, run_request: { agent_id, input: run.input },
      origin: { ...origin, journal: [{ event: run.events[0] }] } };
    await call(us, them, '/v1/federation/runs:forward', { forward }, createToken(us, them, grant));
    const path = `/v1/federation/runs/${run_id}/events?after_sequence=1`;
    await follow(run, bounded(await open(us, them, path, undefined, createToken(us, them, grant))));
    await syncUntil(() => run.state);
    return { ...endOf(run).payload, run_id, state: run.state, amount: JSON.parse(lineOf(run)).amount };
  }

  function judgeLine(text) {
    const run = runs.get(JSON.parse(text).run_id);
    const reason = disputeOf(text, run);
    if (run) run.state ??= stateOf(reason);
    return reason;
  }

  function countersign(page, month) {
    const kind = ledger.verify(page, signers);
    need(kind === 'lines' || month > ledger.closed.month, "The seller has sent a statement that we didn't ask for.");
    const judge = kind === 'lines' ? judgeLine : (text) => text !== ledger.closeMonth(month) && 'statement';
    const disputes = page.lines.map((text, position) => ({ position, reason: judge(text) })).filter((d) => d.reason);
    const signature = signText(us, 'countersignature', countersignedText(page, disputes));
    ledger.pages.push({ ...page, countersignature: { ...signature, disputes } });
  }

  // §6 Syncing a ledger. A page's countersignature travels in the next request.
  async function syncUntil(done, month) {
    for (let tries = 0; !done() || acknowledged < ledger.pages.length; tries++) {
      need(tries < 30, "The seller hasn't sent the page.");
      const countersignatures = ledger.pages.slice(acknowledged, acknowledged + 16)
        .map(({ signature, countersignature }, i) => ({ number: acknowledged + i + 1, signature, countersignature }));
      const answer = await call(us, them, '/v1/federation/ledger:sync', {
        ledger: ledger.name, after: ledger.pages.length, head_hash: ledger.headHash(), countersignatures,
        signers, statement: month > ledger.closed.month ? { month, closing: true } : undefined,
      });
      acknowledged = answer.countersigned;
      if (answer.pages.length) signers = [...us.signers, ...answer.signers];
      for (const page of answer.pages) countersign(page, month);
      if (!answer.pages.length && !done()) await sleep(1000);
    }
  }

  async function close(month) {
    if (ledger.pages.length) await syncUntil(() => ledger.closed.month === month, month);
    return ledger.statementState(month);
  }

  return { ledger, buy, close };
}
