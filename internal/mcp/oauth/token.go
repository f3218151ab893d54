package oauth

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"golang.org/x/net/http/httpguts"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/mask"
	"github.com/nexixai/agentos/internal/mcp"
	"github.com/nexixai/agentos/internal/signin"
)

// The methods of client authentication at a token endpoint.
const (
	methodNone  = "none"
	methodBasic = "client_secret_basic"
	methodPost  = "client_secret_post"
)

// Credentials identify a client. It has a secret, a private key in PEM, or neither.
type Credentials struct {
	ID         string `json:"id"`
	Secret     string `json:"secret,omitempty"`
	PrivateKey string `json:"private_key,omitempty"`
}

// Client has everything that a token request needs.
type Client struct {
	Credentials
	Method   string `json:"method"`
	Issuer   string `json:"issuer"`
	TokenURL string `json:"token_url"`
	Resource string `json:"resource"`
	// OmitResource means that the server has refused the resource, as Microsoft Entra does.
	OmitResource bool `json:"omit_resource,omitempty"`
	// LoginScope is the scope parameter of the login, and SendScope means that refreshes repeat it.
	// Entra requires that, whereas a server that has granted fewer scopes refuses it.
	LoginScope string `json:"login_scope,omitempty"`
	SendScope  bool   `json:"send_scope,omitempty"`
}

// Token is the result of a token request.
type Token struct {
	Access  string `json:"access,omitempty"`
	Refresh string `json:"refresh,omitempty"`
	// Expiry is when Access expires, and RenewAt a little earlier. Both are zero if that is unknown.
	Expiry  time.Time `json:"expiry,omitzero"`
	RenewAt time.Time `json:"renew_at,omitzero"`
}

// ErrRefused is in the chain of an error if repeating the token request would not help.
var ErrRefused = errors.New("oauth: the token request was refused")

// ErrDeadGrant is an ErrRefused for a grant that has expired or was revoked.
var ErrDeadGrant = fmt.Errorf("%w: the authorization has expired or was revoked", ErrRefused)

// errUnknownClient is an ErrRefused for a client that the server doesn't accept.
var errUnknownClient = fmt.Errorf("%w: the client is not accepted", ErrRefused)

// deadGrant matches how servers say so in an error's code and description.
var deadGrant = regexp.MustCompile(`^invalid_grant|(bad|invalid|expired|revoked|unknown).refresh.token|` +
	`refresh.token.{0,20}(invalid|expired|revoked|not found)`)

// Client returns the client with these credentials at p.
func (p *Provider) Client(credentials Credentials) Client {
	return Client{
		Credentials: credentials, Method: p.method(methodBasic, methodPost, methodNone),
		Issuer: p.meta.Issuer, TokenURL: p.meta.TokenEndpoint, Resource: p.Resource,
	}
}

// method returns the first of the methods that p supports, or else the first.
func (p *Provider) method(preferred ...string) string {
	supported := func(m string) bool { return slices.Contains(p.meta.TokenEndpointAuthMethodsSupported, m) }
	return preferred[max(slices.IndexFunc(preferred, supported), 0)]
}

// Token requests a token with the client credentials grant.
func (c *Client) Token(ctx context.Context, client mcp.Doer, scopes []string) (Token, error) {
	form := url.Values{}
	if len(scopes) > 0 {
		form.Set("scope", strings.Join(scopes, " "))
	}
	return c.request(ctx, client, form)
}

// FirstToken is Token for a server without metadata. It finds out how the server takes a client's
// secret, and c remembers that.
func (c *Client) FirstToken(ctx context.Context, client mcp.Doer, scopes []string) (Token, error) {
	c.Method = methodBasic
	token, err := c.Token(ctx, client, scopes)
	if !errors.Is(err, ErrRefused) || c.Secret == "" {
		return token, err
	}
	c.Method = methodPost
	token, second := c.Token(ctx, client, scopes)
	if second != nil && !strings.Contains(fault.Of(err).Message, "invalid_client") { // the first has the true reason
		return token, err
	}
	return token, second
}

