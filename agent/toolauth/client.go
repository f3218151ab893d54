package toolauth

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/mask"
	"github.com/nexixai/agentos/internal/mcp"
	"github.com/nexixai/agentos/internal/mcp/oauth"
)

// ErrUnauthorized is in the chain of an error if a request had no effect, for lack of a valid token.
var ErrUnauthorized = errors.New("toolauth: failed to get a valid OAuth token")

// Client returns the client for the server that t is, or that offers t. It adds an access token
// to each request, and repeats a request once if the server wants another token. It adds its
// credentials to the mask.Set of the request's context.
func (s *Service) Client(t *agent.Tool) (mcp.Doer, error) {
	c := configOf(t)
	if c == nil {
		return s.o.Client, nil
	}
	if c.personal() {
		return nil, fault.New(fault.Internal, "%s must be called with a personal login", t.ID)
	}

	server, err := s.server(t, c)
	if err != nil {
		return nil, err
	}

	stored := t.Server != "" || t.Card != nil // a put has neither offered tools nor a card yet
	if !stored && !c.interactive() {
		server.keepInMemory()
	}
	return server, nil
}

// keepInMemory makes s independent of the store, for listing the tools of a definition that may not
// be stored yet. That also tests its client credentials.
func (s *server) keepInMemory() {
	var mu sync.Mutex
	var value []byte
	s.stored.Get = func(context.Context) ([]byte, error) {
		mu.Lock()
		defer mu.Unlock()
		return value, nil
	}
	s.stored.Swap = func(_ context.Context, old, next []byte) ([]byte, error) {
		mu.Lock()
		defer mu.Unlock()
		if slices.Equal(value, old) {
			value = next
		}
		return value, nil
	}
	s.cached = s.stored.Get
}

// Do implements mcp.Doer.
func (s *server) Do(req *http.Request) (*http.Response, error) {
	ctx := req.Context()
	if !oauth.SameOrigin(req.URL, s.url) {
		return nil, fault.New(fault.Forbidden, "Refusing to send the OAuth token for %.200s to a different host (%.200s).",
			s.url.Host, req.URL.Host)
	}
	t, err := s.current(ctx)
	for repeated := false; err == nil; repeated = true {
		var resp *http.Response
		if resp, err = s.send(req, t, repeated); err != nil {
			return nil, err
		}
		challenge := oauth.ChallengeOf(resp)
		if challenge == nil || repeated && mcp.RefusesSession(req, resp) { // a new token didn't help
			return resp, nil
		}
		_ = resp.Body.Close()
		t, err = s.answer(ctx, t, challenge, repeated, resp.StatusCode)
	}
	if ctx.Err() != nil {
		return nil, err
	}
	marked := *fault.Of(err)
	return nil, marked.Because(errors.Join(ErrUnauthorized, marked.Err))
}

func (s *server) send(req *http.Request, t tokens, repeated bool) (_ *http.Response, err error) {
	own := req.Clone(req.Context())
	own.Header.Set("Authorization", "Bearer "+t.Access)
	if repeated && req.GetBody != nil {
		if own.Body, err = req.GetBody(); err != nil {
			return nil, err
		}
	}

	if s.outsideAgent {
		own.GetBody = nil // so neither the transport nor a redirect sends a message again
	}

	// The server may be its own authorization server, and then knows more than the access token.
	credentials := mask.FromContext(req.Context())
	credentials.Add(t.Access, t.Refresh, t.Client.Secret, s.OAuth.ClientSecret)

	resp, err := s.o.Client.Do(own)
	if err != nil {
		return nil, err
	}

	challenges := resp.Header.Values("WWW-Authenticate") // their scopes are stored and shown
	for i, challenge := range challenges {
		challenges[i] = credentials.Text(challenge)
	}
	return resp, nil
}

// answer returns the tokens with which to repeat a refused request, or why there are none. status is
// that of the refusal.
func (s *server) answer(ctx context.Context, t tokens, c *oauth.Challenge, repeated bool, status int) (tokens, error) {
	why := fmt.Sprintf("%.200s rejected the access token.", s.url.Host)
	if c.StepUp {
		why = fmt.Sprintf("%.200s requires the OAuth scopes %.500q.", s.url.Host, strings.Join(c.Scopes, " "))
	}
	switch {
	case c.StepUp && s.interactive(): // only a person can grant more; the next login asks for it
		lacking := func(t tokens) bool {
			return !s.loggedOut(t) && len(oauth.Union(t.Scopes, c.Scopes)) > len(t.Scopes)
		}
		if _, err := s.update(ctx, lacking, func(t tokens) tokens {
			t.Scopes = oauth.Union(t.Scopes, c.Scopes)
			return t
		}); err != nil {
			return t, err
		}
		return t, s.loginRequired(why)
	case repeated && s.interactive():
		return t, s.loginRequired(why)
	case repeated || c.StepUp && len(s.OAuth.Scopes) > 0: // configured scopes are a limit
		refusal := fault.New(fault.InvalidRequest, "%s Check the OAuth client and scopes of %s.", why, s.toolID)
		if s.outsideAgent { // its card may be at another path
			refusal = refusal.With("status", status)
		}
		return t, refusal
	case c.StepUp:
		return s.renew(ctx, t, c.Scopes)
	}
	return s.renew(ctx, t, nil)
}
