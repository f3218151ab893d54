// Package placement decides where a run goes: to this cluster or to that of another organisation. A tenant's routes are
// kept in the replicated store and cached in memory. Decide is the pure decision function, and returns a reason for
// every target it considered. A Placer calls Decide with the information that this node has.
//
// It implements run.Placer. Information about peers and agreements is supplied through interfaces.
package placement
