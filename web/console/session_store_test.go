package console_test

import (
	"bytes"
	"context"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/tests/fake/issuer"
	"github.com/nexixai/agentos/web/console"
)

// oneSession stores a single session, as a cluster does for all its nodes.
type oneSession struct {
	mu    sync.Mutex
	value []byte
}

func (s *oneSession) Create(ctx context.Context, _, _ string, value []byte, _ time.Time) (string, error) {
	_, err := s.Swap(ctx, "", "", nil, value)
	return "one", err
}

func (s *oneSession) Get(context.Context, string, string) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.value == nil {
		return nil, fault.New(fault.NotFound, "The session has ended.")
	}
	return s.value, nil
}

func (s *oneSession) Swap(_ context.Context, _, _ string, old, value []byte) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if bytes.Equal(s.value, old) {
		s.value = value
	}
	return s.value, nil
}

func (s *oneSession) Delete(context.Context, string, string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.value = nil
	return nil
}

// TestIssuer_StoredSession checks that the cookie is small whatever the token's size, that nodes
// renew a token once between them, and that a copy of the cookie is useless after signing out.
func TestIssuer_StoredSession(t *testing.T) {
	w, stored := &work{Issuer: issuer.Start(t)}, new(oneSession)
	w.People["ann"], w.Life = map[string]any{"padding": strings.Repeat("x", 12_000)}, time.Minute
	var nodes []*console.Console
	for range 3 {
		c, err := console.New(console.Options{API: &answers{}, Seal: seal{"k"}, ClusterID: "clu_1", Issuers: w, Sessions: stored})
		if err != nil {
			t.Fatal(err)
		}
		nodes = append(nodes, c)
	}
	s := httptest.NewServer(nodes[0])
	defer s.Close()
	w.url = s.URL
	b := newBrowser(t)
	b.do("POST", ask(t, b, s.URL+"/console", "/console/static/none").String(), url.Values{"person": {"ann"}})
	at, _ := url.Parse(s.URL + "/console/")
	cookies := b.Jar.Cookies(at)
	if len(cookies) != 1 || len(cookies[0].Value) > 1000 {
		t.Fatalf("the cookies are %v", cookies)
	}
	signedIn := func(node *console.Console) bool {
		r, page := httptest.NewRequest(http.MethodGet, "/console/runs", nil), httptest.NewRecorder()
		r.AddCookie(cookies[0])
		node.ServeHTTP(page, r)
		return strings.Contains(page.Body.String(), "Sign out")
	}

	w.Life = time.Hour
	before := w.Asked("/token")
	var requests sync.WaitGroup
	for i := range 9 {
		requests.Go(func() {
			if !signedIn(nodes[i%3]) {
				t.Errorf("node %d doesn't know the session", i%3)
			}
		})
	}
	requests.Wait()
	for _, node := range nodes {
		node.Close()
	}
	if n := w.Asked("/token") - before; n != 1 {
		t.Errorf("the token was renewed %d times", n)
	}

	b.do("POST", at.String()+"sign-out", url.Values{"token": {token(t, b.page(at.String()+"runs"))}})
	if signedIn(nodes[1]) {
		t.Error("the cookie counts after signing out")
	}
}

// TestIssuer_SecureBehindProxy checks that cookies are kept from plain HTTP if a proxy ends TLS.
func TestIssuer_SecureBehindProxy(t *testing.T) {
	c, err := console.New(console.Options{API: &answers{}, Seal: seal{"k"}, Issuers: &work{issuer.Start(t), "https://agents.example"}})
	if err != nil {
		t.Fatal(err)
	}
	for scheme, want := range map[string]bool{"https": true, "http": false} {
		r, answer := httptest.NewRequest(http.MethodGet, "/console/sign-in/with/work", nil), httptest.NewRecorder()
		r.Header.Set("X-Forwarded-Proto", scheme)
		c.ServeHTTP(answer, r)
		if cookie := answer.Header().Get("Set-Cookie"); cookie == "" || strings.Contains(cookie, "; Secure") != want {
			t.Errorf("with %s the cookie is %q", scheme, cookie)
		}
	}
}
