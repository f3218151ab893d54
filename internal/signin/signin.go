// Package signin signs people in with an OpenID provider, by a browser or by another device, and renews and revokes what they got.
//
// It judges no token: whoever gets it does.
package signin

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"
)

// maxDocument is the size of the largest discovery document that is read, in bytes.
const maxDocument = 1 << 20

// Options describe a provider and how it knows this program. Issuer, ClientID and HTTP are required.
type Options struct {
	Issuer                 string // its URL
	ClientID, ClientSecret string
	Scopes                 []string
	Prompt                 string // for sign-ins by a browser; "" sends none
	HTTP                   *http.Client
}

// Provider signs people in. It is safe for concurrent use.
type Provider struct {
	config oauth2.Config
	http   *http.Client
	prompt string
	// revocationURL is where tokens are revoked; "" if the provider names no such endpoint.
	revocationURL string
}

// Session is what somebody who has signed in has.
type Session struct {
	// Token is the ID token.
	Token string `json:"token"`
	// Refresh gets the next token; "" if the provider gives none.
	Refresh string    `json:"refresh_token,omitempty"`
	Ends    time.Time `json:"expires_at"`
}

// Attempt is a sign-in that has begun. Whoever finishes it needs it unchanged, and nobody else may see it but for its URL.
type Attempt struct {
	URL      string `json:"-"` // to open in a browser
	Redirect string `json:"redirect"`
	State    string `json:"state"`
	Nonce    string `json:"nonce"`
	Verifier string `json:"verifier"`
}

// Refusal is what an issuer says when it signs somebody not in. Its texts are the issuer's own, and are no markup.
type Refusal struct{ Code, Description string }

// Error implements error.
func (r *Refusal) Error() string {
	return fmt.Sprintf("the issuer rejected the request: %.100q %.300q", r.Code, r.Description)
}

// Discover asks an issuer where it signs people in.
func Discover(ctx context.Context, o Options) (*Provider, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimSuffix(o.Issuer, "/")+"/.well-known/openid-configuration", nil)
	if err != nil {
		return nil, err
	}
	resp, err := o.HTTP.Do(req)
	if err != nil {
		return nil, fmt.Errorf("failed to reach the OIDC issuer: %w", err)
	}
	defer resp.Body.Close()
	raw, err := io.ReadAll(io.LimitReader(resp.Body, maxDocument))
	if err != nil || resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("failed to read the OIDC issuer's discovery document (status %d)", resp.StatusCode)
	}
	endpoints, err := ParseEndpoints(raw, o.Issuer)
	if err != nil {
		return nil, err
	}
	// Left to itself, the library repeats every refused request with the other style, by when a code
	// may be spent.
	if endpoints.AuthStyle = oauth2.AuthStyleInHeader; o.ClientSecret == "" || takesFormOnly(raw) {
		endpoints.AuthStyle = oauth2.AuthStyleInParams
	}
	config := oauth2.Config{ClientID: o.ClientID, ClientSecret: o.ClientSecret, Scopes: o.Scopes, Endpoint: endpoints}
	return &Provider{http: o.HTTP, config: config, prompt: o.Prompt, revocationURL: revocationEndpoint(raw)}, nil
}

// takesFormOnly reports whether a discovery document wants secrets in the form, and not in the header.
func takesFormOnly(raw []byte) bool {
	var doc struct {
		Methods []string `json:"token_endpoint_auth_methods_supported"`
	}
	return json.Unmarshal(raw, &doc) == nil &&
		slices.Contains(doc.Methods, "client_secret_post") && !slices.Contains(doc.Methods, "client_secret_basic")
}

