// Package client is the Go client for a node's HTTP API. The command line uses it for all its
// requests to nodes, and so can any other Go program.
//
// It depends on no package of the server, so programs that use it stay small.
//
// # Types
//
// The client has its own types for requests and responses, and does not use those of tenancy, agent/run or model. The
// server's types set defaults and validate, contain fields that are never sent, and depend on the store and the logger.
// A client needs none of that, and would have to be rebuilt whenever the server changes. The client's types are plain
// data in the shape of the API. They tolerate fields that a newer node adds (/v1 only ever gains optional fields). They
// are also written independently of the server's types, so an error in one shows up against the other. A test compares
// the client's fields with the OpenAPI schemas.
//
// # Errors
//
// An error returned by a node is a *fault.Error (named Error here, so that programs outside of this module can use it)
// with the node's code, message, details, Retry-After and correlation id. Network errors are returned as they are.
// ErrCut means that an event stream could not be followed to its end, ErrTooLong that a response was longer than the
// client accepts.
//
// # Retries
//
// A request is retried only if executing it twice is harmless: GET, and POST with an Idempotency-Key. CreateRun
// generates a key if it is given none. Retries are few, use backoff with jitter, never happen earlier than Retry-After,
// and never continue beyond the context's deadline.
//
// # Streams
//
// Follow reads a run's journal byte for byte. When a connection breaks, it resumes with Last-Event-ID. It drops
// duplicates, detects missing events, and returns without an error only after the run's final event, so a closed
// connection is never mistaken for the end of a run.
package client
