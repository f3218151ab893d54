// Package responsestore keeps the responses of the Responses API, so that any node can return or
// continue them. It knows nothing of their format.
//
// A response has three texts: its conversation, its settings and its output. Each is a chain of
// chunks. Each message has a hash of its text and of the hash before it. A response's new messages are
// joined into one chunk, whose id is the last one's hash. So texts that begin alike share their
// chunks, however the client has supplied the history. A conversation's storage therefore
// grows with the conversation, and not with the number of responses that contain it. Chunks count
// their references, and are deleted with the last.
package responsestore
