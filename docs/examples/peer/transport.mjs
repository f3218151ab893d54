// HTTP over mutual TLS (§6 Certificates), with the bounds of §0 and the errors of §1.
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import https from 'node:https';
import { need, newId } from './encoding.mjs';
import { isNodeOf } from './identity.mjs';

const STATUS = { invalid_request: 400, unauthorized: 401, forbidden: 403, not_found: 404, conflict: 409,
  payload_too_large: 413, loop_detected: 508 };
const tlsOptions = (us, them) => ({ ...us?.tls, ca: them.ca.toString(), minVersion: 'TLSv1.3' });

export function hostAndPort(address) {
  const [, host, port] = address.match(/^\[?(.+?)\]?:(\d+)$/);
  return { host, port: Number(port) };
}

export async function* bounded(stream, limit = 64 << 20) {
  let size = 0;
  for await (const text of stream.setEncoding('utf8').iterator({ destroyOnReturn: false })) {
    size += Buffer.byteLength(text);
    need(size <= limit, 'The body is too large.', 'payload_too_large', { limit });
    yield text;
  }
}

async function readJSON(stream, limit) {
  let json = '';
  for await (const text of bounded(stream, limit)) json += text;
  return JSON.parse(json.trim() || '{}');
}

// Sends a GET, or a POST if there is a body. If `us` is null, it has no client certificate.
export async function open(us, them, path, body, token) {
  const request = https.request({
    ...hostAndPort(them.address), ...tlsOptions(us, them), path, method: body ? 'POST' : 'GET', agent: false,
    headers: { 'Content-Type': 'application/json', ...(token && { Authorization: `Bearer ${token}` }) },
    checkServerIdentity: (_, { raw }) => (isNodeOf(them, new X509Certificate(raw)) ? undefined : Error('Not a node.')),
    signal: AbortSignal.timeout(70_000),
  });
  const response = await new Promise((resolve, reject) => {
    request.on('response', resolve).on('error', reject).end(JSON.stringify(body));
  });
  if (response.statusCode < 300) return response;
  throw new Error(`${path}: ${response.statusCode} ${JSON.stringify((await readJSON(response)).error)}`);
}

export const call = async (...args) => readJSON(await open(...args));

// `routes` has handlers by method and path. A handler returns the body, or nothing if it responds by itself.
export async function serve(us, them, routes) {
  async function dispatch(request, response) {
    const { pathname, searchParams: query } = new URL(request.url, 'https://peer');
    if (pathname === '/v1/federation/health') return { status: 'ok', service: 'federation', version: 'example' };
    const { raw } = request.socket.getPeerCertificate();
    const certificate = request.socket.authorized && raw && new X509Certificate(raw);
    need(certificate && isNodeOf(them, certificate), 'Send a node certificate of the peering.', 'unauthorized');
    const runId = pathname.match(/\/runs\/([\w.-]+)/)?.[1];
    const handler = routes[`${request.method} ${pathname.replace(`/runs/${runId}`, '/runs/{run_id}')}`];
    need(handler, 'There is no such call.', 'not_found');
    return handler({ request, response, certificate, query, runId, body: await readJSON(request, 2 << 20) });
  }
  const options = { ...tlsOptions(us, them), requestCert: true, rejectUnauthorized: false };
  const server = https.createServer(options, async (request, response) => {
    const body = await dispatch(request, response).catch(({ code, message, details = {} }) => {
      if (!STATUS[code]) code = 'invalid_request'; // The body was no JSON, or had the wrong shape.
      if (code === 'payload_too_large') response.setHeader('Connection', 'close');
      response.statusCode = STATUS[code];
      return { error: { code, message, retryable: false, details } };
    });
    if (!body) return;
    response.setHeader('Content-Type', 'application/json');
    response.end(JSON.stringify({ ...body, correlation_id: newId('corr') }));
  });
  await once(server.listen(hostAndPort(us.address)), 'listening');
}
