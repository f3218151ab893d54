package logins

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/signin"
)

// early is how long before its end a token is renewed, so that it doesn't end on its way.
const early = 30 * time.Second

// TokenSource supplies the tokens of a saved login for as long as a command runs. It reads the file for
// each request, because another command may have renewed or ended the login.
type TokenSource struct {
	store Store
	// began is the login with which the command began. Its tokens may be out of date.
	began *Login

	mu sync.Mutex
	// kept is a token that isn't renewed before keptUntil, although it ends soon.
	kept      string
	keptUntil time.Time
}

// Tokens returns the source of a login's tokens.
func (st Store) Tokens(s *Login) *TokenSource { return &TokenSource{store: st, began: s} }

// Token returns a valid token. If the login is over, the error is a fault.Unauthorized, which a client
// doesn't retry.
func (t *TokenSource) Token(ctx context.Context) (string, error) {
	t.mu.Lock()
	defer t.mu.Unlock()

	all, err := t.store.List()
	if err != nil {
		return "", err
	}
	s, err := t.find(all)
	if err != nil {
		return "", err
	}
	if !t.due(&s.Session) {
		return s.Session.Token, nil
	}

	err = t.store.Update(func(all Saved) error {
		seen := s.Session.Token
		s, err = t.find(all)
		if err != nil {
			return err
		}

		renewedMeanwhile := s.Session.Token != seen && time.Now().Before(s.Session.Ends)
		if renewedMeanwhile {
			return nil
		}
		return t.renew(ctx, s)
	})
	if err != nil {
		return "", err
	}

	// Otherwise every request would renew a short-lived token, or wait for a provider that is down.
	t.kept = s.Session.Token
	t.keptUntil = time.Now().Add(time.Until(s.Session.Ends) / 2)
	return s.Session.Token, nil
}

// find returns the saved login. A command never continues in another person's name.
func (t *TokenSource) find(all Saved) (*Login, error) {
	s := all[t.began.URL]
	if s == nil {
		return nil, ended("another agentos command signed you out")
	}
	if s.Issuer.URL != t.began.Issuer.URL || s.Session.Subject() != t.began.Session.Subject() {
		return nil, ended("another agentos command signed in with a different account")
	}
	return s, nil
}

// due reports whether a session must be renewed before the next request.
func (t *TokenSource) due(s *signin.Session) bool {
	left := time.Until(s.Ends)
	switch {
	case left > early:
		return false
	case s.Refresh == "":
		return left <= 0
	}
	return s.Token != t.kept || time.Now().After(t.keptUntil)
}

// renew replaces the session of s. If the provider fails, a token that is still valid stays.
func (t *TokenSource) renew(ctx context.Context, s *Login) error {
	if s.Session.Refresh == "" {
		return ended("the login has expired")
	}

	// An interrupted renewal would lose the next refresh token, after the provider has spent this one.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), providerTimeout)
	defer cancel()

	var next *signin.Session
	p, err := t.store.Provider(ctx, s)
	if err == nil {
		next, err = p.Renew(ctx, &s.Session)
	}

	switch {
	case err == nil:
		s.Session = *next
		return nil
	case signin.Ended(err):
		return ended(err.Error())
	case time.Now().Before(s.Session.Ends):
		return nil
	}
	return fmt.Errorf("failed to renew your login: %w", err)
}

// ended returns the error for a login that is over.
func ended(reason string) error {
	return fault.New(fault.Unauthorized, "you are no longer signed in: %s", reason)
}
