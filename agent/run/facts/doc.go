// Package facts gives the ledger what a receipt says about a run that has crossed organisations, and
// books what a settlement changes.
//
// A marker keeps an ended run from being deleted until the ledger has its line. Inputs, outputs and
// events appear only as salted hashes.
//
// It doesn't know ledgers, signatures or pages; package ledger does.
package facts
