// Package service creates runs, appends to their journals, resolves their calls and cancels them.
//
// A request is validated, placed and encoded before its command is proposed. The command then writes
// events, state, indexes, quotas and audit together or not at all, and is harmless to repeat.
//
// It doesn't know how a run reaches another organisation: it calls Peer inside commands and Screener
// before them, and package outbound implements both. See DESIGN.md.
package service
