package cli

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

// tokenSource supplies the tokens of a saved login for as long as a command runs. It reads the file for
// each request, because another command may have renewed or ended the login.
type tokenSource struct {
	a *App
	// began is the login with which the command began. Its tokens may be out of date.
	began *signedIn
	// hint says what to do once the login has ended.
	hint string

	mu sync.Mutex
	// kept is a token that isn't renewed before keptUntil, although it ends soon.
	kept      string
	keptUntil time.Time
}

func (a *App) tokenSource(at target) *tokenSource {
	source := &tokenSource{a: a, began: at.signedIn, hint: "sign in again with agentos login"}
	if at.overridesKey {
		source.hint += "; to use the context's keys instead, run agentos logout"
	}
	return source
}

// token implements client.Options.Token.
func (t *tokenSource) token(ctx context.Context) (string, error) {
	t.mu.Lock()
	defer t.mu.Unlock()

	all, err := t.a.readLogins()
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

	err = t.a.changeLogins(func(all logins) error {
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
func (t *tokenSource) find(all logins) (*signedIn, error) {
	s := all[t.began.url]
	if s == nil {
		return nil, t.ended("another agentos command signed you out")
	}
	if s.Issuer.URL != t.began.Issuer.URL || s.Session.Subject() != t.began.Session.Subject() {
		return nil, t.ended("another agentos command signed in with a different account")
	}
	return s, nil
}

// due reports whether a session must be renewed before the next request.
func (t *tokenSource) due(s *signin.Session) bool {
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
func (t *tokenSource) renew(ctx context.Context, s *signedIn) error {
	if s.Session.Refresh == "" {
		return t.ended("the login has expired")
	}

	// An interrupted renewal would lose the next refresh token, after the provider has spent this one.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), providerTimeout)
	defer cancel()

	var next *signin.Session
	p, err := s.provider(ctx)
	if err == nil {
		next, err = p.Renew(ctx, &s.Session)
	}

	switch {
	case err == nil:
		s.Session = *next
		return nil
	case signin.Ended(err):
		return t.ended(err.Error())
	case time.Now().Before(s.Session.Ends):
		return nil
	}
	return Fail(ExitForbidden, fmt.Errorf("failed to renew your login: %w", err), "try again later, or "+t.hint)
}

// ended returns the error for a login that is over. It is a fault, so that the client doesn't retry.
func (t *tokenSource) ended(reason string) error {
	return Fail(ExitForbidden, fault.New(fault.Unauthorized, "you are no longer signed in: %s", reason), t.hint)
}
