// Package erasure removes what the runs of a deleted tenant have left at the tenants of this cluster
// that it bought from, and at their suppliers in this cluster.
//
// The tenant's deletion is the only stored state. The leader sweeps the sellers' records, deletes
// what it finds, and sweeps again until a whole sweep finds nothing. So a new leader simply begins a
// new sweep, and a run that can't be deleted yet holds up no other. Nothing is deleted before what is
// found only through it: a run outlasts its deliveries, its memory, its children and its replays.
//
// A sweep reads all records of a seller, because no index has the old ones, or damaged
// ones. So it serves all erasures at that seller that are due when it begins, and one that comes
// later waits for the next. An erasure usually takes two sweeps: one that deletes, and the last
// check, which begins once the tenant's last requests have ended.
//
// Ledgers are not touched. A run stays until its line is in the ledger, and lines hold no content.
package erasure
