// Package tunnel reaches organisations whose nodes only dial out. Such a node keeps one connection
// per peering to the other side (Client), and runs yamux on it. The other side (Server) opens a
// stream where it would have dialled, and runs the usual mutual TLS inside. A stream leads to the
// node's federation listener and nowhere else.
//
// A member that holds no tunnel of a peering borrows a stream from one that does, in one hop over
// the cluster listener. Nothing is stored. See ../DESIGN.md.
package tunnel
