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
	case c.Auth == nil:
		if c.Peer != nil {
			owner = "peer/" + c.Peer.ID.TrustDomain
		}
	case c.IsViewer(): // a tenant neither pays for being viewed, nor can prevent it
		owner = c.Auth.HomeTenantID
		c.Request = c.Request.WithContext(connlimit.WithOwner(c.Context(), owner))
	case !c.route.Admin || !c.Auth.Has(tenancy.PlatformAdmin):
		owner = c.Auth.TenantID
		c.Request = c.Request.WithContext(connlimit.WithOwner(c.Context(), owner))
	}
	conn := connlimit.FromContext(c.Context())
	if !conn.Pin(owner) {
		c.Writer.Header().Set("Connection", "close")
		return fault.New(fault.RateLimited,
			"Too many open connections to this node; close some requests or streams, or use another node.").After(time.Second)
	}
	c.Conn = conn
	return nil
}
