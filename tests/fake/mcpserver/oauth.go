package mcpserver

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
)

// The client that is registered at every Protected.
const (
	ClientID     = "registered-client"
	ClientSecret = SecretPrefix + "of-the-client"
	// SecretPrefix begins every token and client secret, so that tests can search for leaks.
	SecretPrefix = "0auth-s3cret-"
)

// Protected is an MCP server behind OAuth, with its authorization server. That grants every request,
// rotates refresh tokens, and revokes all tokens if a refresh token is used twice.
type Protected struct {
	// URL is that of the MCP server, and Issuer that of the authorization server.
	URL, Issuer string

	mu        sync.Mutex
	scopes    []string // that the MCP server requires
	lifetime  int
	intercept func(http.ResponseWriter, *http.Request) bool
	grants    map[string]int
	codes     map[string]url.Values
	access    map[string][]string // the scopes of tokens
	refresh   map[string][]string
	accounts  map[string]string // of codes and tokens

	needsAccessType bool
}

// Protect puts OAuth in front of an MCP server. It requires the scope read.
func Protect(tb testing.TB, server http.Handler) *Protected {
	tb.Helper()
	p := &Protected{
		scopes: []string{"read"}, lifetime: 3600, grants: map[string]int{}, codes: map[string]url.Values{},
		access: map[string][]string{}, refresh: map[string][]string{}, accounts: map[string]string{},
	}
	resource, issuer := http.NewServeMux(), http.NewServeMux()
	resource.HandleFunc("GET /.well-known/oauth-protected-resource/mcp", func(w http.ResponseWriter, _ *http.Request) {
		respond(w, 200, `{"resource":%q,"authorization_servers":[%q]}`, p.URL, p.Issuer)
	})
	resource.HandleFunc("/mcp", func(w http.ResponseWriter, r *http.Request) {
		if p.admit(w, r) {
			server.ServeHTTP(w, r)
		}
	})
	issuer.HandleFunc("GET /.well-known/oauth-authorization-server", func(w http.ResponseWriter, _ *http.Request) {
		respond(w, 200, `{"issuer":"%s","authorization_endpoint":"%[1]s/authorize","token_endpoint":"%[1]s/token",
			"registration_endpoint":"%[1]s/register","code_challenge_methods_supported":["S256"],
			"token_endpoint_auth_methods_supported":["client_secret_post"],
			"authorization_response_iss_parameter_supported":true}`, p.Issuer)
	})
	issuer.HandleFunc("POST /register", func(w http.ResponseWriter, _ *http.Request) {
		respond(w, 201, `{"client_id":%q,"client_secret":%q}`, ClientID, ClientSecret)
	})
	issuer.HandleFunc("GET /authorize", p.authorize)
	issuer.HandleFunc("POST /token", p.token)
	p.URL, p.Issuer = p.serve(tb, resource)+"/mcp", p.serve(tb, issuer)
	return p
}

func (p *Protected) serve(tb testing.TB, h http.Handler) string {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		p.mu.Lock()
		intercept := p.intercept
		p.mu.Unlock()
		if intercept == nil || !intercept(w, r) {
			h.ServeHTTP(w, r)
		}
	}))
	tb.Cleanup(s.Close)
	return s.URL
}

func respond(w http.ResponseWriter, status int, format string, args ...any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	fmt.Fprintf(w, format, args...)
}

func (p *Protected) change(do func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	do()
}

// Intercept passes each request to f first, which reports whether it has responded. f may be nil.
func (p *Protected) Intercept(f func(http.ResponseWriter, *http.Request) bool) {
	p.change(func() { p.intercept = f })
}

// Require sets the scopes that the MCP server requires.
func (p *Protected) Require(scopes ...string) { p.change(func() { p.scopes = scopes }) }

// RequireOfflineAccessType lets a login get a refresh token only with access_type=offline, as at Google.
func (p *Protected) RequireOfflineAccessType() { p.change(func() { p.needsAccessType = true }) }

// Announce sets the lifetime that is announced for new access tokens. They expire only by Expire.
func (p *Protected) Announce(seconds int) { p.change(func() { p.lifetime = seconds }) }

// Expire invalidates all access tokens.
func (p *Protected) Expire() { p.change(func() { clear(p.access) }) }

// Revoke invalidates all tokens.
func (p *Protected) Revoke() { p.change(func() { clear(p.access); clear(p.refresh) }) }

