package oauth

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/modelcontextprotocol/go-sdk/oauthex"
	"golang.org/x/oauth2"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/mcp"
)

// Attempt is an authorization code flow that has begun. It is secret, except for State.
type Attempt struct {
	Client   Client   `json:"client"`
	Scopes   []string `json:"scopes,omitempty"`
	Redirect string   `json:"redirect"`
	State    string   `json:"state"`
	Verifier string   `json:"verifier"`
	// NamesIssuer means that the authorization server names itself in its responses (RFC 9207).
	NamesIssuer bool `json:"names_issuer,omitempty"`
	// IssuerAlias is the MCP server's name for the authorization server, if its metadata has another.
	IssuerAlias string `json:"issuer_alias,omitempty"`
}

// acceptsIssuer reports whether an authorization response with this iss, which may be "", is from the
// server that the attempt began with.
func (a *Attempt) acceptsIssuer(issuer string) bool {
	if issuer == "" {
		return !a.NamesIssuer
	}
	return issuer == a.Client.Issuer || issuer == a.IssuerAlias || isTenantOf(a.Client.Issuer, issuer)
}

// Begin starts an authorization code flow with PKCE, and returns the URL to open in a browser.
// Without an id in credentials, it registers a new client: servers drop registrations silently, and
// the redirect's port differs between logins. If known is not nil, it may supply that client instead.
func (p *Provider) Begin(
	ctx context.Context, client mcp.Doer, credentials Credentials, redirect, prompt string, scopes []string, known Registrations,
) (_ *Attempt, address string, err error) {
	if err := requireSecure("authorization endpoint", p.meta.AuthorizationEndpoint); err != nil {
		return nil, "", err
	}
	// Some servers support PKCE without saying so, so only a list without S256 is refused.
	if methods := p.meta.CodeChallengeMethodsSupported; len(methods) > 0 && !slices.Contains(methods, "S256") {
		return nil, "", fault.New(fault.InvalidRequest,
			"The authorization server %.200q does not support PKCE with S256, which is required for login.", p.meta.Issuer)
	}
	a := &Attempt{
		Client: p.Client(credentials), Scopes: scopes, Redirect: redirect, State: rand.Text(),
		Verifier: oauth2.GenerateVerifier(), NamesIssuer: p.meta.AuthorizationResponseIssParameterSupported,
	}
	if !sameIssuer(p.named, p.meta.Issuer) {
		a.IssuerAlias = p.named
	}

	hasOfflineScope := slices.Contains(p.meta.ScopesSupported, "offline_access")
	if hasOfflineScope {
		scopes = Union(scopes, []string{"offline_access"})
	}
	if credentials.ID == "" {
		if a.Client, err = p.registered(ctx, client, redirect, scopes, known); err != nil {
			return nil, "", err
		}
	}
	config := oauth2.Config{
		ClientID: a.Client.ID, RedirectURL: redirect, Scopes: scopes,
		Endpoint: oauth2.Endpoint{AuthURL: p.meta.AuthorizationEndpoint},
	}
	a.Client.LoginScope = strings.Join(scopes, " ")
	params := []oauth2.AuthCodeOption{oauth2.S256ChallengeOption(a.Verifier), oauth2.SetAuthURLParam("resource", p.Resource)}
	if prompt != "" {
		params = append(params, oauth2.SetAuthURLParam("prompt", prompt))
	}
	if !hasOfflineScope { // Google's way to ask for a refresh token; others ignore it (RFC 6749, section 3.1)
		params = append(params, oauth2.AccessTypeOffline)
	}
	return a, config.AuthCodeURL(a.State, params...), nil
}

// Registrations returns the client that was registered under a key, or else calls register.
type Registrations func(ctx context.Context, key string, register func() (Client, error)) (Client, error)

