// A federation peer for one peering, with its state in memory. See ../../how-to/implement-a-peer.md.
import { readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { parseArgs } from 'node:util';
import { createBuyer } from './buyer.mjs';
import { hashHex, need } from './encoding.mjs';
import { createIdentity } from './identity.mjs';
import { findInviter, join, parseInvitation } from './pairing.mjs';
import { createSeller } from './seller.mjs';
import { call, serve } from './transport.mjs';

const FEATURES = ['tenant_isolation', 'runs_forward', 'events_stream', 'origin_run_ids', 'offers', 'receipts',
  'settlement', 'unknown_events', 'check', 'run_limits', 'run_deletion']; // §6 Features

const options = Object.fromEntries(['invitation', 'listen', 'tenant', 'key'].map((name) => [name, { type: 'string' }]));
const { invitation: file, listen, tenant, key = 'p256' } = parseArgs({ options }).values;
need(file && listen && tenant && ['p256', 'ed25519'].includes(key),
  'Usage: node peer.mjs --invitation FILE --listen HOST:PORT --tenant THEIR_TENANT [--key p256|ed25519]');
const invitation = parseInvitation(readFileSync(file, 'utf8'));
const us = { ...createIdentity('initech', key), tenant_id: 'tnt_initech', address: listen };
const them = await findInviter(invitation);
const seller = createSeller(us, them, tenant);
const buyer = createBuyer(us, them);
const thisMonth = () => new Date().toISOString().slice(0, 7);

// §6 Peer info, §6 Capabilities. Neither changes while the process lives.
const { organization, trust_domain, cluster_id, stack_id } = us;
const peer = {
  organization, trust_domain, cluster_id, stack_id, store_epoch: '1', environment: 'demo', region: 'local',
  api_versions: ['v1'], build: { version: 'example', git_sha: '', timestamp: '' },
  endpoints: { stack_a_base_url: '', stack_b_base_url: '', federation_base_url: `https://${listen}` },
};
const capabilities = {
  supports: Object.fromEntries(FEATURES.map((name) => [name, true])), contract: { min: '1.2', max: '1.2' },
  limits: {}, models: { tiers: [], backends: [], max_context_tokens: 0 }, digest: '1',
  agents: [{ agent_id: seller.offer.agent_id, version: '1.0.0' }], grants: [seller.grant], offers: [seller.offer],
};

// Listen before the join, because the inviter starts to poll at once.
await serve(us, them, {
  ...seller.routes,
  'GET /v1/peer/info': () => ({ peer }),
  'GET /v1/peer/capabilities': () => ({ capabilities }),
  'POST /v1/federation/peerings:probe': async () => {
    const reached = await call(us, them, '/v1/peer/info').then(() => true, () => false);
    return { paths: [{ stack_id, address: them.address, reached }] };
  },
  'POST /v1/federation/ledger:sync': async ({ body }) => {
    if (!body.close || !buyer.ledger.hasName(body.ledger)) return seller.sync(body);
    await buyer.close(thisMonth());
    return { head: 0, countersigned: 0, pages: [], signers: [] };
  },
});
await join(us, them, invitation);
them.supports = (await call(us, them, '/v1/peer/capabilities')).capabilities.supports;
console.log(`paired with ${them.organization}; our fingerprint is ${hashHex(us.ca.raw)}`);

async function execute(command) {
  if (command === 'close') {
    const month = thisMonth();
    const states = `sales ${await seller.close(month)}, purchases ${await buyer.close(month)}`;
    need(!/unsettled|disputed/.test(states), states);
    return `closed ${month}: ${states}`;
  }
  const [, agent, text] = command.match(/^buy +(\S+) +(.+)$/s) ?? [];
  need(agent, 'The commands are "buy AGENT TEXT" and "close".');
  const { run_id, state, amount, status, output, error } = await buyer.buy(agent, text);
  const line = `${run_id} ${state} ${(amount / 1e9).toFixed(9)} USD`;
  need(status === 'completed', `${line}, ${status}: ${error?.message ?? 'no output'}`);
  return `bought ${line} ${JSON.stringify(output.text)}`;
}

for await (const line of createInterface({ input: process.stdin })) {
  console.log(await execute(line.trim()).catch((error) => `error ${error.message.replace(/\s+/g, ' ')}`));
}
process.exit();