// Grants returns the number of token requests with this grant type.
func (p *Protected) Grants(grantType string) (n int) {
	p.change(func() { n = p.grants[grantType] })
	return n
}

func (p *Protected) admit(w http.ResponseWriter, r *http.Request) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	granted, known := p.access[strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")]
	status, code := http.StatusUnauthorized, "invalid_token"
	if known {
		if !slices.ContainsFunc(p.scopes, func(s string) bool { return !slices.Contains(granted, s) }) {
			return true
		}
		status, code = http.StatusForbidden, "insufficient_scope"
	}
	w.Header().Set("WWW-Authenticate", fmt.Sprintf(`Bearer error=%q, scope=%q`, code, strings.Join(p.scopes, " ")))
	w.WriteHeader(status)
	return false
}

func (p *Protected) authorize(w http.ResponseWriter, r *http.Request) {
	q, code := r.URL.Query(), rand.Text()
	p.change(func() {
		p.codes[code] = q
		p.accounts[code] = q.Get("login_hint")
	})
	back := url.Values{"code": {code}, "state": {q.Get("state")}, "iss": {p.Issuer}}
	http.Redirect(w, r, q.Get("redirect_uri")+"?"+back.Encode(), http.StatusFound)
}

func (p *Protected) token(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	defer p.mu.Unlock()
	grant := r.FormValue("grant_type")
	p.grants[grant]++
	scopes, valid := strings.Fields(r.FormValue("scope")), true
	refreshable := grant != "client_credentials"
	switch grant {
	case "authorization_code":
		asked, sum := p.codes[r.FormValue("code")], sha256.Sum256([]byte(r.FormValue("code_verifier")))
		delete(p.codes, r.FormValue("code"))
		scopes = strings.Fields(asked.Get("scope"))
		refreshable = !p.needsAccessType || asked.Get("access_type") == "offline"
		valid = asked.Get("code_challenge") == base64.RawURLEncoding.EncodeToString(sum[:]) &&
			asked.Get("redirect_uri") == r.FormValue("redirect_uri")
	case "refresh_token":
		if scopes, valid = p.refresh[r.FormValue("refresh_token")]; !valid {
			clear(p.access)
			clear(p.refresh)
		}
		delete(p.refresh, r.FormValue("refresh_token"))
	}
	switch { // the descriptions quote secrets, as those of careless servers do
	case r.FormValue("client_id") != ClientID || r.FormValue("client_secret") != ClientSecret:
		respond(w, 401, `{"error":"invalid_client","error_description":%q}`, r.FormValue("client_secret"))
	case r.FormValue("resource") != p.URL:
		respond(w, 400, `{"error":"invalid_target"}`)
	case !valid:
		respond(w, 400, `{"error":"invalid_grant","error_description":%q}`, r.FormValue("refresh_token"))
	default:
		p.issue(w, p.accounts[r.FormValue("code")+r.FormValue("refresh_token")], scopes, refreshable)
	}
}

func (p *Protected) issue(w http.ResponseWriter, account string, scopes []string, refreshable bool) {
	token := struct {
		Access   string `json:"access_token"`
		Refresh  string `json:"refresh_token,omitempty"`
		Type     string `json:"token_type"`
		Lifetime int    `json:"expires_in"`
	}{Access: SecretPrefix + rand.Text(), Type: "bearer", Lifetime: p.lifetime}
	if p.access[token.Access] = scopes; refreshable {
		token.Refresh = SecretPrefix + rand.Text()
		p.refresh[token.Refresh] = scopes
		p.accounts[token.Refresh] = account
	}
	p.accounts[token.Access] = account

	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(token)
}

// Account returns the account whose access token a request has.
func (p *Protected) Account(r *http.Request) (account string) {
	p.change(func() { account = p.accounts[strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")] })
	return account
}

// ConsentAs is Consent by the owner of an account.
func ConsentAs(tb testing.TB, address, account string) url.Values {
	tb.Helper()
	return Consent(tb, address+"&login_hint="+url.QueryEscape(account))
}

// Consent opens an authorization URL of a Protected, and returns the parameters of its redirect.
func Consent(tb testing.TB, address string) url.Values {
	tb.Helper()
	req, err := http.NewRequestWithContext(tb.Context(), http.MethodGet, address, nil)
	if err != nil {
		tb.Fatal(err)
	}
	resp, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(req)
	if err != nil {
		tb.Fatal(err)
	}
	defer resp.Body.Close()
	back, err := resp.Location()
	if err != nil {
		tb.Fatal(err)
	}
	return back.Query()
}
