package signin_test

import (
	"io"
	"net/http"
	"net/url"
	"testing"
	"time"

	"github.com/nexixai/agentos/internal/signin"
	"github.com/nexixai/agentos/tests/fake/issuer"
)

func provider(t *testing.T, i *issuer.Issuer) *signin.Provider {
	t.Helper()
	i.People["ann"] = map[string]any{"groups": []string{"staff"}}
	p, err := signin.Discover(t.Context(), signin.Options{Issuer: i.URL, ClientID: i.ClientID, Scopes: []string{"openid"}, HTTP: http.DefaultClient})
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// agree does what somebody does in a browser, and returns what it brings back.
func agree(t *testing.T, address string) url.Values {
	t.Helper()
	stay := &http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	resp, err := stay.PostForm(address, url.Values{"person": {"ann"}})
	if err != nil {
		t.Fatal(err)
	}
	_, _ = io.Copy(io.Discard, resp.Body)
	_ = resp.Body.Close()
	back, err := resp.Location()
	if err != nil {
		t.Fatal(err)
	}
	return back.Query()
}

// An answer counts only for the sign-in that it belongs to, and once.
func TestFinish(t *testing.T) {
	p := provider(t, issuer.Start(t))
	one, two := p.Begin("http://127.0.0.1:1/"), p.Begin("http://127.0.0.1:1/")
	back := agree(t, one.URL)
	if s, err := p.Finish(t.Context(), two, back); err == nil {
		t.Errorf("another sign-in's answer gave %+v", s)
	}
	if s, err := p.Finish(t.Context(), signin.Attempt{}, url.Values{"code": back["code"]}); err == nil {
		t.Errorf("an answer that nobody waits for gave %+v", s)
	}
	stolen := two
	stolen.State = one.State
	if s, err := p.Finish(t.Context(), stolen, agree(t, one.URL)); err == nil {
		t.Errorf("without the verifier, a code gave %+v", s)
	}
	mixed := one
	mixed.Nonce = two.Nonce
	if s, err := p.Finish(t.Context(), mixed, agree(t, one.URL)); err == nil {
		t.Errorf("with another nonce, a code gave %+v", s)
	}
	s, err := p.Finish(t.Context(), one, back)
	if err != nil || time.Until(s.Ends) < 50*time.Minute {
		t.Fatalf("%+v, %v", s, err)
	}
	next, err := p.Renew(t.Context(), s)
	if err != nil || next.Token == "" || next.Refresh == s.Refresh {
		t.Errorf("%+v, %v", next, err)
	}
	if again, err := p.Renew(t.Context(), s); err == nil {
		t.Errorf("a used refresh token gave %+v", again)
	}
	if _, err := p.Finish(t.Context(), one, url.Values{"state": {one.State}, "error": {"access_denied"}}); err == nil {
		t.Error("a refusal signs in")
	}
}

func TestDevice(t *testing.T) {
	i := issuer.Start(t)
	p := provider(t, i)
	s, err := p.Device(t.Context(), func(address, code string) {
		if address == "" || code == "" || i.Approve("ann") != 1 {
			t.Errorf("%q, %q", address, code)
		}
	})
	if err != nil || s.Token == "" {
		t.Errorf("%+v, %v", s, err)
	}
}

func FuzzParseIDToken(f *testing.F) {
	f.Add("e30.eyJleHAiOjF9.")
	f.Fuzz(func(_ *testing.T, token string) { _, _, _ = signin.ParseIDToken(token) })
}

func FuzzParseEndpoints(f *testing.F) {
	f.Add([]byte(`{"issuer":"a","authorization_endpoint":"https://login.example.com/a","token_endpoint":"https://login.example.com/t"}`))
	f.Fuzz(func(_ *testing.T, raw []byte) { _, _ = signin.ParseEndpoints(raw, "a") })
}
