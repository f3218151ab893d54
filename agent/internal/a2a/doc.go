// Package a2a is a client for agents of the Agent2Agent protocol. It reads and verifies their cards,
// sends messages, and gets and cancels tasks, by JSON-RPC (versions 1.0 and 0.3) or REST (1.0).
//
// An agent is untrusted: responses are bounded, requests go only to hosts that the caller has named,
// and errors have fault codes. DESIGN.md gives the reasons.
package a2a
