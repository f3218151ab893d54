package toolauth

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/internal/credential"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/mcp/oauth"
	"github.com/nexixai/agentos/internal/signin"
	"github.com/nexixai/agentos/internal/strictjson"
)

// The grants by which a node gets tokens.
const (
	AuthorizationCode = "authorization_code"
	ClientCredentials = "client_credentials"
	// Personal is AuthorizationCode with a login for each principal.
	Personal = agent.PersonalGrant
)

// maxMember limits each text in a Config, in bytes.
const maxMember = 8 << 10

// Config is the member oauth of a tool's config.
type Config struct {
	// Grant is AuthorizationCode, Personal or ClientCredentials; "" means the first.
	Grant string `json:"grant,omitempty"`
	// ClientID may be left out with AuthorizationCode; each login then registers a client.
	ClientID string `json:"client_id,omitempty"`
	// ClientSecret or PrivateKey authenticates the client. In a stored tool, they are sealed.
	ClientSecret string `json:"client_secret,omitempty"`
	PrivateKey   string `json:"private_key,omitempty"`
	// Scopes replace those that the server asks for at first.
	Scopes []string `json:"scopes,omitempty"`
	// Issuer, if set, is the only authorization server that is accepted.
	Issuer string `json:"issuer,omitempty"`
	// TokenURL is the token endpoint for ClientCredentials. Without it, an MCP server is asked for it.
	TokenURL string `json:"token_url,omitempty"`
	// Prompt is sent with a login. Some servers issue a refresh token only with "consent".
	Prompt string `json:"prompt,omitempty"`
}

// serverConfig has the members of a tool's config that matter here.
type serverConfig struct {
	URL     string            `json:"url"`
	Headers map[string]string `json:"headers"`
	OAuth   *Config           `json:"oauth"`

	// sealedBinding is the binding of a tool whose URL is masked.
	sealedBinding string
}

// configOf returns the config of an MCP server, REST API or outside agent that uses OAuth, or nil for
// any other tool.
func configOf(t *agent.Tool) *serverConfig {
	if t == nil || t.IgnoresOAuth {
		return nil
	}

	var c serverConfig
	mayUseOAuth := t.IsServer() || t.Server != "" || t.Kind == agent.KindA2A
	if !mayUseOAuth || strictjson.Decode(t.Config, &c) != nil || c.OAuth == nil {
		return nil
	}

	c.sealedBinding = t.OAuthBinding
	return &c
}

// Binding returns agent.Tool.OAuthBinding for an open tool, or "" if that doesn't use OAuth.
func Binding(t *agent.Tool) string {
	if c := configOf(t); c != nil {
		return c.binding()
	}
	return ""
}

// binding identifies what tokens were issued for. They are dropped when it changes.
func (c *serverConfig) binding() string {
	if c.sealedBinding != "" {
		return c.sealedBinding
	}

	o := c.OAuth
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %t %q %q %q", c.URL, c.interactive(), o.ClientID, o.Issuer, o.Scopes))
	if o.TokenURL != "" {
		sum = sha256.Sum256(append(sum[:], o.TokenURL...))
	}
	if c.personal() {
		sum = sha256.Sum256(append(sum[:], Personal...))
	}
	return hex.EncodeToString(sum[:16])
}

// interactive reports whether a person has to log in.
func (c *serverConfig) interactive() bool { return c.OAuth.Grant != ClientCredentials }

// personal reports whether each principal has its own login.
func (c *serverConfig) personal() bool { return c.OAuth.Grant == Personal }

