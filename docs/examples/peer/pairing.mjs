// Accepts an invitation (§6 Invitations, §6 The join of a peering).
import { X509Certificate, createHmac } from 'node:crypto';
import { once } from 'node:events';
import tls from 'node:tls';
import { hashHex, need, needFields, newSalt, signedText } from './encoding.mjs';
import { call, hostAndPort } from './transport.mjs';

export const parseInvitation = (text) => JSON.parse(Buffer.from(text.trim().replace(/^aiv_/, ''), 'base64url'));

function mac(key, ...texts) {
  const hmac = createHmac('sha256', key);
  for (const text of texts) {
    const length = Buffer.alloc(8);
    length.writeBigUInt64BE(BigInt(Buffer.byteLength(text)));
    hmac.update(length).update(text);
  }
  return hmac.digest();
}

export function joinProof({ v, p, o, d, c, a, f, e, u, s }, body) {
  const key = mac(Buffer.from(s, 'base64url'), 'agentos invitation key 1', signedText({ v, p, o, d, c, a, f, e, u }));
  return mac(key, 'agentos invitation proof 1', p, f, c, body.organization, body.trust_domain, body.cluster_id,
    body.fingerprint, body.nonce, ...body.addresses).toString('hex');
}

// Fetches the CA that the invitation pins. Nothing is sent here; all later connections are verified against that CA.
export async function findInviter({ v, p, o, d, c, a: [address], f, e }) {
  needFields('the invitation', { form: v === 1, expiry: e * 1000 > Date.now() });
  const socket = tls.connect({ ...hostAndPort(address), rejectUnauthorized: false });
  await once(socket, 'secureConnect', { signal: AbortSignal.timeout(10_000) });
  const ca = socket.getPeerCertificate(true).issuerCertificate?.raw;
  socket.on('error', () => {}).end();
  need(ca && hashHex(ca) === f, "The inviter's CA doesn't have the invitation's fingerprint.");
  return { peering_id: p, organization: o, trust_domain: d, cluster_id: c, address, ca: new X509Certificate(ca) };
}

export async function join(us, them, invitation) {
  const body = {
    peering_id: invitation.p, organization: us.organization, trust_domain: us.trust_domain, cluster_id: us.cluster_id,
    fingerprint: hashHex(us.ca.raw), bundle: us.ca.toString(), addresses: [us.address], nonce: newSalt(),
  };
  body.proof = joinProof(invitation, body);
  const { peering } = await call(null, them, '/v1/federation/peerings:join', body);
  needFields('the peering', { state: peering.state === 'active', cluster_id: peering.cluster_id === them.cluster_id });
}
