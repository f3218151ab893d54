// Package peer is the parent of all packages that deal with other nodes: the members of this cluster, and other
// organisations. trust verifies identities, gossip reports which members seem alive, registry stores members and
// peerings, placement decides where a run goes, and forward sends it there. DESIGN.md describes the others.
package peer
