package toolauth

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/internal/credential"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/mcp/oauth"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// loginTTL is how long a person has for a login.
const loginTTL = 10 * time.Minute

// Login is a login that has begun.
type Login struct {
	AuthorizationURL string `json:"authorization_url"`
	State            string `json:"state"`
	// Attempt is sealed, and lets any node complete the login; nothing is stored until then.
	Attempt   string    `json:"attempt"`
	ExpiresAt time.Time `json:"expires_at"`
}

// Callback is a Login's Attempt with the parameters that the browser brought back.
type Callback struct {
	Attempt string `json:"attempt"`
	Code    string `json:"code"`
	State   string `json:"state"`
	Issuer  string `json:"iss,omitempty"`
}

// attempt is the content of Login.Attempt.
type attempt struct {
	*oauth.Attempt
	Principal string    `json:"principal"`
	Expiry    time.Time `json:"expiry"`
}

// loginServer returns the server that a login is for, and its tokens.
func (s *Service) loginServer(ctx context.Context, auth *tenancy.Auth, toolID string) (*server, tokens, error) {
	var t *agent.Tool
	err := s.o.Store.View(ctx, storage.Read{Consistency: storage.Linearizable}, func(v storage.Snapshot) (err error) {
		t, err = s.o.Commands.tools.Tool(v, auth.TenantID, toolID)
		return err
	})
	if err != nil {
		return nil, tokens{}, err
	}

	t = agent.OpenTool(s.o.Seal, t)
	c := configOf(t)
	if c == nil || !c.interactive() {
		return nil, tokens{}, fault.New(fault.Conflict,
			"Cannot log in to %s: it must be an MCP tool with the OAuth grant type %s or %s.",
			toolID, AuthorizationCode, Personal).With("field", "tool_id")
	}
	if !c.personal() && !auth.Has(tenancy.ToolsWrite) { // the grant may have changed since the caller was admitted
		return nil, tokens{}, fault.New(fault.Forbidden, "A login that all runs share must be made with the scope %s.",
			tenancy.ToolsWrite).With("scope", string(tenancy.ToolsWrite))
	}

	server, err := s.serverFor(t, c, agent.LoginOwner(auth))
	if err == nil {
		err = agent.CheckOpen(t)
	}
	if err != nil {
		return nil, tokens{}, err
	}
	current, err := server.load(ctx)
	if err != nil && c.personal() { // a login that can't be read must be replaceable
		return server, tokens{}, nil
	}
	return server, current, err
}

// BeginLogin starts a login, after which the browser is sent to redirect. The tool's tokens stay valid.
func (s *Service) BeginLogin(ctx context.Context, by tenancy.Actor, toolID, redirect string) (*Login, error) {
	server, current, err := s.loginServer(ctx, by.Auth, toolID)
	if err != nil {
		return nil, err
	}
	if !oauth.Secure(redirect) {
		return nil, fault.Invalid("login.redirect_uri", "redirect_uri must be an https URL, or an http URL with a loopback address.")
	}
	credentials, err := server.credentials()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	p, scopes, err := server.discover(ctx, current.Scopes)
	if err != nil {
		return nil, err
	}
	begun, address, err := p.Begin(ctx, server.guarded(), credentials, redirect, server.OAuth.Prompt, scopes,
		server.registrations(redirect))
	if err != nil {
		return nil, err
	}
	expiry := time.Now().Add(loginTTL).UTC().Truncate(time.Second)
	login := &Login{AuthorizationURL: address, State: begun.State, ExpiresAt: expiry}
	plain, err := json.Marshal(attempt{Attempt: begun, Principal: by.Auth.Principal.ID, Expiry: expiry})
	if err == nil {
		login.Attempt, err = server.seal(server.owned("login"), plain)
	}
	return login, err
}

// CompleteLogin redeems the code of a login that the same principal has begun, and stores the tokens.
// Repeating it has no effect.
func (s *Service) CompleteLogin(ctx context.Context, by tenancy.Actor, toolID string, back Callback) (index uint64, err error) {
	server, current, err := s.loginServer(ctx, by.Auth, toolID)
	if err != nil {
		return 0, err
	}
	var a attempt
	plain, err := server.open(credential.ActiveOnly(s.o.Seal), server.owned("login"), back.Attempt)
	if err != nil || json.Unmarshal(plain, &a) != nil || a.Principal != by.Auth.Principal.ID || reached(a.Expiry) {
		return 0, fault.Invalid("login.attempt",
			"The tool's OAuth login is invalid or has expired. Start a new login, and complete it as the same user within %v.",
			loginTTL)
	}
	if current.Login == a.State {
		return 0, nil
	}
	bounded, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	token, err := a.Finish(bounded, server.guarded(), back.Code, back.State, back.Issuer)
	if err != nil {
		return 0, err
	}
	sealed, err := server.stored.Encode(tokens{
		Token: token, Version: rand.Text(), Client: a.Client, Scopes: a.Scopes, Login: a.State,
	})
	if err != nil {
		return 0, err
	}

	ch := change{By: by.ForTenant(), ToolID: toolID, record: record{server.binding, sealed}}
	if server.personal() {
		_, index, err = s.o.Commands.personal.login.Do(ctx, s.o.Store, id.New(id.Command),
			personalChange{change: ch, Owner: server.owner, Epoch: rand.Text()})
		return index, err
	}

	_, index, err = s.o.Commands.login.Do(ctx, s.o.Store, id.New(id.Command), ch)
	return index, err
}