// ParseEndpoints returns the endpoints in an issuer's discovery document. What it says about PKCE is not asked: it is used in any case.
func ParseEndpoints(raw []byte, issuer string) (e oauth2.Endpoint, err error) {
	var doc struct {
		Issuer string `json:"issuer"`
		Auth   string `json:"authorization_endpoint"`
		Token  string `json:"token_endpoint"`
		Device string `json:"device_authorization_endpoint"`
	}
	if err := json.Unmarshal(raw, &doc); err != nil {
		return e, fmt.Errorf("the OIDC discovery document of %s is malformed", issuer)
	}
	if doc.Issuer != issuer {
		return e, fmt.Errorf("the OIDC discovery document of %s names a different issuer; check the issuer URL", issuer)
	}
	for _, address := range []string{doc.Auth, doc.Token, doc.Device} {
		if u, err := url.Parse(address); err != nil || address != "" && (u.Scheme != "https" && u.Scheme != "http" || u.Host == "") {
			return e, errors.New("the OIDC issuer's discovery document has an invalid endpoint URL")
		}
	}
	if doc.Auth == "" || doc.Token == "" {
		return e, errors.New("the OIDC issuer does not support browser sign-in")
	}
	return oauth2.Endpoint{AuthURL: doc.Auth, TokenURL: doc.Token, DeviceAuthURL: doc.Device}, nil
}

// Begin begins a sign-in by a browser, which the issuer sends to redirect afterwards.
func (p *Provider) Begin(redirect string) Attempt {
	a := Attempt{Redirect: redirect, State: rand.Text(), Nonce: rand.Text(), Verifier: oauth2.GenerateVerifier()}
	config := p.config
	config.RedirectURL = redirect
	params := []oauth2.AuthCodeOption{oauth2.S256ChallengeOption(a.Verifier), oauth2.SetAuthURLParam("nonce", a.Nonce)}
	if p.prompt != "" {
		params = append(params, oauth2.SetAuthURLParam("prompt", p.prompt))
	}
	a.URL = config.AuthCodeURL(a.State, params...)
	return a
}

// Finish ends a sign-in with the parameters that the browser brought back.
func (p *Provider) Finish(ctx context.Context, a Attempt, back url.Values) (*Session, error) {
	if a.State == "" || subtle.ConstantTimeCompare([]byte(back.Get("state")), []byte(a.State)) == 0 {
		return nil, errors.New("the OIDC state parameter does not match this sign-in attempt; sign in again")
	}
	if reason := back.Get("error"); reason != "" {
		return nil, &Refusal{reason, back.Get("error_description")}
	}
	token, err := p.request(func(config oauth2.Config) (*oauth2.Token, error) {
		config.RedirectURL = a.Redirect
		return config.Exchange(p.with(ctx), back.Get("code"), oauth2.VerifierOption(a.Verifier))
	})
	if err != nil {
		return nil, explain(err)
	}
	s, nonce, err := session(token)
	if err == nil && nonce != a.Nonce {
		err = errors.New("the OIDC ID token does not match this sign-in attempt; sign in again")
	}
	return s, err
}

// Device signs somebody in who opens a page elsewhere. show gets its address and the code to type there. It returns when that has happened,
// or when the code or ctx ends.
func (p *Provider) Device(ctx context.Context, show func(address, code string)) (*Session, error) {
	if p.config.Endpoint.DeviceAuthURL == "" {
		return nil, errors.New("the OIDC issuer does not support device code sign-in")
	}
	ctx = p.with(ctx)
	verifier := oauth2.GenerateVerifier() // RFC 8628 has no PKCE, but Keycloak can require it
	asked, err := p.config.DeviceAuth(ctx, oauth2.S256ChallengeOption(verifier))
	if err != nil {
		return nil, explain(err)
	}
	show(asked.VerificationURI, asked.UserCode)
	token, err := p.request(func(config oauth2.Config) (*oauth2.Token, error) {
		return config.DeviceAccessToken(ctx, asked, oauth2.VerifierOption(verifier))
	})
	if err != nil {
		return nil, explain(err)
	}
	s, _, err := session(token)
	return s, err
}

