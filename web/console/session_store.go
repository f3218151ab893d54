package console

import (
	"bytes"
	"context"
	"encoding/json"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/internal/signin"
)

// Sessions stores the tokens of sessions that began at an issuer, for all nodes of a cluster.
type Sessions interface {
	// Create returns fault.UnsupportedCapability if the cluster can't store sessions yet.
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
	// ClaimedUntil is set by the node that renews Key. No other node tries before then, because an
	// issuer may end a sign-in whose refresh token it sees twice.
	ClaimedUntil time.Time `json:"claimed_until,omitzero"`
}

func (c *Console) sealTokens(t tokens) ([]byte, error) {
	plain, err := json.Marshal(t)
	if err != nil {
		return nil, err
	}
	return c.o.Seal.Seal(tokensPurpose, plain)
}

func (c *Console) openTokens(sealed []byte) (t tokens, err error) {
	plain, err := c.o.Seal.Open(tokensPurpose, sealed)
	if err == nil {
		err = json.Unmarshal(plain, &t)
	}
	return t, err
}

// storeTokens moves the tokens of a new session to the cluster. While the cluster can't store them,
// they stay in the cookie.
func (q *request) storeTokens() error {
	s, ctx := q.session, q.r.Context()
	if s.Login == nil || q.c.o.Sessions == nil {
		return nil
	}
	sealed, err := q.c.sealTokens(tokens{Key: s.Key, Login: *s.Login})
	if err != nil {
		return err
	}
	var who Reader
	if q.c.o.Reader != nil {
		who, _ = q.c.o.Reader(ctx, s.Key)
	}
	id, err := q.c.o.Sessions.Create(ctx, s.TenantID, who.PrincipalID, sealed, s.Ends)
	if err == nil {
		s.StoredAs = id
	} else if !fault.Is(err, fault.UnsupportedCapability) {
		return err
	}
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
	t, err := q.c.openTokens(sealed)
	if err == nil {
		s.Key, s.Login, q.session = t.Key, &t.Login, s
	}
	return err
}

// renewStored returns the successor of a stored session's token. The node that claims the session
// first calls renew; the others wait for its result until ctx ends.
func (c *Console) renewStored(ctx context.Context, s session, renew func() (*signin.Session, error)) (*signin.Session, error) {
	for {
		sealed, err := c.o.Sessions.Get(ctx, s.TenantID, s.StoredAs)
		if err != nil {
			return nil, err
		}
		t, err := c.openTokens(sealed)
		switch {
		case err != nil:
			return nil, err
		case t.Key != s.Key:
			return &signin.Session{Token: t.Key, Refresh: t.Login.Refresh, Ends: t.Login.Ends}, nil
		case time.Now().After(t.ClaimedUntil):
			t.ClaimedUntil = time.Now().Add(renewalKept)
			claim, err := c.swapTokens(ctx, s, sealed, t)
			if err != nil {
				return nil, err
			}
			if claim != nil {
				return c.renewClaimed(ctx, s, claim, renew)
			}
		}
		if !retry.Wait(ctx, nil, 50*time.Millisecond) {
			return nil, ctx.Err()
		}
	}
}

func (c *Console) renewClaimed(ctx context.Context, s session, claim []byte, renew func() (*signin.Session, error)) (*signin.Session, error) {
	next, err := renew()
	if err != nil {
		return nil, err
	}
	// The former refresh token is spent, so storing the new one gets a time limit of its own.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), renewalLimit)
	defer cancel()
	_, err = c.swapTokens(ctx, s, claim, tokens{Key: next.Token, Login: login{s.Login.Issuer, next.Refresh, next.Ends}})
	return next, err
}

// swapTokens replaces the stored value old by t. It returns the new value, or nil if another node was first.
func (c *Console) swapTokens(ctx context.Context, s session, old []byte, t tokens) ([]byte, error) {
	sealed, err := c.sealTokens(t)
	if err != nil {
		return nil, err
	}
	current, err := c.o.Sessions.Swap(ctx, s.TenantID, s.StoredAs, old, sealed)
	if err != nil || !bytes.Equal(current, sealed) {
		return nil, err
	}
	return sealed, nil
}
