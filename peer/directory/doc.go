// Package directory keeps the list of the nodes of other organisations. It repeatedly polls every federation address of
// every active peering for who answers there and what it can do, and renegotiates when the answer has changed.
//
// Answers are written to the store when they change, so every node of the cluster knows them, also after a restart.
// Whether an address responds, and how busy the peer is, each node finds out for itself. DESIGN.md explains the reasons.
package directory
