// Package meter counts tokens and computes their cost, offline. If a backend reports its own numbers, these are used.
// Numbers that the node counts with a tokenizer other than the model's are marked as estimates. So is a cost for which
// the price table has no entry: an unknown model is never free.
//
// Tokenizer vocabularies are large, so each is loaded only when a model needs it. The operator's price list is kept in
// the store (Prices) and takes effect as soon as it is written.
package meter