func (c *serverConfig) validate(kind string) error {
	const field = "tool.config.oauth"
	o, secret := c.OAuth, c.OAuth.ClientSecret+c.OAuth.PrivateKey
	for name := range c.Headers {
		if strings.EqualFold(name, "Authorization") {
			return fault.Invalid("tool.config.headers", "config.headers must not include Authorization when OAuth is configured.")
		}
	}

	noDiscovery := kind == agent.KindREST || kind == agent.KindA2A
	needsTokenURL := o.TokenURL != "" || noDiscovery
	switch {
	case c.URL == "":
		return fault.Invalid(field,
			"OAuth requires config.url. If the tool uses config.queue, configure credentials on its worker instead.")
	case o.Grant != "" && o.Grant != AuthorizationCode && o.Grant != ClientCredentials && o.Grant != Personal:
		return fault.Invalid(field+".grant", "oauth.grant must be %s, %s or %s.", AuthorizationCode, ClientCredentials, Personal)
	case c.interactive() && noDiscovery:
		return fault.Invalid(field+".grant", "oauth.grant must be %s for a tool of kind %s.", ClientCredentials, kind)
	case needsTokenURL && !oauth.Secure(o.TokenURL):
		return fault.Invalid(field+".token_url", "oauth.token_url must be the https URL of the token endpoint.")
	case max(len(o.ClientID), len(secret)) > maxMember:
		return fault.Invalid(field, "client_id, client_secret and private_key must each be at most %d bytes.", maxMember)
	case o.ClientSecret != "" && o.PrivateKey != "":
		return fault.Invalid(field, "client_secret and private_key must not both be set.")
	case secret == agent.ShownSecret:
		return fault.Invalid(field, "client_secret or private_key is set to the placeholder \"********\"; send the real value.")
	case o.ClientID == "" && (secret != "" || !c.interactive()):
		return fault.Invalid(field+".client_id", "client_id is required.")
	case secret == "" && !c.interactive():
		return fault.Invalid(field+".client_secret", "The OAuth grant type client_credentials requires client_secret or private_key.")
	case o.PrivateKey != "" && !oauth.ValidPrivateKey(o.PrivateKey):
		return fault.Invalid(field+".private_key",
			"private_key must be a PEM-encoded PKCS #8 key: either P-256, or RSA with at least 2048 bits.")
	case o.Issuer != "" && !oauth.Secure(o.Issuer):
		return fault.Invalid(field+".issuer", "The issuer must be an https URL.")
	case len(o.Scopes) > oauth.MaxScopes:
		return fault.Invalid(field+".scopes", "oauth.scopes must contain at most %d entries.", oauth.MaxScopes)
	case slices.ContainsFunc(o.Scopes, func(s string) bool { return !oauth.ValidScope(s) }):
		return fault.Invalid(field+".scopes", "An OAuth scope must be 1 to %d ASCII characters without spaces or quotes.",
			oauth.MaxScopeBytes)
	case o.Prompt != "" && !c.interactive():
		return fault.Invalid(field+".prompt", "oauth.prompt must not be set with the grant type client_credentials.")
	}
	return signin.CheckPrompt(field+".prompt", o.Prompt)
}

// Prepare validates the OAuth config of a tool that is being put, if it has one, and seals its secrets.
func (s *Service) Prepare(_ context.Context, t *agent.Tool) error {
	c := configOf(t)
	if c == nil {
		return nil
	}
	if c.interactive() {
		c.OAuth.TokenURL = "" // a login discovers it
	}
	if err := c.validate(t.Kind); err != nil {
		return err
	}
	server, err := s.server(t, c)
	if err != nil {
		return err
	}
	for _, secret := range []*string{&c.OAuth.ClientSecret, &c.OAuth.PrivateKey} {
		if *secret != "" {
			if *secret, err = server.seal("client", []byte(*secret)); err != nil {
				return err
			}
		}
	}
	return c.store(t)
}

// Unseal restores the secrets that Prepare has sealed. It leaves those that this node can't open.
func (s *Service) Unseal(t *agent.Tool) {
	c := configOf(t)
	if c == nil {
		return
	}
	server, err := s.server(t, c)
	if err != nil {
		return
	}
	if plain, err := server.credentials(); err == nil {
		c.OAuth.ClientSecret, c.OAuth.PrivateKey = plain.Secret, plain.PrivateKey
		_ = c.store(t) // configOf has decoded the config
	}
}

// store replaces the member oauth of t's config.
func (c *serverConfig) store(t *agent.Tool) error {
	var members map[string]json.RawMessage
	err := json.Unmarshal(t.Config, &members)
	if err != nil {
		return err
	}
	maps.DeleteFunc(members, func(name string, _ json.RawMessage) bool { return strings.EqualFold(name, "oauth") })
	if members["oauth"], err = json.Marshal(c.OAuth); err == nil {
		t.Config, err = json.Marshal(members)
	}
	return err
}

// purpose ties a sealed value to its tenant, tool and binding.
func (s *server) purpose(what string) string {
	return fmt.Sprintf("the OAuth %s of %s/%s/%s", what, s.tenantID, s.toolID, s.binding)
}

func (s *server) seal(what string, plain []byte) (string, error) {
	sealed, err := s.o.Seal.Seal(s.purpose(what), plain)
	return base64.RawURLEncoding.EncodeToString(sealed), err
}

func (s *server) open(seal credential.Seal, what, text string) ([]byte, error) {
	sealed, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || text == "" {
		return nil, err
	}
	return seal.Open(s.purpose(what), sealed)
}

// credentials returns the configured client with its secrets unsealed.
func (s *server) credentials() (oauth.Credentials, error) {
	secret, err := s.open(s.o.Seal, "client", s.OAuth.ClientSecret)
	if err != nil {
		return oauth.Credentials{}, err
	}
	key, err := s.open(s.o.Seal, "client", s.OAuth.PrivateKey)
	return oauth.Credentials{ID: s.OAuth.ClientID, Secret: string(secret), PrivateKey: string(key)}, err
}
