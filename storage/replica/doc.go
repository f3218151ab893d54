// Package replica is the store engine on disk and across nodes. It consists of one hashicorp/raft log and, on every
// node, a copy of the state built from that log. Both are stored in pebble.
//
// A command goes to the leader's writer, which evaluates all pending commands as one group and proposes the resulting
// bytes as one log entry. Once the entry is committed, each node applies the bytes to its own copy and wakes the
// readers that wait for them, and the leader answers its callers. DESIGN.md describes crash recovery and rejected
// alternatives.
//
// It is the only package that imports raft and pebble.
package replica
