// Package chat finds or creates the run that answers a call of a model API, whose clients retry
// without idempotency keys.
//
// A retry attaches to the run of the earlier attempt, and a run whose caller has left is canceled
// after a grace period.
//
// It doesn't know the formats of those APIs; package agentmodel does. See DESIGN.md.
package chat
