// The pages for the runs of one direction (§6 Receipts, §6 Statements). Both sides keep a copy.
import { hashHex, needFields, newSalt, sha256, signedText, signedTime } from './encoding.mjs';
import { isSignedBy, signText } from './identity.mjs';
import { PRICES, sum } from './run.mjs';

const STATES = ['agreed', 'disputed', 'void', 'missing'];
const party = ({ organization, trust_domain, cluster_id }) => ({ organization, trust_domain, cluster_id });
export const stateOf = (reason) => (reason === 'void' ? 'void' : reason ? 'disputed' : 'agreed');
export const countersignedText = (page, disputes) => signedText(
  { head: hashHex(page.head), ...(disputes?.length && { disputes }) }, ['head', 'disputes', 'position', 'reason']);

// RFC 6962: the left subtree has the largest power of two that is below the number of leaves.
function merkleRoot(leaves) {
  if (leaves.length === 1) return sha256('\x00', leaves[0]);
  const split = 2 ** Math.floor(Math.log2(leaves.length - 1));
  return sha256('\x01', merkleRoot(leaves.slice(0, split)), merkleRoot(leaves.slice(split)));
}

const totals = (lines) => ({ runs: lines.length, input_tokens: Number(sum(lines, 'input_tokens')),
  output_tokens: Number(sum(lines, 'output_tokens')), amount: String(sum(lines, 'amount')) });

// The members by which a statement groups lines. Its terms are the prices that were applied.
function groupOf({ completed_at, origin_tenant, executor_tenant, agent_id, terms, amount, fee, capped }, state) {
  const group = { state, month: completed_at.slice(0, 7), origin_tenant, executor_tenant, agent_id, terms };
  const flat = { per_run: amount, per_million_input: '0', per_million_output: '0', cap: amount };
  if (capped) return { ...group, terms: flat, basis: 'capped' };
  if (fee !== 'not_due' || terms.per_run === '0') return group;
  return { ...group, terms: { ...terms, per_run: '0' }, basis: 'without_fee' };
}

const sortKey = (row) => [STATES.indexOf(row.state), row.month, row.origin_tenant, row.executor_tenant, row.agent_id,
  ...PRICES.map((name) => row.terms?.[name].padStart(19, '0')), row.basis].join(' ');

export class Ledger {
  pages = [];
  closed = { month: '', page: 0 }; // The last statement.

  constructor(peering_id, origin, executor) {
    this.executor = executor;
    this.name = {
      peering_id, origin_cluster_id: origin.cluster_id, executor_cluster_id: executor.cluster_id, generation: 0 };
    const id = `ldg_${hashHex(Object.values(this.name).join('/')).slice(0, 24)}`;
    this.title = { ledger: id, origin: party(origin), executor: party(executor) };
  }

  get countersigned() { return this.pages.filter((page) => page.countersignature).length; }
  headHash(number = this.pages.length) { return this.pages[number - 1] && hashHex(this.pages[number - 1].head); }
  hasName(name) { return Object.entries(this.name).every(([member, value]) => (name[member] ?? 0) === value); }

  statementState(month) {
    if (!this.pages.length) return 'empty';
    const countersignature = this.closed.month === month && this.pages[this.closed.page - 1].countersignature;
    return countersignature ? stateOf(countersignature.disputes?.[0]?.reason) : 'unsettled';
  }

  nextPage(kind, lines, time, salt) {
    const sums = signedText({ salt, ...totals(kind === 'lines' ? lines.map((line) => JSON.parse(line)) : []) });
    const head = signedText({ ...this.title, number: this.pages.length + 1, kind, time, prev: this.headHash(),
      count: lines.length, root: merkleRoot([...lines, sums]).toString('hex') });
    return { head, lines, sums };
  }

  // As executor: signs a page with one line or a statement.
  write(kind, line) {
    const page = this.nextPage(kind, [line], signedTime(Date.now()), newSalt());
    this.pages.push({ ...page, signature: signText(this.executor, 'head', page.head) });
  }

  // As origin: builds the page again, which checks its ledger, number, chain, sums and root. Returns its kind.
  verify(page, signers, now = Date.now()) {
    const { kind, time } = JSON.parse(page.head);
    const own = this.nextPage(kind, page.lines, time, JSON.parse(page.sums).salt);
    needFields(`page ${this.pages.length + 1}`, {
      kind: kind === 'lines' || (kind === 'statement' && page.lines.length === 1),
      sums: page.sums === own.sums, head: page.head === own.head, time: Date.parse(time) < now + 86_400_000,
      signature: isSignedBy(this.executor, signers, page.signature, 'head', page.head, time),
    });
    return kind;
  }

  // Returns the statement that is to be the next page. All pages must be countersigned.
  closeMonth(month, missing = []) {
    const last = this.pages.length;
    const groups = new Map();
    let first_page = last + 1;
    for (const page of this.pages) {
      const { kind, number } = JSON.parse(page.head);
      if (kind !== 'lines') continue;
      for (const [i, line] of page.lines.map((text) => JSON.parse(text)).entries()) {
        const group = groupOf(line, stateOf(page.countersignature.disputes?.find((d) => d.position === i)?.reason));
        if (group.month > month || (group.month < month && number < this.closed.page)) continue;
        first_page = Math.min(first_page, number);
        if (!groups.has(sortKey(group))) groups.set(sortKey(group), { group, lines: [] });
        groups.get(sortKey(group)).lines.push(line);
      }
    }
    const rows = [...groups.values()].map(({ group, lines }) => ({ ...group, ...totals(lines) })).concat(missing);
    rows.sort((a, b) => (sortKey(a) < sortKey(b) ? -1 : 1));
    const range = { first_page, last_page: last, previous_statement: this.closed.page, countersigned: last };
    this.closed = { month, page: last + 1 };
    return signedText({ ...this.title, month, ...range, rows });
  }
}