// Refresh redeems a refresh token. The result has the same one unless the server rotates them.
func (c *Client) Refresh(ctx context.Context, client mcp.Doer, refreshToken string) (Token, error) {
	return c.request(ctx, client, url.Values{"grant_type": {"refresh_token"}, "refresh_token": {refreshToken}})
}

// request requests a token. If the presence or absence of the resource or the scope may be the reason
// for a refusal, it tries the other forms, and c remembers the one that succeeds.
func (c *Client) request(ctx context.Context, client mcp.Doer, form url.Values) (Token, error) {
	token, err := c.requestOnce(ctx, client, maps.Clone(form))
	if !errors.Is(err, ErrRefused) || errors.Is(err, ErrDeadGrant) {
		return token, err
	}
	named := strings.Contains(strings.ToLower(fault.Of(err).Message), "resource")
	if !named && !form.Has("refresh_token") {
		return token, err
	}
	for _, other := range c.otherForms(form.Has("refresh_token")) {
		token, otherErr := other.requestOnce(ctx, client, maps.Clone(form))
		if otherErr == nil {
			*c = other
			return token, nil
		}
		if named || signin.WantsScope(fault.Of(err).Message) { // the later refusal may have the true reason
			err = otherErr
		}
		if !errors.Is(otherErr, ErrRefused) || errors.Is(otherErr, ErrDeadGrant) {
			break
		}
	}
	return Token{}, err
}

// otherForms returns the variants of c with which to repeat a refused request, the likeliest first.
func (c *Client) otherForms(refresh bool) []Client {
	resource := *c
	resource.OmitResource = !c.OmitResource
	if !refresh || c.LoginScope == "" {
		return []Client{resource}
	}
	scope, both := *c, resource
	scope.SendScope, both.SendScope = !c.SendScope, !c.SendScope
	if c.OmitResource { // the server is known to refuse it
		return []Client{scope, both, resource}
	}
	return []Client{both, scope, resource}
}

// requestOnce makes exactly one token request, since a grant may be spent by it. All grants use
// package clientcredentials, because oauth2.Config can't add the resource to a refresh.
func (c *Client) requestOnce(ctx context.Context, client mcp.Doer, form url.Values) (Token, error) {
	if !c.OmitResource {
		form.Set("resource", c.Resource)
	}
	if c.SendScope {
		form.Set("scope", c.LoginScope)
	}
	config := clientcredentials.Config{
		ClientID: c.ID, TokenURL: c.TokenURL, EndpointParams: form, AuthStyle: oauth2.AuthStyleInParams,
	}
	if c.PrivateKey != "" {
		assertion, err := c.assertion()
		if err != nil {
			return Token{}, fault.New(fault.Internal, "Failed to sign the OAuth client assertion.").Because(err)
		}
		form.Set("client_assertion_type", "urn:ietf:params:oauth:client-assertion-type:jwt-bearer")
		form.Set("client_assertion", assertion)
	} else if c.Secret != "" && c.Method != methodNone {
		if config.ClientSecret = c.Secret; c.Method == methodBasic {
			config.AuthStyle = oauth2.AuthStyleInHeader
		}
	}
	t := &transport{client: client}
	got, err := config.Token(context.WithValue(ctx, oauth2.HTTPClient, t.httpClient()))
	if refusal, ok := errors.AsType[*oauth2.RetrieveError](err); ok {
		return Token{}, c.refused(refusal, form)
	}
	switch {
	case t.failure != nil:
		return Token{}, t.failure
	case err != nil || !httpguts.ValidHeaderFieldValue(got.AccessToken):
		return Token{}, fault.New(fault.Unavailable,
			"The authorization server %.200q returned an invalid token.", c.Issuer).With("service", c.Issuer)
	case max(len(got.AccessToken), len(got.RefreshToken)) > maxCredential:
		return Token{}, fault.New(fault.Unavailable,
			"The authorization server %.200q returned a token that exceeds %d bytes.",
			c.Issuer, maxCredential).With("service", c.Issuer)
	}
	token := Token{Access: got.AccessToken, Refresh: got.RefreshToken}
	if lifetime := time.Until(got.Expiry); lifetime > 0 {
		token.Expiry, token.RenewAt = got.Expiry, got.Expiry.Add(-min(lifetime/5, time.Minute))
	}
	return token, nil
}

