package request

import (
	"cmp"
	"context"
	"net"
	"net/http"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/peer/local"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/tenancy"
)

// Actor returns who requests a change and, for a POST with an idempotency key, the key and the
// operation to which the key applies.
func (c *Call) Actor() tenancy.Actor {
	a := tenancy.Actor{Auth: c.Auth, CorrelationID: c.CorrelationID, Editions: cmp.Or(c.ReadEdition, c.ETags)}
	if c.IdempotencyKey != "" && c.Request.Method == http.MethodPost {
		a.Idem = &tenancy.Idempotency{Operation: c.Request.Method + " " + c.Path, Key: c.IdempotencyKey}
	}
	return a
}

// SourceIP returns the address from which the request comes, without the port.
func (c *Call) SourceIP() string {
	host, _, err := net.SplitHostPort(c.Request.RemoteAddr)
	if err != nil {
		return c.Request.RemoteAddr
	}
	return host
}

// streamOwner returns the tenant against whose share of the node's streams a call counts. For a local
// sale, the owner is the buyer, so that one customer can't use up the share that all others need.
func (c *Call) streamOwner() string {
	if c.Peer != nil && c.Peer.Local != nil {
		return c.Peer.TenantID
	}
	return c.Auth.TenantID
}

// ErrScope returns the error for a credential that lacks a scope.
func ErrScope(scope tenancy.Scope) error {
	return fault.New(fault.Forbidden, "The credential lacks the required scope %s.", scope).With("scope", string(scope))
}

// CallingPeer is a calling node of another organisation, authenticated by the certificate of its
// connection.
type CallingPeer struct {
	ID      trust.ID
	Peering registry.Peering
	// TenantID is the tenant at the peer for which the node calls, or "" if the tenant isn't known.
	TenantID string
	// Claims are the claims of the forward token, or nil if the route needs no token.
	Claims *trust.ForwardClaims
	// Scopes are the scopes of the forward token.
	Scopes []tenancy.Scope
	// Local is set instead of a certificate and a token if the caller is a tenant of this cluster.
	Local *local.Caller
}

// ModelCaller returns on whose behalf this request calls a model.
func (c *Call) ModelCaller() (model.Caller, error) {
	t, err := c.node.Tenants.Tenant(c.Context(), c.Auth.TenantID)
	return model.Caller{Auth: c.Auth, Tenant: t, UserID: c.UserID}, err
}

// outerCallKey is the context key of the call that a request is a part of.
type outerCallKey struct{}

// AsOuter returns ctx for a request that is made as a part of the call.
func (c *Call) AsOuter(ctx context.Context) context.Context {
	return context.WithValue(ctx, outerCallKey{}, c)
}

// Outer returns the call of which this call is a part, or nil.
func (c *Call) Outer() *Call {
	outer, _ := c.Context().Value(outerCallKey{}).(*Call)
	return outer
}

// Origin returns the scheme and the host by which the caller reaches this node.
func (c *Call) Origin() string {
	if c.Request.TLS != nil || c.Request.Header.Get("X-Forwarded-Proto") == "https" {
		return "https://" + c.Request.Host
	}
	return "http://" + c.Request.Host
}

// IsViewer reports whether the caller may read about the whole cluster, but doesn't administer it.
func (c *Call) IsViewer() bool {
	return c.Auth.Has(tenancy.PlatformRead) && !c.Auth.Has(tenancy.PlatformAdmin)
}

// MayReadSettings reports whether the caller may read its tenant's routes, offers and costs.
func (c *Call) MayReadSettings() bool {
	return c.Auth.Views(c.Auth.TenantID) == nil
}
