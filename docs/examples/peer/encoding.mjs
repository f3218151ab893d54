// Ids, hashes and the spelling of JSON. In all modules, § cites a section of the Schemas Appendix.
import { createHash, randomBytes } from 'node:crypto';

export const sha256 = (...parts) => parts.reduce((hash, part) => hash.update(part), createHash('sha256')).digest();
export const hashHex = (...parts) => sha256(...parts).toString('hex');
export const newSalt = () => randomBytes(32).toString('base64');
export const isId = (value) => typeof value === 'string' && /^[\w.-]{1,128}$/.test(value);

// §0 Names and ids: a prefix and a ULID.
export function newId(prefix) {
  const time = [...Date.now().toString(32).padStart(10, '0')].map((digit) => parseInt(digit, 32));
  return `${prefix}_${[...time, ...randomBytes(16)].map((n) => '0123456789ABCDEFGHJKMNPQRSTVWXYZ'[n % 32]).join('')}`;
}

// §6 Receipts. The order of members matters. Those that are undefined are left out.
const escape = (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
export const signedText = (value, members) => JSON.stringify(value, members).replace(/[<>&\u2028\u2029]/g, escape);
export const signedTime = (time) => new Date(time).toISOString().replace(/\.?0*Z$/, 'Z');

// Returns a member of valid JSON as it was sent, without white space. JSON.parse would lose its spelling.
export function rawMember(json, name) {
  const tokens = json.match(/"[^"\\]*(?:\\.[^"\\]*)*"|\S/g);
  let depth = 0;
  let start;
  for (const [i, token] of tokens.entries()) {
    if (depth === 1 && start && ',}'.includes(token)) return tokens.slice(start, i).join('');
    if (depth === 1 && token === ':' && JSON.parse(tokens[i - 1]) === name) start = i + 1;
    if ('{['.includes(token)) depth++;
    if ('}]'.includes(token)) depth--;
  }
  throw new Error(`The member ${name} is missing.`);
}

// Throws an error of §1 unless the condition holds.
export function need(condition, message, code = 'invalid_request', details = {}) {
  if (!condition) throw Object.assign(new Error(message), { code, details });
}

// Takes conditions by field, and names the first field that fails.
export function needFields(subject, conditions, code) {
  for (const [field, ok] of Object.entries(conditions)) need(ok, `Invalid ${field} in ${subject}.`, code, { field });
}
