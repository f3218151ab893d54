// Package retention deletes expired runs, and ends the runs of a tenant that is being deleted.
//
// Expiry is computed from a run's end and the present periods, so no index has to agree with them. A
// run stays while a peer or the ledger still needs it.
//
// It doesn't know which keys a run has: service.DeleteRuns deletes them. See DESIGN.md.
package retention
