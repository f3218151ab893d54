package console_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/internal/signin"
	"github.com/nexixai/agentos/tests/fake/issuer"
	"github.com/nexixai/agentos/web/console"
)

// work is the issuer "work", with which people sign in at the console at url.
type work struct {
	*issuer.Issuer
	url string
}

func (w *work) Consoles() map[string]string { return map[string]string{"work": w.url} }

func (w *work) Provider(ctx context.Context, name string) (*signin.Provider, error) {
	if name != "work" {
		return nil, errors.New("another issuer")
	}
	return signin.Discover(ctx, signin.Options{Issuer: w.URL, ClientID: w.ClientID, HTTP: &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}})
}

// withIssuer serves a console at which ann can sign in, and returns its address.
func withIssuer(t *testing.T) (*work, string) {
	t.Helper()
	w := &work{Issuer: issuer.Start(t)}
	w.People["ann"] = map[string]any{"padding": strings.Repeat("x", 6000)} // longer than a cookie
	c, err := console.New(console.Options{API: &answers{}, Seal: seal{"k"}, ClusterID: "clu_1", Organization: "acme", Issuers: w})
	if err != nil {
		t.Fatal(err)
	}
	s := httptest.NewServer(c)
	t.Cleanup(s.Close)
	w.url = s.URL
	return w, s.URL + "/console"
}

// ask begins to sign in, and returns the address of the issuer's page.
func ask(t *testing.T, b *browser, base, next string) *url.URL {
	t.Helper()
	address := base + "/sign-in/with/work?next=" + url.QueryEscape(next)
	if page := b.page(base + "/sign-in?next=" + url.QueryEscape(next)); !strings.Contains(page, base+"/sign-in/with/work?next=") {
		t.Fatalf("the page has no button for the issuer:\n%s", page)
	}
	answer, err := b.Get(address)
	if err != nil {
		t.Fatal(err)
	}
	_ = answer.Body.Close()
	return answer.Request.URL
}

// People sign in with an issuer, and their token is renewed before it ends, once for each token.
func TestIssuer(t *testing.T) {
	w, base := withIssuer(t)
	w.Life = time.Minute // each page renews it
	b := newBrowser(t)
	status, page := b.do("POST", ask(t, b, base, "/console/agents").String(), url.Values{"person": {"ann"}})
	if status != 404 || !strings.Contains(page, "Sign out") { // the API has no agents
		t.Fatalf("%d\n%s", status, page)
	}
	before := w.Asked("/token")
	b.page(base + "/runs")
	b.page(base + "/runs")
	if n := w.Asked("/token") - before; n != 2 {
		t.Errorf("two pages have renewed the token %d times", n)
	}
	w.Down(true)
	if page := b.page(base + "/runs"); !strings.Contains(page, "Sign out") {
		t.Errorf("the session ends with the issuer's connection, though its token counts:\n%s", page)
	}
	if _, page := b.do("POST", base+"/sign-out", url.Values{"token": {token(t, b.page(base+"/runs"))}}); strings.Contains(page, "Sign out") {
		t.Error("nobody can sign out")
	}
	if page := b.page(base + "/runs"); strings.Contains(page, "Sign out") {
		t.Error("the session goes on after signing out")
	}
}

// An answer counts only in the browser that has asked, for what it has asked, and once. It leads nowhere but to the console.
func TestIssuer_Answers(t *testing.T) {
	_, base := withIssuer(t)
	b := newBrowser(t)
	at := ask(t, b, base, "https://127.0.0.1:1/")
	state := at.Query().Get("state")
	if got := at.Query().Get("redirect_uri"); got != base+"/signed-in" {
		t.Errorf("the issuer shall lead to %s", got)
	}
	refused := func(name string, b *browser, query url.Values, shown bool) {
		t.Helper()
		status, page := b.do("GET", base+"/signed-in?"+query.Encode(), nil)
		if status != 403 || strings.Contains(page, "Sign out") || strings.Contains(page, "alert(1)") != shown {
			t.Errorf("%s: %d\n%s", name, status, page)
		}
		checkText(t, name, page)
	}
	says := url.Values{"error": {"access_denied"}, "error_description": {evil}, "state": {state}}
	refused("another browser", newBrowser(t), says, false)
	refused("the issuer's refusal", b, says, true)
	refused("the same answer again", b, says, false)
	ask(t, b, base, "/console/runs")
	refused("an earlier sign-in's answer", b, says, false)

	b = newBrowser(t)
	at = ask(t, b, base, "https://127.0.0.1:1/")
	b.CheckRedirect = func(r *http.Request, _ []*http.Request) error {
		if !strings.HasPrefix(r.URL.String(), base+"/") {
			t.Errorf("the browser is led to %s", r.URL)
			return http.ErrUseLastResponse
		}
		return nil
	}
	if status, page := b.do("POST", at.String(), url.Values{"person": {"ann"}}); status != 200 || !strings.Contains(page, "Sign out") {
		t.Errorf("%d\n%s", status, page)
	}
}
