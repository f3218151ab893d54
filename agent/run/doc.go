// Package run stores runs: their record, their journal, and every change to them as a single command.
//
// A run consists of a journal, which is a list of events without gaps, and two small records. The record holds what
// never changes (the request and the caller). The state holds the current result of the journal, computed by one pure
// function (Progress.Next), and who may write: a session at an epoch. Every change (create, append, cancel, release,
// reclaim, overrun) is one command, which writes events, state, indexes, quotas and audit together or not at all.
//
// Service is the interface for the API, for workers and for package node. Its background task on the leader reclaims the
// runs of ended sessions and ends runs whose deadline has passed.
//
// Most of what concerns runs that cross organisations is in the files forwarding*.go (we are the origin) and inbound*.go (we
// are the executor). See DESIGN.md.
package run
