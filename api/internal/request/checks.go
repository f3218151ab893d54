package request

import (
	"cmp"
	"context"
	"net/http"

	"github.com/nexixai/agentos/tenancy"
)

// Checks is the part of the checks before a request that a handler can ask for. Package api implements it.
type Checks interface {
	// Recheck returns a function that checks the caller's rights again while a stream is open.
	Recheck() (func(context.Context) error, error)
	// RecheckScope is like Recheck, for another scope than the route's.
	RecheckScope(scope tenancy.Scope) (func(context.Context) error, error)
	// AwaitMessage waits for the cluster's changes before a JSON-RPC message that acts.
	AwaitMessage() error
	// AwaitUnlessDryRun makes up for a wait that was deferred until the body had been read.
	AwaitUnlessDryRun(dryRun bool) error
	// ActAs gives the request the rights that the calling peer has for its tenant tenantID.
	ActAs(tenantID string) error
	// AsCaller returns a transport that calls this node's API with the request's credential.
	AsCaller() http.RoundTripper
}

// RecheckIfCurrent is like Checks.Recheck, for a call that has nothing to deliver until the cluster
// has done something. The check also fails while this node is behind.
func (c *Call) RecheckIfCurrent() (func(context.Context) error, error) {
	allowed, err := c.Checks.Recheck()
	behind := c.node.Behind
	return func(ctx context.Context) error { return cmp.Or(allowed(ctx), behind()) }, cmp.Or(err, behind())
}