// registered returns a client that was registered at p for exactly this redirect and these scopes.
func (p *Provider) registered(
	ctx context.Context, client mcp.Doer, redirect string, scopes []string, known Registrations,
) (Client, error) {
	register := func() (Client, error) { return p.register(ctx, client, redirect, scopes) }
	if known == nil {
		return register()
	}

	names := []string{p.meta.Issuer, p.meta.TokenEndpoint, p.Resource, redirect}
	key := sha256.Sum256(fmt.Appendf(nil, "%q %q", names, slices.Sorted(slices.Values(scopes))))
	return known(ctx, fmt.Sprintf("%x", key), register)
}

// Dropped reports whether the authorization server has forgotten c. During a login, only the browser
// would learn that. So Dropped presents a random code, and looks at the reason for the refusal.
func (c *Client) Dropped(ctx context.Context, client mcp.Doer, redirect string) bool {
	_, err := c.requestOnce(ctx, client, url.Values{
		"grant_type": {"authorization_code"}, "code": {rand.Text()}, "redirect_uri": {redirect},
		"code_verifier": {oauth2.GenerateVerifier()},
	})
	return errors.Is(err, errUnknownClient)
}

// register registers a client dynamically (RFC 7591).
func (p *Provider) register(ctx context.Context, client mcp.Doer, redirect string, scopes []string) (Client, error) {
	refused := func(why string) (Client, error) {
		return Client{}, fault.Invalid("tool.config.oauth.client_id",
			"The authorization server %.200q %s. Register an OAuth client manually, and set config.oauth.client_id.", p.meta.Issuer, why)
	}
	if !Secure(p.meta.RegistrationEndpoint) {
		return refused("does not support client registration")
	}
	asked := &oauthex.ClientRegistrationMetadata{
		ClientName: "AgentOS", RedirectURIs: []string{redirect}, Scope: strings.Join(scopes, " "),
		GrantTypes: []string{"authorization_code", "refresh_token"}, ResponseTypes: []string{"code"},
		TokenEndpointAuthMethod: p.method(methodNone, methodBasic, methodPost), ApplicationType: "web",
	}
	if u, err := url.Parse(redirect); err == nil && u.Scheme == "http" && loopback(u) {
		asked.ApplicationType = "native"
	}
	t := &transport{client: client}
	got, err := oauthex.RegisterClient(ctx, p.meta.RegistrationEndpoint, asked, t.httpClient())
	if reason, ok := errors.AsType[*oauthex.ClientRegistrationError](err); ok {
		return refused("rejected the client registration" + describe(reason.ErrorCode, reason.ErrorDescription))
	}
	switch {
	case t.failure != nil:
		return Client{}, t.failure
	case err != nil || len(got.ClientID) > maxURL || len(got.ClientSecret) > maxCredential:
		return refused("did not return a valid client registration")
	}
	c := p.Client(Credentials{ID: got.ClientID, Secret: got.ClientSecret})
	if slices.Contains([]string{methodNone, methodBasic, methodPost}, got.TokenEndpointAuthMethod) {
		c.Method = got.TokenEndpointAuthMethod
	}
	return c, nil
}

// Finish redeems the code of an authorization response, whose other parameters are state and issuer.
func (a *Attempt) Finish(ctx context.Context, client mcp.Doer, code, state, issuer string) (Token, error) {
	switch {
	case state != a.State:
		return Token{}, fault.Invalid("login.state",
			"The OAuth state parameter does not match this login attempt; start the login again.")
	case code == "":
		return Token{}, fault.Invalid("login.code", "Cannot complete the OAuth login: the authorization code is missing.")
	case !a.acceptsIssuer(issuer):
		return Token{}, fault.Invalid("login.iss", "OAuth issuer mismatch: got %.200q, expected %.200q.", issuer, a.Client.Issuer)
	}
	return a.Client.request(ctx, client, url.Values{
		"grant_type": {"authorization_code"}, "code": {code}, "redirect_uri": {a.Redirect}, "code_verifier": {a.Verifier},
	})
}
