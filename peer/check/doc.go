// Package check diagnoses a peering: the path from every member and the way back, what the two sides
// have agreed on, and how the peer handles a run. Only nodes can do this, because only they have the
// certificates and the real network path.
//
// Everything that a peer says is untrusted. It is bounded, made printable, and never becomes part of
// a remedy unless it is a valid identifier.
package check
