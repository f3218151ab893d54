package toolauth

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/internal/credential"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/mcp/oauth"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy/drill"
)

const (
	// leaseTTL covers a renewal with both of its writes.
	leaseTTL = requestTimeout + 2*credential.StoreTimeout
	// maxWait limits the wait for a renewal. It ends before a call's default timeout, after which the
	// call's outcome would count as unknown.
	maxWait = requestTimeout + 5*time.Second
	// maxBackoff limits how long an authorization server's Retry-After is obeyed.
	maxBackoff = 5 * time.Minute
)

// tokens is the sealed state of a tool's authorization.
type tokens struct {
	credential.Lease
	oauth.Token
	// Version changes with each login and each attempt to renew, also a failed one.
	Version string       `json:"version"`
	Client  oauth.Client `json:"client"`
	// Scopes are those requested so far, and those that the server has asked for since.
	Scopes []string `json:"scopes,omitempty"`
	// Login is the state parameter of the login that the tokens come from.
	Login string `json:"login,omitempty"`
	// Failure is why the last attempt failed, for those that waited for it. There is no other attempt
	// before RetryAt.
	Failure *failure  `json:"failure,omitempty"`
	RetryAt time.Time `json:"retry_at,omitzero"`
}

type failure struct {
	Code    fault.Code     `json:"code"`
	Message string         `json:"message"`
	Details map[string]any `json:"details,omitempty"`
}

func (f *failure) err() error {
	return &fault.Error{Code: f.Code, Message: f.Message, Details: f.Details}
}

// reached reports whether a time is set and has passed.
func reached(t time.Time) bool { return !t.IsZero() && !time.Now().Before(t) }

func (t *tokens) usable() bool { return t.Access != "" && !reached(t.Expiry) }

// loginRequired returns the error that names the command to run; why is a sentence or "".
func (s *server) loginRequired(why string) error {
	if why != "" {
		why += " "
	}
	if s.personal() {
		return s.personalLoginRequired(why)
	}
	return fault.New(fault.InvalidRequest, "%s%s needs a login: an administrator must run `agentos tools login %[2]s`.",
		why, s.toolID).With(agent.LoginRequired, s.toolID)
}

func (s *server) load(ctx context.Context) (tokens, error) {
	sealed, err := s.cached(ctx)
	if err != nil {
		return tokens{}, err
	}
	return s.stored.Decode(sealed)
}

// current returns tokens to send, after renewing them if they expire soon.
func (s *server) current(ctx context.Context) (tokens, error) {
	t, err := s.load(ctx)
	if err != nil || t.usable() && (!reached(t.RenewAt) || time.Now().Before(t.ClaimedUntil)) {
		return t, err
	}
	next, err := s.renew(ctx, t, nil)
	if err != nil && t.usable() {
		return t, nil
	}
	return next, err
}

// renew returns the successor of seen, which one node requests for all, with the further scopes.
func (s *server) renew(ctx context.Context, seen tokens, scopes []string) (tokens, error) {
	if s.o.Drill && s.personal() && seen.Refresh != "" {
		return seen, fault.New(fault.Forbidden,
			"A drill doesn't renew personal logins, because that could end them in production. Log in to %s again in the drill.",
			s.toolID).With("reason", drill.Reason)
	}

	t, err := s.update(ctx, func(t tokens) bool {
		return t.Version == seen.Version && time.Now().After(t.RetryAt) && (t.Refresh != "" || !s.interactive())
	}, func(t tokens) tokens {
		t.Scopes = oauth.Union(t.Scopes, scopes)
		return s.request(t)
	})
	switch {
	case err != nil:
		return t, err
	case t.Failure != nil:
		return t, t.Failure.err()
	case t.Version == seen.Version, s.loggedOut(t):
		return t, s.loginRequired("")
	}
	return t, nil
}

// update changes the stored tokens under their lease if they are stale. It returns when ctx ends,
// but a change that has begun is completed.
func (s *server) update(ctx context.Context, stale func(tokens) bool, change func(tokens) tokens) (tokens, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var t tokens
	done := make(chan error, 1)
	if !s.start(func() {
		var err error
		t, err = s.stored.Renew(ctx, leaseTTL, stale, func(t tokens) (tokens, error) { return change(t), nil })
		done <- err
	}) {
		return tokens{}, storage.Closed()
	}
	select {
	case err := <-done:
		return t, err
	case <-time.After(maxWait):
		return tokens{}, fault.New(fault.Unavailable, "Timed out renewing the OAuth token of %s after %v; try again.",
			s.toolID, maxWait).
			With("service", s.url.Host)
	case <-ctx.Done():
		return tokens{}, fmt.Errorf("toolauth: interrupted while waiting for an OAuth token: %w", ctx.Err())
	}
}

// request asks the authorization server for the successor of t. A failure is part of the result.
func (s *server) request(t tokens) tokens {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	token, err := s.grant(ctx, &t)
	t.Version, t.Failure, t.RetryAt = rand.Text(), nil, time.Time{}
	if err == nil {
		t.Token = token
		return t
	}
	if errors.Is(err, oauth.ErrRefused) {
		if s.interactive() {
			if errors.Is(err, oauth.ErrDeadGrant) { // after other refusals, a corrected client can go on
				t.Refresh = ""
			}
			err = s.loginRequired(fault.Of(err).Message)
		} else {
			t.Scopes = nil // one of them may be the reason
		}
	}
	if !s.interactive() {
		t.Client = oauth.Client{} // the endpoint may have moved
	}
	t.RenewAt = t.Expiry // calls that still have a valid token must not wait for further attempts
	f := fault.Of(err)
	t.Failure = &failure{Code: f.Code, Message: f.Message, Details: f.Details}
	if f.RetryAfter > 0 {
		t.RetryAt = time.Now().Add(min(f.RetryAfter, maxBackoff))
	}
	return t
}

// grant makes the token request for t, and notes in t what it has discovered.
func (s *server) grant(ctx context.Context, t *tokens) (oauth.Token, error) {
	credentials, err := s.credentials()
	if err != nil {
		return oauth.Token{}, err
	}
	if t.Client.TokenURL == "" && s.OAuth.TokenURL != "" {
		t.Scopes = oauth.Union(s.OAuth.Scopes, t.Scopes)
		t.Client = oauth.Client{
			Credentials: credentials, TokenURL: s.OAuth.TokenURL, Issuer: cmp.Or(s.OAuth.Issuer, s.OAuth.TokenURL),
			Resource: s.url.Scheme + "://" + s.url.Host + s.url.EscapedPath(), OmitResource: true,
		}
		return t.Client.FirstToken(ctx, s.guarded(), t.Scopes)
	}
	if t.Client.TokenURL == "" {
		p, scopes, err := s.discover(ctx, t.Scopes)
		if err != nil {
			return oauth.Token{}, err
		}
		t.Client, t.Scopes = p.Client(credentials), scopes
	}
	if credentials.ID != "" {
		t.Client.Credentials = credentials // a secret can be replaced without a new login
	}
	if s.interactive() {
		if t.Client.LoginScope == "" { // old tokens lack it
			t.Client.LoginScope = strings.Join(t.Scopes, " ")
		}
		return t.Client.Refresh(ctx, s.guarded(), t.Refresh)
	}
	return t.Client.Token(ctx, s.guarded(), t.Scopes)
}
