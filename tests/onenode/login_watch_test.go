package onenode_test

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/issuer"
	"github.com/nexixai/agentos/tests/harness"
)

// tokenGate is a proxy that rejects tokens on demand. A node accepts one for a minute after its end,
// which is too long to wait for.
type tokenGate struct {
	*httptest.Server

	mu       sync.Mutex
	seen     []string // the tokens of requests for runs, in the order of their first use
	rejected int      // how many of them are no longer accepted
}

func newTokenGate(t *testing.T, nodeURL string) *tokenGate {
	target, err := url.Parse(nodeURL)
	if err != nil {
		t.Fatal(err)
	}

	g := &tokenGate{}
	proxy := harness.ReverseProxy(func(r *httputil.ProxyRequest) { r.SetURL(target) })
	g.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/v1/runs") && !g.admit(r.Header.Get("Authorization")) {
			r.Header.Del("Authorization")
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(g.Close)
	return g
}

func (g *tokenGate) admit(token string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !slices.Contains(g.seen, token) {
		g.seen = append(g.seen, token)
	}
	return slices.Index(g.seen, token) >= g.rejected
}

// expire rejects the first n tokens, and reports true, once a later one has been used.
func (g *tokenGate) expire(n int) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.seen) <= n {
		return false
	}

	g.rejected = n
	return true
}

// TestLogin_Watch watches a run for longer than two tokens last, while other commands renew the same
// login. The issuer takes each refresh token only once.
//
// Requirements: T1.
func TestLogin_Watch(t *testing.T) {
	t.Parallel()
	d := harness.Up(t, suite.Binary(t))
	i := issuer.Start(t)
	i.Life = 2 * time.Second
	i.People["ann"] = map[string]any{"groups": []string{"staff"}}
	i.People["bob"] = map[string]any{"groups": []string{"staff"}}
	trustIssuer(t, d, i, "login: {client_id: agentos}\n")

	gate := newTokenGate(t, d.Node().APIURL)
	w := newWorkstation(t)
	w.login("ann", "--api-url", gate.URL)

	create := []string{
		"runs", "create", "--agent", "agt_sample_echo_v1", "--text", "/call tool.echo {}", "--require-approval", "tool.echo",
		"--max-wait", "1h", "--watch",
	}
	watch, runID := w.start(`(run_\w{26})`, create...)

	renewedTwice := harness.Poll(2*soon, 500*time.Millisecond, func() bool {
		var others []*harness.Process
		for range 3 {
			others = append(others, starter.Launch(t, w.dir, w.env, []string{suite.Binary(t), "whoami"}))
		}
		for _, p := range others {
			if code := p.Wait(t, soon); code != 0 {
				t.Fatalf("whoami: got the exit code %d, want 0\n%s", code, p.Output())
			}
		}
		return gate.expire(2)
	})
	if !renewedTwice {
		t.Fatalf("the watch hasn't used a third token:\n%s", watch.Output())
	}

	gate.CloseClientConnections()
	awaitEvent(t, d.Client(d.Key(t, "tnt_demo", "tenant_admin")), runID, "run.waiting")
	w.want(0, "", "calls", "approve", runID)
	if code := watch.Wait(t, soon); code != 0 {
		t.Errorf("got the exit code %d, want 0\n%s", code, watch.Output())
	}
	if got := i.Refused(); got != 0 {
		t.Errorf("got %d refused renewals, want none", got)
	}

	// A command that is running neither continues as another person, nor outlasts a logout.
	watch, _ = w.start(`(run\.waiting)`, create...)
	w.login("bob")
	gate.CloseClientConnections()
	if code := watch.Wait(t, soon); code != 4 || !strings.Contains(watch.Output(), "different account") {
		t.Errorf("after another person's login: got the exit code %d, want 4\n%s", code, watch.Output())
	}

	watch, _ = w.start(`(run\.waiting)`, create...)
	w.want(0, "signed out", "logout")
	gate.CloseClientConnections()
	if code := watch.Wait(t, soon); code != 4 || !strings.Contains(watch.Output(), "signed you out") {
		t.Errorf("after logout: got the exit code %d, want 4\n%s", code, watch.Output())
	}
}
