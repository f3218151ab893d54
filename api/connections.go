package api

import (
	"time"

	"github.com/nexixai/agentos/internal/connlimit"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/tenancy"
)

// pinConnection keeps the connection of an authenticated request from being evicted until the request
// ends. It charges the connection, and the outgoing requests that the call causes, to the caller.
func (c *call) pinConnection() error {
	owner := connlimit.Unlimited
	switch {
	case c.auth == nil:
		if c.peer != nil {
			owner = "peer/" + c.peer.id.TrustDomain
		}
	case c.isViewer(): // a tenant neither pays for being viewed, nor can prevent it
		owner = c.auth.HomeTenantID
		c.r = c.r.WithContext(connlimit.WithOwner(c.ctx(), owner))
	case !c.route.Admin || !c.auth.Has(tenancy.PlatformAdmin):
		owner = c.auth.TenantID
		c.r = c.r.WithContext(connlimit.WithOwner(c.ctx(), owner))
	}
	conn := connlimit.FromContext(c.ctx())
	if !conn.Pin(owner) {
		c.w.Header().Set("Connection", "close")
		return fault.New(fault.RateLimited,
			"Too many open connections to this node; close some requests or streams, or use another node.").After(time.Second)
	}
	c.conn = conn
	return nil
}
