package onenode_test

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/issuer"
	"github.com/nexixai/agentos/tests/harness"
)

// workstation is a user's machine, with an empty home directory and no deployment.
type workstation struct {
	t   *testing.T
	dir string
	env []string
}

func newWorkstation(t *testing.T) *workstation {
	dir := t.TempDir()
	return &workstation{t: t, dir: dir, env: []string{"XDG_CONFIG_HOME=" + dir}}
}

// want runs a command, checks its exit code and that it prints the given text, and returns its output.
func (w *workstation) want(code int, text string, args ...string) string {
	w.t.Helper()
	out := harness.Command(w.t, soon, w.dir, w.env, append([]string{suite.Binary(w.t)}, args...)...)

	printed := out.Stdout + out.Stderr
	if out.Code != code || !strings.Contains(printed, text) {
		w.t.Fatalf("%v: got the exit code %d, want %d and %q in:\n%s", args, out.Code, code, text, printed)
	}
	return printed
}

// start starts a command, and returns the first group of pattern once its output matches.
func (w *workstation) start(pattern string, args ...string) (*harness.Process, string) {
	w.t.Helper()
	p := starter.Launch(w.t, w.dir, w.env, append([]string{suite.Binary(w.t)}, args...))

	wanted := regexp.MustCompile(pattern)
	if !harness.Poll(soon, 10*time.Millisecond, func() bool { return wanted.MatchString(p.Output()) }) {
		w.t.Fatalf("%v: got %q, want %s", args, p.Output(), pattern)
	}
	return p, wanted.FindStringSubmatch(p.Output())[1]
}

// tryLogin signs a person in, and returns the command's exit code and output.
func (w *workstation) tryLogin(person string, flags ...string) (int, string) {
	w.t.Helper()
	p, address := w.start(`open (\S+)\n`, append([]string{"login", "--no-browser"}, flags...)...)

	resp, err := http.PostForm(address, url.Values{"person": {person}})
	if err != nil {
		w.t.Fatal(err)
	}
	resp.Body.Close()

	code := p.Wait(w.t, soon)
	return code, p.Output()
}

// login is like tryLogin for a login that must succeed.
func (w *workstation) login(person string, flags ...string) string {
	w.t.Helper()
	code, printed := w.tryLogin(person, flags...)
	if code != 0 || !strings.Contains(printed, "work."+person) {
		w.t.Fatalf("login: got the exit code %d, want 0 and work.%s in:\n%s", code, person, printed)
	}
	return printed
}

// editLogins changes each saved login.
func (w *workstation) editLogins(edit func(login map[string]json.RawMessage)) {
	w.t.Helper()
	file := filepath.Join(w.dir, "agentos", "logins.json")
	raw, err := os.ReadFile(file)
	if err != nil {
		w.t.Fatal(err)
	}

	var all map[string]map[string]json.RawMessage
	if err := json.Unmarshal(raw, &all); err != nil {
		w.t.Fatal(err)
	}
	for _, login := range all {
		edit(login)
	}

	raw, _ = json.Marshal(all)
	if err := os.WriteFile(file, raw, 0o600); err != nil {
		w.t.Fatal(err)
	}
}

// expireTokens moves the end of each saved token into the past.
func (w *workstation) expireTokens() {
	end := regexp.MustCompile(`"expires_at": *"[^"]*"`)
	w.editLogins(func(login map[string]json.RawMessage) {
		login["session"] = end.ReplaceAll(login["session"], []byte(`"expires_at":"2020-01-01T00:00:00Z"`))
	})
}

// company is a production node whose operators sign in with an issuer.
type company struct {
	issuer                   *issuer.Issuer
	root                     *harness.Client
	tenantID                 string
	apiURL, adminURL, caFile string
	keyFile                  string // of the platform administrator
}

// keyOwner is how whoami shows that a command has used a key.
const keyOwner = "key_"

func newCompany(t *testing.T) *company {
	cluster := harness.NewProductionCluster(t, suite.Binary(t), &starter, 1)
	c := &company{
		issuer:   issuer.Start(t),
		root:     cluster.Admin(t, 0),
		apiURL:   strings.Replace(cluster.Nodes[0].URL(), "http:", "https:", 1),
		adminURL: strings.Replace(cluster.Nodes[0].AdminURL(), "http:", "https:", 1),
		caFile:   cluster.CAFile,
		keyFile:  filepath.Join(t.TempDir(), "admin.key"),
	}
	if err := os.WriteFile(c.keyFile, []byte(c.root.Key), 0o600); err != nil {
		t.Fatal(err)
	}

	c.tenantID = "tnt_main"
	c.root.Want(t, 201, "POST", "/v1/admin/tenants", harness.JSON(`{"tenant_create":{"tenant_id":%q}}`, c.tenantID))

	c.issuer.People["olga"] = map[string]any{"groups": []string{"operators"}}
	c.issuer.People["otto"] = map[string]any{"groups": []string{"operators"}}
	c.issuer.People["ann"] = map[string]any{"groups": []string{"staff"}}
	c.putIssuer(t, 201, "")
	return c
}

