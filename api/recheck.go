package api

import (
	"context"
	"errors"

	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/ownership"
)

var errRevoked = errors.New("api: stream closed because the client's credential is no longer valid")

// Recheck returns a function that checks the caller's rights again while a stream is open.
func (c *call) Recheck() (func(context.Context) error, error) { return c.RecheckScope(c.Route.Scope) }

// RecheckScope is like Recheck, for another scope than the route's.
func (c *call) RecheckScope(scope tenancy.Scope) (func(context.Context) error, error) {
	s, auth, source, route := c.s, c.Auth, c.source(), c.route
	if p := c.Peer; p != nil {
		opened := *p
		return func(ctx context.Context) error {
			now := opened
			var err error
			if now.Local != nil {
				now.Peering, err = now.Local.Peering()
			} else {
				now.Peering, err = s.o.Federation.Active(ctx, now.ID.TrustDomain)
			}
			if err != nil {
				return err
			}
			if now.Peering.ID != opened.Peering.ID || now.Peering.ClusterID != opened.Peering.ClusterID {
				return errRevoked
			}
			rights, err := s.authOf(ctx, &now, route)
			if err == nil && !rights.Has(scope) {
				err = errRevoked
			}
			return err
		}, nil
	}
	secret, err := credential(c.Request.Header)
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context) error {
		now, err := s.o.Tenants.Authenticate(ctx, secret, source)
		if err != nil {
			return err
		}
		if now.TenantID != auth.TenantID {
			if now, err = s.o.Tenants.ActFor(now, auth.TenantID); err != nil {
				return err
			}
		}
		if !now.Has(scope) || !ownership.Sees(now, auth.Owner()) {
			return errRevoked
		}
		return nil
	}, nil
}
