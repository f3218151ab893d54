// Package storage defines the interface of the replicated store: ordered keys, commands evaluated by one writer,
// snapshot reads, and watches. Package mem implements it in memory, for tests; package replica implements it on disk
// and across nodes.
//
// A change to the store is a Command: a kind, and arguments. The caller generates all identifiers in the arguments, so
// sending a command twice is harmless. One writer per cluster evaluates commands one after another. Each sees the
// effects of those before it, and the bytes they wrote are replicated. A command that is refused or panics leaves no
// effects.
package storage
