package oidc

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/netscope"
	"github.com/nexixai/agentos/internal/safehttp"
	"github.com/nexixai/agentos/internal/signin"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/tenancy"
)

// Limits on what an issuer may contain.
const (
	maxIssuers   = 50
	maxAudiences = 20
	maxRules     = 200
	maxScopes    = 20
	maxText      = 1024     // bytes of a URL, an audience, or the name or a value of a claim
	maxCA        = 64 << 10 // bytes of the CA certificates
)

// validID is the form of an issuer's id. It has no dot, because it is the first part of the principals' ids and ends at their first dot.
var validID = regexp.MustCompile(`^[a-z0-9][a-z0-9-]{0,31}$`)

// Issuer is an identity provider whose tokens are accepted.
type Issuer struct {
	ID string `json:"issuer_id"`
	// URL is the claim iss of its tokens, letter by letter. Its discovery document is below it.
	URL string `json:"url"`
	// Audiences are the values of the claim aud that are meant for this cluster.
	Audiences []string `json:"audiences"`
	// CACertificate holds the PEM certificates of the authorities that the issuer's own certificate may come from; "" means those that
	// the node's machine trusts.
	CACertificate string `json:"ca_certificate,omitempty"`
	// KeysURL is where its keys are; "" means where its discovery document says.
	KeysURL string `json:"keys_url,omitempty"`
	// TokenFile is the path of a file, on every node, with a bearer token for reading the discovery document and the keys.
	TokenFile string `json:"token_file,omitempty"`
	// Rules decide what a token may do. The first one that fits counts.
	Rules []Rule `json:"rules"`
	// Login lets people sign in with it; nil if only programs send its tokens.
	Login *Login `json:"login,omitempty"`
	// MCP lets MCP clients sign in with it; it may be nil.
	MCP       *MCP      `json:"mcp,omitempty"`
	CreatedAt time.Time `json:"created_at,omitzero"`
	UpdatedAt time.Time `json:"updated_at,omitzero"`
}

// Login says how people sign in with an issuer. What they then send is the ID token, which only their program's audience gets.
type Login struct {
	ClientID string `json:"client_id"` // one of the audiences
	// Scopes are asked for in addition to openid and profile. Many issuers refresh a sign-in only with offline_access.
	Scopes []string `json:"scopes,omitempty"`
	// ConsoleURL is where browsers find the console, without its path; "" offers the issuer at the command line alone.
	ConsoleURL string `json:"console_url,omitempty"`
	// AdminConsoleURL is the same for the console of the admin listener; "" sends its browsers to ConsoleURL.
	AdminConsoleURL string `json:"admin_console_url,omitempty"`
	// Prompt is sent when a browser signs in. Some issuers grant offline_access only with "consent".
	Prompt string `json:"prompt,omitempty"`
}

func (l *Login) validate(audiences []string) error {
	if !slices.Contains(audiences, l.ClientID) {
		return fault.Invalid("issuer.login.client_id", "The issuer's \"audiences\" list must include the value of login.client_id.")
	}
	if len(l.Scopes) > maxScopes || slices.ContainsFunc(l.Scopes, func(s string) bool { return s == "" || len(s) > maxText || strings.ContainsAny(s, " \t\r\n") }) {
		return fault.Invalid("issuer.login.scopes", "login.scopes must contain at most %d scopes, each a single word.", maxScopes)
	}
	if err := signin.CheckPrompt("issuer.login.prompt", l.Prompt); err != nil {
		return err
	}
	if err := checkConsole("console_url", l.ConsoleURL, "https://agentos.example.com"); err != nil {
		return err
	}
	return checkConsole("admin_console_url", l.AdminConsoleURL, "https://127.0.0.1:8424")
}

// adminConsole returns where people who sign in on the admin listener come back to, or "".
func (l *Login) adminConsole() string { return cmp.Or(l.AdminConsoleURL, l.ConsoleURL) }

// checkConsole accepts addresses to which an issuer can send people back with a code that only the console may see.
func checkConsole(name, text, example string) error {
	if text == "" {
		return nil
	}

	field := "issuer.login." + name
	u, err := url.Parse(text)
	if err != nil || strings.Trim(u.Path, "/") != "" {
		return fault.Invalid(field, "%s must be the console's URL without a path, such as %s.", name, example)
	}
	return checkURL(field, text)
}