// refused returns the error for a refusal, without the credentials that the server may have quoted.
func (c *Client) refused(refusal *oauth2.RetrieveError, form url.Values) error {
	code, text := refusal.ErrorCode, refusal.ErrorDescription
	basic := base64.StdEncoding.EncodeToString([]byte(url.QueryEscape(c.ID) + ":" + url.QueryEscape(c.Secret)))
	for _, secret := range []string{basic, c.Secret, form.Get("refresh_token"), form.Get("code"), form.Get("client_assertion")} {
		if secret != "" {
			ofAnyLength := strings.NewReplacer(secret, mask.Asterisks, url.QueryEscape(secret), mask.Asterisks)
			code = mask.Text(ofAnyLength.Replace(code), secret)
			text = mask.Text(ofAnyLength.Replace(text), secret)
		}
	}

	message := fmt.Sprintf("%.200q rejected the token request with status %d%s.",
		c.Issuer, refusal.Response.StatusCode, describe(code, text))
	status := refusal.Response.StatusCode
	fromProxy := code == "" && status != http.StatusBadRequest && status != http.StatusUnauthorized
	if fromProxy || code == "temporarily_unavailable" || code == "server_error" {
		return fault.New(fault.Unavailable, "%s", message).With("service", c.Issuer)
	}
	said := strings.ToLower(code + " " + text)
	wrongForm := form.Has("resource") && strings.Contains(said, "resource") || !form.Has("scope") && signin.WantsScope(said)
	if deadGrant.MatchString(said) && !wrongForm {
		return fault.New(fault.InvalidRequest, "%s", message).Because(ErrDeadGrant)
	}
	if code == "invalid_client" || code == "unauthorized_client" {
		return fault.New(fault.InvalidRequest, "%s", message).Because(errUnknownClient)
	}
	return fault.New(fault.InvalidRequest, "%s", message).Because(ErrRefused)
}

// describe quotes an OAuth error for a message.
func describe(code, text string) string {
	if text = strings.TrimSpace(code + " " + text); text == "" {
		return ""
	}
	return fmt.Sprintf(" (%.300q)", text)
}

// ValidPrivateKey reports whether text is an RSA or P-256 key in PKCS #8 PEM.
func ValidPrivateKey(text string) bool {
	_, err := newSigner(text)
	return err == nil
}

func newSigner(text string) (jose.Signer, error) {
	var key any
	if block, _ := pem.Decode([]byte(text)); block != nil {
		key, _ = x509.ParsePKCS8PrivateKey(block.Bytes) // refused below
	}
	if k, ok := key.(*ecdsa.PrivateKey); ok && k.Curve == elliptic.P256() {
		return jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: k}, nil)
	}
	if k, ok := key.(*rsa.PrivateKey); ok && k.N.BitLen() >= 2048 {
		return jose.NewSigner(jose.SigningKey{Algorithm: jose.RS256, Key: k}, nil)
	}
	return nil, errors.New("oauth: unsupported private key")
}

// assertion returns a JWT that authenticates the client once (RFC 7523, section 2.2).
func (c *Client) assertion() (string, error) {
	signer, err := newSigner(c.PrivateKey)
	if err != nil {
		return "", err
	}
	now := time.Now()
	return jwt.Signed(signer).Claims(jwt.Claims{
		Issuer: c.ID, Subject: c.ID, Audience: jwt.Audience{c.Issuer}, ID: rand.Text(),
		IssuedAt: jwt.NewNumericDate(now), Expiry: jwt.NewNumericDate(now.Add(time.Minute)),
	}).Serialize()
}
