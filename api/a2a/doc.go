// Package a2a lets clients of the Agent2Agent protocol (https://a2a-protocol.org) use an agent. It translates: a message creates a run, a task is
// a run, a context is a conversation, and a task that needs input is a run that waits for a call which its people can resolve.
//
// It is a client of the API. Whatever a message leads to is done by the calls of /v1, with the credential of whoever sent it, so that rights,
// quotas, idempotency and audit can't differ from theirs. It stores nothing. Only lists and histories read more than /v1
// offers, after such a call has checked the rights.
//
// Versions 1.0 and 0.3 of the protocol have the same model. They differ in the names of methods and states and in how events are wrapped, which
// is in version.go alone.
package a2a
