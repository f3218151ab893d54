// Package partner decides what another organisation may ask of an agent. A partner doesn't have the
// owner's power over it, so its request is built anew from the members that it may set. A member that
// is added to run.Request stays out until it is copied here, and a test fails until it is classified.
//
// The rules apply as soon as their facts are known: Request when the run arrives, Options and
// Host.Accept in the command that accepts it under its offer, and Agent.Input whenever a worker plans
// it, because the agent's tools may change and the partner can read the stored input.
package partner