func (c *company) putIssuer(t *testing.T, status int, adminConsoleURL string) {
	c.root.Want(t, status, "PUT", "/v1/admin/issuers/work", harness.JSON(`{"issuer":{"url":%[1]q,"audiences":["agentos"],
		"login":{"client_id":"agentos","console_url":%[2]q,"admin_console_url":%[3]q},"rules":[
		{"name":"operators","claims":{"groups":["operators"]},"tenant_id":%[4]q,"roles":["platform_admin"]},
		{"name":"staff","claims":{"groups":["staff"]},"tenant_id":%[4]q,"roles":["tenant_user"]}]}}`,
		c.issuer.URL, c.apiURL, adminConsoleURL, c.tenantID))
}

// workstation returns a machine whose current context has both URLs, and the given further flags.
func (c *company) workstation(t *testing.T, flags ...string) *workstation {
	w := newWorkstation(t)
	put := []string{"contexts", "put", "acme", "--api-url", c.apiURL, "--admin-url", c.adminURL, "--ca-file", c.caFile}
	w.want(0, "", append(put, flags...)...)
	w.want(0, "", "contexts", "use", "acme")
	return w
}

// withKeys returns a machine whose context also has keys, as "agentos up" saves one.
func (c *company) withKeys(t *testing.T) *workstation {
	return c.workstation(t, "--key-file", c.keyFile, "--admin-key-file", c.keyFile)
}

// TestLogin_Production has operators use both listeners of a production node without a key.
//
// Requirements: T1.
func TestLogin_Production(t *testing.T) {
	t.Parallel()
	c := newCompany(t)

	t.Run("empty home directory", c.onlyLogin)
	t.Run("context with keys", c.loginBeforeKeys)
	t.Run("login of an earlier release", c.earlierLogin)
	t.Run("ended login", c.endedLogin)
	t.Run("both listeners", c.bothListeners)
	t.Run("another cluster's context", c.sharedTunnel)
	t.Run("provider down", c.providerDown)
	t.Run("admin console", c.adminConsole)
}

func (c *company) onlyLogin(t *testing.T) {
	w := newWorkstation(t)
	w.login("olga", "--api-url", c.apiURL, "--ca-file", c.caFile)
	w.want(0, "work.olga", "whoami")
	w.want(0, "work.olga", "whoami", "--api-url", c.apiURL)

	// A command for a deployment, or with a key, must not reach the login's cluster.
	w.want(3, "no deployment", "whoami", "--state-dir", "elsewhere")
	w.want(3, "no deployment", "whoami", "--key-file", c.keyFile)

	w.want(0, "signed out", "logout")
	w.want(3, "no deployment", "whoami")

	w.login("olga", "--api-url", c.apiURL, "--ca-file", c.caFile)
	w.login("olga", "--api-url", c.adminURL, "--ca-file", c.caFile)
	w.want(3, "choose one with --api-url", "whoami")
	w.want(0, "still signed in at "+c.adminURL, "logout", "--api-url", c.apiURL)
	w.want(0, "signed out of "+c.adminURL, "logout")
}

func (c *company) loginBeforeKeys(t *testing.T) {
	w := c.withKeys(t)
	if code, printed := w.tryLogin("stranger"); code != 4 {
		t.Errorf("a login that matches no rule: got the exit code %d, want 4\n%s", code, printed)
	}
	w.want(0, keyOwner, "whoami")

	if printed := w.login("ann"); !strings.Contains(printed, "context acme now act as you") {
		t.Errorf("got %q, want a notice that the login replaces the keys", printed)
	}
	w.want(0, "work.ann", "whoami")
	w.want(4, "--as platform_admin", "tenants", "list")
	w.want(0, c.tenantID, "tenants", "list", "--as", "platform_admin")
	w.want(0, keyOwner, "whoami", "--key-file", c.keyFile)

	script := &workstation{t: t, dir: w.dir, env: append([]string{"AGENTOS_KEY_FILE=" + c.keyFile}, w.env...)}
	script.want(0, keyOwner, "whoami")

	w.want(0, "context acme still work, with its keys", "logout")
	w.want(0, keyOwner, "whoami")
}

