// Package outbound is the origin's side of a forwarded run: the offer, the events that come back,
// the slice of its limits, and its replacement if the peer is lost.
//
// An offer is recorded before anything is sent, and withdrawn only if the run was certainly not
// taken. Everything that leaves has passed the Screener.
//
// It doesn't know the protocol or the connections between organisations; package forward does. See
// DESIGN.md.
package outbound
