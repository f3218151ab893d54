// Package inbound is the executor's side of a forwarded run: its acceptance under a grant, its
// files, the narrowing of its request, and the origin's report of its end.
//
// An attempt is accepted or refused once: a repeated request gets the same answer. A refusal leaves
// nothing of the run behind.
//
// It doesn't authenticate the sender; package forward does, in the same command. See DESIGN.md.
package inbound
