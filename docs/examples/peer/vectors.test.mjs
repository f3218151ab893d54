// Run with `node --test`. The input of messages doesn't apply: this peer lacks the feature input_messages.
import { deepEqual, equal, ok, throws } from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import test from 'node:test';
import { disputeOf, follow } from './buyer.mjs';
import { isSignedBy, verifyToken } from './identity.mjs';
import { Ledger, countersignedText } from './ledger.mjs';
import { joinProof, parseInvitation } from './pairing.mjs';
import { lineOf } from './run.mjs';
import { offerDigest } from './seller.mjs';

const vectors = JSON.parse(readFileSync(new URL('../../api/federation/vectors.json', import.meta.url)));
const x509 = (der) => new X509Certificate(Buffer.from(der, 'base64'));
const [origin, executor] = [vectors.origin, vectors.executor].map((side) => ({ ...side, ca: x509(side.ca) }));
const { invitation, offer, token } = vectors;

test('invitation', () => equal(joinProof(parseInvitation(invitation.text), invitation.join), invitation.join.proof));
test('offer', () => equal(offerDigest(JSON.parse(offer.data)), offer.digest));

test('token', () => {
  const verify = (side, delay) =>
    verifyToken(executor, origin, token.text, x509(side.certificate), Date.parse(token.valid_at) / 1000 + delay);
  deepEqual(verify(origin, 0), JSON.parse(token.claims));
  throws(() => verify(origin, 121), /exp/);
  throws(() => verify(executor, 0), /signature/);
});

test('line', async () => {
  const { journal, inputs, receipt_salt } = vectors.run;
  const events = journal.map((text) => JSON.parse(text).event);
  const { run_id, agent_id, tenant_id, payload: { terms } } = events[2];
  const run = { agent_id, tenant_id, input: JSON.parse(inputs[0].sent), events: events.slice(0, 2),
    origin: { run_id, attempt: 1, tenant_id: events[0].tenant_id, terms, receipt_salt, settlement: true } };
  await follow(run, journal.map((text) => `data: ${text}\n\n`));
  equal(lineOf(run), vectors.ledger.pages[0].page.lines[0]);
  equal(disputeOf(lineOf(run).replace('"amount":"', '"amount":"1'), run), 'amount');
  equal(JSON.parse(lineOf({ ...run, input: JSON.parse(inputs[1].sent) })).input_sha256, inputs[1].sha256);
});

test('pages and statement', () => {
  const ledger = new Ledger(vectors.ledger.name.peering_id, origin, executor);
  for (const { page } of vectors.ledger.pages) {
    const time = JSON.parse(page.head).time;
    const verify = (changes) => ledger.verify({ ...page, ...changes }, [executor, origin], Date.parse(time));
    throws(() => verify({ lines: page.lines.map((line) => line.replace('agt_', 'agt_x')) }), /head/);
    throws(() => verify({ signature: page.countersignature }), /signature/);
    if (verify() === 'statement') equal(ledger.closeMonth('2026-11'), page.lines[0]);
    const text = countersignedText(page, page.countersignature.disputes);
    ok(isSignedBy(origin, [origin], page.countersignature, 'countersignature', text, time));
    ledger.pages.push(page);
  }
});
