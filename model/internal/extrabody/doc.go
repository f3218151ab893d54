// Package extrabody checks the fields that an operator adds to a model's chat requests, and merges
// them into a request's body.
//
// One set of rules covers all vendors, because a gateway may pass one vendor's fields on to another.
// Names are compared without case, underscores and hyphens, since servers accept several spellings.
package extrabody