// Renew returns the next session of somebody.
func (p *Provider) Renew(ctx context.Context, s *Session) (*Session, error) {
	if s.Refresh == "" {
		return nil, errors.New("the login session has expired")
	}
	token, err := p.request(func(config oauth2.Config) (*oauth2.Token, error) {
		return config.TokenSource(p.with(ctx), &oauth2.Token{RefreshToken: s.Refresh}).Token()
	})
	if refused, ok := errors.AsType[*oauth2.RetrieveError](err); ok && WantsScope(refused.ErrorDescription) {
		token, err = p.request(func(config oauth2.Config) (*oauth2.Token, error) {
			scoped := clientcredentials.Config{ // oauth2.Config can't add the scope to a refresh
				ClientID: config.ClientID, ClientSecret: config.ClientSecret, Scopes: config.Scopes,
				TokenURL: config.Endpoint.TokenURL, AuthStyle: config.Endpoint.AuthStyle,
				EndpointParams: url.Values{"grant_type": {"refresh_token"}, "refresh_token": {s.Refresh}},
			}
			return scoped.Token(p.with(ctx))
		})
	}
	if err != nil {
		return nil, explain(err)
	}
	next, _, err := session(token)
	return next, err
}

// request asks the token endpoint. If that doesn't recognise a client with a secret in the header,
// it gets the secret in the form.
func (p *Provider) request(ask func(oauth2.Config) (*oauth2.Token, error)) (*oauth2.Token, error) {
	config := p.config
	token, err := ask(config)
	if config.Endpoint.AuthStyle == oauth2.AuthStyleInParams || !unknownClient(err) {
		return token, err
	}
	config.Endpoint.AuthStyle = oauth2.AuthStyleInParams
	token, again := ask(config)
	if refused, ok := errors.AsType[*oauth2.RetrieveError](again); ok && refused.ErrorCode == "invalid_grant" {
		return nil, err // the first request may have spent the grant
	}
	return token, again
}

// unknownClient reports whether a refusal may mean that the issuer has not found the client's credentials.
func unknownClient(err error) bool {
	refused, ok := errors.AsType[*oauth2.RetrieveError](err)
	if !ok || refused.Response.StatusCode >= 500 || refused.Response.StatusCode == http.StatusTooManyRequests {
		return false
	}
	return slices.Contains([]string{"", "invalid_client", "unauthorized_client", "invalid_request"}, refused.ErrorCode)
}

func (p *Provider) with(ctx context.Context) context.Context {
	return context.WithValue(ctx, oauth2.HTTPClient, p.http)
}

// explain returns what the issuer says of a failure, without the body of its answer, which may hold tokens.
func explain(err error) error {
	if refused, ok := errors.AsType[*oauth2.RetrieveError](err); ok {
		return &Refusal{refused.ErrorCode, refused.ErrorDescription}
	}
	return err
}

// session returns what is in an issuer's answer, and the nonce of its ID token.
func session(token *oauth2.Token) (s *Session, nonce string, err error) {
	text, _ := token.Extra("id_token").(string)
	if text == "" {
		return nil, "", errors.New("the OIDC issuer returned no ID token")
	}
	ends, nonce, err := ParseIDToken(text)
	return &Session{Token: text, Refresh: token.RefreshToken, Ends: ends}, nonce, err
}

// ParseIDToken returns when an ID token ends, and its nonce. It checks no signature: the token came from the issuer itself, over TLS (OpenID
// Connect Core 1.0, section 3.1.3.7), and proves nothing until a node has checked it.
func ParseIDToken(token string) (ends time.Time, nonce string, err error) {
	var claims struct {
		Expires float64 `json:"exp"`
		Nonce   string  `json:"nonce"`
	}
	parts := strings.Split(token, ".")
	if len(parts) != 3 {
		return ends, "", errors.New("the issuer's ID token is not a JWT")
	}
	raw, err := base64.RawURLEncoding.DecodeString(parts[1])
	if err == nil {
		err = json.Unmarshal(raw, &claims)
	}
	if err != nil || claims.Expires < 1 || claims.Expires > 1<<37 {
		return ends, "", errors.New("failed to decode the issuer's ID token")
	}
	return time.Unix(int64(claims.Expires), 0).UTC(), claims.Nonce, nil
}
