// Package queue decides which run is next and which node works on it. It manages the order of waiting runs, the
// sessions of the nodes that work on them, and the leases that assign a run to a session.
//
// The store holds three kinds of records. An Item is a waiting run; items are ordered by priority, then by weighted
// fair share between tenants. A Session is one lifetime of a node, with its number of workers; it ends when it is
// closed, replaced, or not renewed within its TTL. A lease assigns one run, at one epoch, to one session. A node starts
// work on a run only when the lease appears in its own copy of the store.
//
// Sessions is the node's side: it opens and renews the session, passes each lease to one worker, and tells
// the worker when to wait and when to stop. SessionExpirer is the leader's side: it ends the sessions of nodes that no
// longer respond.
//
// The package does not know what a run is. Package run decides when a run is queued, leased or reclaimed, within the
// same command.
package queue
