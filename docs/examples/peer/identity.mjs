// Certificates, and what their keys sign. `us` and `them` each have organization, trust_domain, cluster_id and ca.
import { execFileSync } from 'node:child_process';
import { X509Certificate, createPrivateKey, sign, verify } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { devNull, tmpdir } from 'node:os';
import { hashHex, isId, need, needFields, newId, sha256 } from './encoding.mjs';

// §6 Certificates. keyType is that of the node: p256 or ed25519.
export function createIdentity(organization, keyType) {
  const trust_domain = `${organization}.example`;
  const stack_id = `stk_${organization}`;
  const cwd = mkdtempSync(`${tmpdir()}/peer-`);
  function issue(name, type, path, options) {
    const algorithm = type === 'p256' ? 'ec -pkeyopt ec_paramgen_curve:P-256' : type;
    const args = `req -x509 -config ${devNull} -newkey ${algorithm} -nodes -keyout ${name}.key -out ${name}.crt
      -days 30 -subj /CN=${name} -addext subjectAltName=URI:spiffe://${trust_domain}${path} ${options}`;
    execFileSync('openssl', args.split(/\s+/), { cwd, stdio: 'pipe' });
    return new X509Certificate(readFileSync(`${cwd}/${name}.crt`));
  }
  try {
    const ca = issue('ca', 'p256', '', '-addext basicConstraints=critical,CA:TRUE');
    const certificate = issue('node', keyType, `/node/${stack_id}`, '-CA ca.crt -CAkey ca.key');
    const tls = { key: readFileSync(`${cwd}/node.key`), cert: `${certificate}${ca}` };
    const key = createPrivateKey(tls.key);
    const signers = [{ certificate: certificate.raw.toString('base64'), ca: ca.raw.toString('base64') }];
    return { organization, trust_domain, cluster_id: newId('clu'), stack_id, ca, certificate, key, tls, signers };
  } finally {
    rmSync(cwd, { recursive: true });
  }
}

const uris = (certificate) => certificate.subjectAltName?.match(/(?<=^URI:|, URI:)[^,]+/g) ?? [];
const thumbprint = (certificate) => sha256(certificate.raw).toString('base64url');
const algorithmOf = (key) => (key.asymmetricKeyType === 'ed25519' ? 'EdDSA' : 'ES256');
const digestOf = (key) => (key.asymmetricKeyType === 'ed25519' ? null : 'sha256');

export function isNodeOf(them, certificate) {
  const names = uris(certificate);
  return !certificate.ca && certificate.verify(them.ca.publicKey) &&
    names.length === 1 && names[0].startsWith(`spiffe://${them.trust_domain}/node/`);
}

// §6 The forward token. A JWS has its ECDSA signature as r and s, while a page has it in ASN.1.
const dsaEncoding = 'ieee-p1363';

export function createToken(us, them, grant) {
  const iat = Math.floor(Date.now() / 1000);
  const claims = {
    iss: us.trust_domain, sub: 'svc_peer', aud: them.cluster_id, iat, exp: iat + 60, jti: newId('req'), hops: 0,
    tenant_id: grant.local_tenant_id, caller_tenant_id: grant.tenant_id, scope: grant.scopes.join(' '),
    cnf: { 'x5t#S256': thumbprint(us.certificate) }, act: { sub: uris(us.certificate)[0], cluster_id: us.cluster_id },
  };
  const encode = (part) => Buffer.from(JSON.stringify(part)).toString('base64url');
  const text = `${encode({ alg: algorithmOf(us.key) })}.${encode(claims)}`;
  return `${text}.${sign(digestOf(us.key), Buffer.from(text), { key: us.key, dsaEncoding }).toString('base64url')}`;
}

// Returns the claims. `certificate` is the verified client certificate of this connection.
export function verifyToken(us, them, token, certificate, now = Date.now() / 1000) {
  const key = certificate.publicKey;
  const parts = token.split('.').map((part) => Buffer.from(part, 'base64url'));
  const text = Buffer.from(token.slice(0, token.lastIndexOf('.')));
  need(token.length <= 8192 && parts.length === 3 && verify(digestOf(key), text, { key, dsaEncoding }, parts[2]),
    'The token is missing, or its signature is wrong.', 'unauthorized');
  const [header, claims] = [JSON.parse(parts[0]), JSON.parse(parts[1])];
  const allowed = { alg: algorithmOf(key), typ: 'JWT', kid: thumbprint(certificate) };
  const issued = claims.iat ?? claims.exp - 60;
  needFields('the token', {
    header: header.alg && Object.keys(header).every((name) => header[name] === allowed[name]),
    iss: claims.iss === them.trust_domain, aud: [claims.aud].flat().includes(us.cluster_id),
    sub: typeof claims.sub === 'string', jti: isId(claims.jti), hops: Number.isInteger(claims.hops),
    exp: claims.exp > now - 60 && claims.exp <= issued + 60, iat: issued <= now + 60,
    cnf: claims.cnf?.['x5t#S256'] === allowed.kid,
    act: claims.act?.sub === uris(certificate)[0] && claims.act.cluster_id === them.cluster_id,
  }, 'unauthorized');
  return claims;
}

// §6 Receipts. `kind` is head or countersignature.
function dsse(kind, text) {
  const type = `application/vnd.agentos.ledger-${kind}.v1+json`;
  return Buffer.from(`DSSEv1 ${type.length} ${type} ${Buffer.byteLength(text)} ${text}`);
}

export function signText(us, kind, text) {
  const value = sign(digestOf(us.key), dsse(kind, text), us.key).toString('base64');
  return { signer: hashHex(us.certificate.raw, us.ca.raw), value };
}

// Only the pinned CA counts, whichever CA the signers name.
export function isSignedBy(them, signers, signature, kind, text, time) {
  const node = signers.map((signer) => new X509Certificate(Buffer.from(signer.certificate, 'base64')))
    .find((certificate) => hashHex(certificate.raw, them.ca.raw) === signature.signer);
  return node && isNodeOf(them, node) && Date.parse(time) <= Date.parse(node.validTo) &&
    verify(digestOf(node.publicKey), dsse(kind, text), node.publicKey, Buffer.from(signature.value, 'base64'));
}
