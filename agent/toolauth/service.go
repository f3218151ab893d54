// Package toolauth authorizes a node's requests to MCP servers, REST APIs and outside agents with OAuth. A tool
// has one set of tokens, which all runs of its tenant use, or with the grant Personal one set for each
// principal. They are sealed in the store, and renewed on demand by the node that first needs a new one; see
// package credential.
package toolauth

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/internal/credential"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/mcp"
	"github.com/nexixai/agentos/internal/mcp/oauth"
	"github.com/nexixai/agentos/storage"
)

// requestTimeout limits discovery together with the registration or token request that follows it.
const requestTimeout = 20 * time.Second

// Options configures a Service. Store, Commands, Client and Public are required.
type Options struct {
	Store    storage.Store
	Commands *Commands
	// Seal is nil on a node without the cluster's seal key, which can't use OAuth.
	Seal credential.Seal
	// Client makes requests to the hosts that a tool's config names, and Public those to hosts that
	// only a server has named. Like a redirect, a server must not lead the node into private networks.
	Client, Public mcp.Doer
	// Version is that of this program, for the servers.
	Version string
	// ConsoleURL returns where browsers find the console, without its path.
	ConsoleURL func() string
	// Drill says that the cluster is a copy, which must not use up the refresh tokens of personal logins.
	Drill bool
}

// Service obtains, stores and renews the tokens of tools. It is safe for concurrent use.
type Service struct {
	o Options

	mu       sync.Mutex
	closed   bool
	renewals sync.WaitGroup
}

// New returns a Service. Close it before the store.
func New(o Options) *Service { return &Service{o: o} }

// Close waits for the renewals in progress, whose refresh tokens would otherwise be lost.
func (s *Service) Close() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.renewals.Wait()
}

// start runs a renewal in the background, and reports false after Close.
func (s *Service) start(renew func()) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.closed {
		s.renewals.Go(renew)
	}
	return !s.closed
}

// server is one definition of an MCP server that uses OAuth.
type server struct {
	*Service
	*serverConfig
	tenantID, toolID, binding string
	owner                     string // of the personal login; "" with other grants
	url                       *url.URL
	outsideAgent              bool // the tool's kind is a2a
	stored                    credential.Record[tokens, *tokens]
	// cached is like stored.Get, but may lag behind other nodes.
	cached func(context.Context) ([]byte, error)
}

// server returns the server that t is, or that offers t.
func (s *Service) server(t *agent.Tool, c *serverConfig) (*server, error) {
	if s.o.Seal == nil {
		return nil, fault.New(fault.Unavailable,
			"OAuth requires a seal key to encrypt tokens; start this node with --seal-key-file.").
			With("service", "seal")
	}
	address, err := url.Parse(c.URL)
	if err != nil {
		return nil, fault.Invalid("tool.config.url", "config.url must be a valid URL.")
	}
	one := &server{
		Service: s, serverConfig: c, tenantID: t.TenantID, toolID: cmp.Or(t.Server, t.ID), binding: c.binding(), url: address,
		outsideAgent: t.Kind == agent.KindA2A,
	}
	one.stored = credential.Record[tokens, *tokens]{
		Seal: s.o.Seal, Purpose: one.purpose("tokens"), Swap: one.swap,
		Get: func(ctx context.Context) ([]byte, error) { return one.get(ctx, storage.Linearizable) },
	}
	one.cached = func(ctx context.Context) ([]byte, error) { return one.get(ctx, storage.Stale) }
	return one, nil
}

type doerFunc func(*http.Request) (*http.Response, error)

// Do implements mcp.Doer.
func (f doerFunc) Do(req *http.Request) (*http.Response, error) { return f(req) }

// guarded returns the client for discovery, registration and token requests.
func (s *server) guarded() mcp.Doer {
	return doerFunc(func(req *http.Request) (*http.Response, error) {
		issuer, err := url.Parse(cmp.Or(s.OAuth.TokenURL, s.OAuth.Issuer))
		if oauth.SameHost(req.URL, s.url) || err == nil && oauth.SameHost(req.URL, issuer) {
			return s.o.Client.Do(req)
		}
		resp, err := s.o.Public.Do(req)
		if fault.Is(err, fault.Forbidden) {
			err = fault.New(fault.Forbidden,
				"Refusing to send an OAuth request to the non-public address %.200s. If this is your authorization server, set "+
					"it as the tool's OAuth issuer.", req.URL.Host)
		}
		return resp, err
	})
}

// discover asks the server for its tools without a token, and follows the challenge to its
// authorization server. It also returns the scopes to request, which include earlier ones.
func (s *server) discover(ctx context.Context, earlier []string) (*oauth.Provider, []string, error) {
	var mu sync.Mutex
	var challenge *oauth.Challenge
	probe := doerFunc(func(req *http.Request) (*http.Response, error) {
		resp, err := s.o.Client.Do(req)
		if err == nil {
			mu.Lock()
			defer mu.Unlock()
			challenge = cmp.Or(challenge, oauth.ChallengeOf(resp))
		}
		return resp, err
	})
	session, err := mcp.Connect(ctx, mcp.Options{URL: s.URL, Client: probe, Headers: s.Headers, Version: s.o.Version})
	if err == nil {
		_, err = session.Tools(ctx)
		_ = session.Close()
	}
	mu.Lock()
	found := challenge
	mu.Unlock()
	if errors.Is(err, context.DeadlineExceeded) {
		return nil, nil, fault.New(fault.Timeout, "%.200s did not respond within %v.", s.url.Host, requestTimeout)
	}
	if found == nil && err != nil && !fault.Is(err, fault.InvalidRequest) {
		return nil, nil, err
	}
	p, err := oauth.Discover(ctx, s.guarded(), s.url, *cmp.Or(found, new(oauth.Challenge)), s.OAuth.Issuer)
	if err != nil {
		return nil, nil, err
	}
	if len(s.OAuth.Scopes) > 0 {
		return p, oauth.Union(s.OAuth.Scopes, earlier), nil
	}
	return p, oauth.Union(p.Scopes, earlier), nil
}
