// Package sending tells whether a failed HTTP request can have reached its server. What was never sent had no effect and cost
// nothing.
package sending

import (
	"context"
	"net/http/httptrace"
	"sync/atomic"
)

// Trace observes the HTTP requests that are made with its context. The zero value is ready for use.
type Trace struct{ sought, connected atomic.Bool }

// Watch returns a context for the requests to observe.
func (t *Trace) Watch(ctx context.Context) context.Context {
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: func(string) { t.sought.Store(true) },
		GotConn: func(httptrace.GotConnInfo) { t.connected.Store(true) },
	})
}

// Unsent reports whether requests were made and none of them got a connection. It returns false if there were none: a client that
// doesn't use net/http proves nothing.
func (t *Trace) Unsent() bool { return t.sought.Load() && !t.connected.Load() }
