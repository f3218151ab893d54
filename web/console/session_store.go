package console

import (
	"context"
	"time"

	"github.com/nexixai/agentos/internal/credential"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/signin"
)

// Sessions stores the tokens of sessions that began at an issuer, for all nodes of a cluster.
type Sessions interface {
	// Create stores a session until it ends.
	Create(ctx context.Context, tenantID, principalID string, value []byte, ends time.Time) (id string, err error)
	// Get returns fault.NotFound for a session that has ended.
	Get(ctx context.Context, tenantID, id string) ([]byte, error)
	// Swap replaces the value if it still is old, and returns the value afterwards.
	Swap(ctx context.Context, tenantID, id string, old, value []byte) ([]byte, error)
	Delete(ctx context.Context, tenantID, id string) error
}

const tokensPurpose = "console tokens"

// tokens is the stored part of a session.
type tokens struct {
	Key   string `json:"key"`
	Login login  `json:"login"`
	credential.Lease
}

// storedTokens returns the record of a stored session.
func (c *Console) storedTokens(s *session) credential.Record[tokens, *tokens] {
	return credential.Record[tokens, *tokens]{
		Seal: c.o.Seal, Purpose: tokensPurpose,
		Get: func(ctx context.Context) ([]byte, error) { return c.o.Sessions.Get(ctx, s.TenantID, s.StoredAs) },
		Swap: func(ctx context.Context, old, value []byte) ([]byte, error) {
			return c.o.Sessions.Swap(ctx, s.TenantID, s.StoredAs, old, value)
		},
	}
}

// storeTokens moves the tokens of a new session to the cluster.
func (q *request) storeTokens() error {
	s, ctx := q.session, q.r.Context()
	if s.Login == nil || q.c.o.Sessions == nil {
		return nil
	}
	sealed, err := q.c.storedTokens(s).Encode(tokens{Key: s.Key, Login: *s.Login})
	if err != nil {
		return err
	}
	var who Reader
	if q.c.o.Reader != nil {
		who, _ = q.c.o.Reader(ctx, s.Key)
	}
	id, err := q.c.o.Sessions.Create(ctx, s.TenantID, who.PrincipalID, sealed, s.Ends)
	if err != nil {
		return err
	}

	s.StoredAs = id
	return nil
}

// loadTokens completes a stored session, and drops one that has ended.
func (q *request) loadTokens() error {
	s := q.session
	if s == nil || s.StoredAs == "" {
		return nil
	}
	q.session = nil
	sealed, err := q.c.o.Sessions.Get(q.r.Context(), s.TenantID, s.StoredAs)
	if fault.Is(err, fault.NotFound) {
		return nil
	} else if err != nil {
		return err
	}
	t, err := q.c.storedTokens(s).Decode(sealed)
	if err == nil {
		s.Key, s.Login, q.session = t.Key, &t.Login, s
	}
	return err
}

// renewStored returns the successor of a stored session's token. The node that claims the session
// first calls renew; the others wait for its result until ctx ends.
func (c *Console) renewStored(ctx context.Context, s session, renew func() (*signin.Session, error)) (*signin.Session, error) {
	stale := func(t tokens) bool { return t.Key == s.Key }
	t, err := c.storedTokens(&s).Renew(ctx, renewalKept, stale, func(t tokens) (tokens, error) {
		next, err := renew()
		if err != nil {
			return t, err
		}
		return tokens{Key: next.Token, Login: login{s.Login.Issuer, next.Refresh, next.Ends}}, nil
	})
	if err != nil {
		return nil, err
	}
	return &signin.Session{Token: t.Key, Refresh: t.Login.Refresh, Ends: t.Login.Ends}, nil
}
