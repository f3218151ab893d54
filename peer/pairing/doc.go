// Package pairing connects two clusters: one issues an invitation, the other accepts it, and afterwards each has the
// other's CA. It also changes what a peering allows, and ends it.
//
// The accepter dials the inviter's federation address and verifies it by the CA fingerprint in the invitation. It then
// sends its own details, with a proof that only a holder of the invitation can compute. The inviter checks the proof in
// the same command that records the peering. An invitation therefore serves one cluster, whichever of its nodes are
// asked.
package pairing