// validate checks an issuer that by puts, and restricts the policy contexts of its rules to by's.
func (i *Issuer) validate(by *tenancy.Auth) error {
	if !validID.MatchString(i.ID) {
		return fault.Invalid("issuer_id", "issuer_id must be 1 to 32 characters of [a-z0-9-], and begin with a letter or a digit.")
	}
	if err := checkURL("issuer.url", i.URL); err != nil {
		return err
	}
	if i.KeysURL != "" {
		if err := checkKeysURL("issuer.keys_url", i.KeysURL); err != nil {
			return err
		}
	}
	if len(i.Audiences) == 0 || len(i.Audiences) > maxAudiences || slices.ContainsFunc(i.Audiences, func(a string) bool { return a == "" || len(a) > maxText }) {
		return fault.Invalid("issuer.audiences", "audiences must contain 1 to %d non-empty entries.", maxAudiences)
	}
	if i.Login != nil {
		if err := i.Login.validate(i.Audiences); err != nil {
			return err
		}
	}
	if i.MCP != nil {
		if err := i.MCP.validate(); err != nil {
			return err
		}
	}
	if i.TokenFile != "" && !filepath.IsAbs(i.TokenFile) {
		return fault.Invalid("issuer.token_file", "token_file must be the absolute path of a file that every node can read.")
	}
	if _, err := i.authorities(); err != nil {
		return err
	}
	if len(i.Rules) == 0 || len(i.Rules) > maxRules {
		return fault.Invalid("issuer.rules", "An OIDC issuer must have 1 to %d rules.", maxRules)
	}
	for n := range i.Rules {
		r := &i.Rules[n]
		err := r.validate(by)
		if err == nil && slices.ContainsFunc(i.Rules[:n], func(other Rule) bool { return other.Name == r.Name }) {
			err = fault.Invalid("name", "Rule names must be unique.")
		}
		if fault.Is(err, fault.InvalidRequest) {
			return strictjson.Within(fmt.Sprintf("issuer.rules[%d]", n), err)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// checkURL accepts addresses that can't be answered by others: whoever replaces an issuer's keys is everybody. A plain connection is only
// safe within one machine.
func checkURL(field, text string) error {
	u, err := url.Parse(text)
	switch {
	case err != nil || len(text) > maxText || u.Host == "" || u.Scheme != "https" && u.Scheme != "http":
		return fault.Invalid(field, "The URL must be a valid absolute URL, such as https://login.example.com.")
	case !safehttp.ValidPort(u):
		return fault.Invalid(field, "The URL's port must be at most 65535.")
	case u.Scheme == "http" && !netscope.IsLoopback(u.Hostname()):
		return fault.Invalid(field, "The URL must begin with https://; http:// is allowed only for loopback addresses.")
	case u.User != nil || u.Fragment != "" || u.RawQuery != "":
		return fault.Invalid(field, "The URL must not contain a user name, a query or a fragment (#).")
	}
	return nil
}

// checkKeysURL is checkURL for the address of a key set, which may have a query.
func checkKeysURL(field, text string) error {
	if address, query, _ := strings.Cut(text, "?"); len(text) <= maxText && !strings.Contains(query, "#") {
		text = address
	}
	return checkURL(field, text)
}

// authorities returns the CA certificates, or nil for those of the machine.
func (i *Issuer) authorities() (*x509.CertPool, error) {
	if i.CACertificate == "" {
		return nil, nil
	}
	roots := x509.NewCertPool()
	if len(i.CACertificate) > maxCA || !roots.AppendCertsFromPEM([]byte(i.CACertificate)) {
		return nil, fault.Invalid("issuer.ca_certificate",
			"ca_certificate must be a PEM certificate of at most %d bytes, beginning with -----BEGIN CERTIFICATE-----.", maxCA)
	}
	return roots, nil
}

// discovery returns the address of the issuer's discovery document.
func (i *Issuer) discovery() string {
	return strings.TrimSuffix(i.URL, "/") + "/.well-known/openid-configuration"
}