func (c *company) earlierLogin(t *testing.T) {
	w := c.withKeys(t)
	w.login("ann")
	w.editLogins(func(login map[string]json.RawMessage) {
		delete(login, "signed_in_at")
		delete(login, "ca_file")
	})
	w.want(0, keyOwner, "whoami")
	w.want(0, c.tenantID, "tenants", "list")

	// A renewal doesn't give it precedence.
	w.expireTokens()
	w.want(0, "work.ann", "whoami", "--api-url", c.apiURL, "--ca-file", c.caFile)
	w.want(0, keyOwner, "whoami")
}

func (c *company) endedLogin(t *testing.T) {
	w := c.withKeys(t)
	w.login("olga")
	c.issuer.EndSessions("olga")
	w.expireTokens()

	w.want(4, "no longer signed in", "whoami")
	w.want(4, "agentos login", "tenants", "list")

	w.login("olga")
	w.want(0, "work.olga", "whoami")
}

func (c *company) bothListeners(t *testing.T) {
	for _, logout := range [][]string{{"logout"}, {"logout", "--api-url", c.apiURL}} {
		w := c.workstation(t)
		w.login("otto")
		w.want(0, c.tenantID, "tenants", "list")

		w.login("otto", "--api-url", c.adminURL, "--ca-file", c.caFile)
		if got := c.issuer.Sessions("otto"); got != 2 {
			t.Fatalf("got %d refresh tokens, want 2", got)
		}

		w.want(0, "signed out", logout...)
		w.want(3, "agentos login", "tenants", "list")
		w.want(3, "agentos login", "whoami")
		if got := c.issuer.Sessions("otto"); got != 0 {
			t.Errorf("%v: got %d valid refresh tokens, want none", logout, got)
		}
	}
}

// sharedTunnel checks that a token doesn't go to another cluster whose tunnel has the same local port.
func (c *company) sharedTunnel(t *testing.T) {
	w := c.workstation(t)
	w.want(0, "", "contexts", "put", "globex", "--api-url", "https://127.0.0.1:1", "--admin-url", c.adminURL)

	printed := w.login("olga", "--api-url", c.adminURL, "--ca-file", c.caFile)
	if !strings.Contains(printed, "context acme doesn't use this login") {
		t.Errorf("got %q, want a warning about the current context", printed)
	}
	w.want(3, "has no API key", "whoami", "--context", "globex")

	// Nor does it go to the public URL of the only context with that tunnel.
	w = c.withKeys(t)
	printed = w.login("olga", "--api-url", c.adminURL, "--ca-file", c.caFile)
	if !strings.Contains(printed, "admin commands with context acme") {
		t.Errorf("got %q, want it to say that only admin commands use the login", printed)
	}
	w.want(0, keyOwner, "whoami")
}

func (c *company) providerDown(t *testing.T) {
	w := c.withKeys(t)
	w.login("olga")
	w.expireTokens()

	c.issuer.Down(true)
	defer c.issuer.Down(false)
	w.want(4, "failed to renew", "whoami")

	c.issuer.Down(false)
	w.want(0, "work.olga", "whoami")

	c.issuer.Down(true)
	w.want(0, "deleted, but not revoked", "logout")
	w.want(0, keyOwner, "whoami")
}

func (c *company) adminConsole(t *testing.T) {
	certificate, err := os.ReadFile(c.caFile)
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(certificate)

	// signIn opens the Cluster page, clicks the issuer's button, and returns where the browser ends.
	signIn := func(base string) (address string, status int) {
		jar, _ := cookiejar.New(nil)
		browser := &http.Client{Jar: jar, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}}
		defer browser.CloseIdleConnections()

		var page []byte
		read := func(resp *http.Response, err error) {
			if err != nil {
				t.Fatal(err)
			}
			defer resp.Body.Close()

			page, _ = io.ReadAll(resp.Body)
			address = resp.Request.URL.String()
			status = resp.StatusCode
		}

		read(browser.Get(base + "/console/cluster"))
		read(browser.Get(string(regexp.MustCompile(`https://[^"]*/sign-in/with/work[^"]*`).Find(page))))
		read(browser.PostForm(address, url.Values{"person": {"olga"}}))
		return address, status
	}

	if got, _ := signIn(c.adminURL); got != c.apiURL+"/console/cluster" {
		t.Errorf("without admin_console_url: got %s, want the public console", got)
	}

	c.putIssuer(t, 200, c.adminURL)
	if got, status := signIn(c.adminURL); got != c.adminURL+"/console/cluster" || status != 200 {
		t.Errorf("got %s with the status %d, want the Cluster page", got, status)
	}
	if got, _ := signIn(c.apiURL); got != c.apiURL+"/console/cluster" {
		t.Errorf("on the public listener: got %s, want the public console", got)
	}
}
