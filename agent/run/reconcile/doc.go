// Package reconcile runs the leader's tasks for runs: reclaiming and assigning leases, deadlines,
// the review of rights, and polling the tasks of outside agents.
//
// Each task finds its work in the store, so a new leader continues where the last one stopped. A run
// that fails is retried with backoff, and doesn't stall the others.
//
// It doesn't know how a run is executed, and starting one doesn't wait for it: commands that free a
// worker or add a run assign leases themselves. See DESIGN.md.
package reconcile
