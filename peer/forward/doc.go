// Package forward sends runs to other organisations and receives runs from them.
//
// Forwarder is the origin's side. It works on the relays that the store leases to this node. A relay accompanies one
// forwarded run: it offers the run, sends it, copies the executor's events into the origin's journal, passes on
// cancellations, gives up a lost peer, and tells the executor how the run ended. Executor is the other side. It accepts
// runs that peers forward, cancels them on request, learns how they ended at the origin, and lets only the peer that
// sent a run see it. See DESIGN.md.
//
// Package link transports the requests, behind the interface Wire.
package forward
