// Package transport is how the adapters of model servers speak HTTP: one client that sends a request with the backend's key, and
// returns the answer whole, as server-sent events, as lines of JSON, or raw.
//
// The size of every answer is limited, as is the memory that its decoding takes, and the time during
// which a server may be silent. Redirects are refused, because they would send the key elsewhere. The
// key is read from its source for every request, and once more if the server refuses it. Nothing is
// retried or logged without the gateway's knowledge.
//
// An adapter says what a refusal means (Failure); this package puts that into words, so that a failure reads the same whichever backend
// it comes from, and removes what a server quotes of the key and of the extra headers.
package transport
