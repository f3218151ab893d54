// Package retention deletes expired runs, and ends the runs of a tenant that is being deleted.
//
// Expiry is computed from a run's end and the present periods, so no index has to agree with them. A
// run stays while a peer or the ledger still needs it.
//
// It finds the entries of a run in every index, and service.DeleteRuns deletes them with the run. It
// doesn't know what the rest of a deleted tenant consists of. See DESIGN.md.
package retention
