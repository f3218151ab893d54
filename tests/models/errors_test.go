package models_test

import (
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/harness"
)

// outcomes is what callers see of each class of failures. The order is that of the test: the last two make the node wait.
var outcomes = []struct {
	class  string
	status int
	code   string
}{
	{vendors.TooLong, 400, "invalid_request"},
	{vendors.Filtered, 400, "invalid_request"},
	{vendors.NoModel, 404, "not_found"},
	{vendors.BadKey, 503, "dependency_unavailable"},
	{vendors.NoCredit, 503, "dependency_unavailable"},
	{vendors.Overloaded, 503, "dependency_unavailable"},
	{vendors.RateLimit, 429, "rate_limited"},
}

// TestErrors checks for every service what callers see of its failures, whether streamed or not.
//
// Requirements: B2, B3.
func TestErrors(t *testing.T) {
	t.Parallel()
	each(t, nil, func(t *testing.T, b *backend) {
		for _, o := range outcomes {
			e, has := b.Service().Errors[o.class]
			if !has || e.Status == vendors.Silent && e.Code != "content_filter" {
				continue
			}
			for _, streamed := range []bool{false, true} {
				b.attach(t, b.Server) // no failure may have consequences for the next
				a := b.Do(t, "POST", "/v1/chat/completions", b.ask("/fail "+o.class, map[string]any{"stream": streamed}))
				if e.Status == vendors.Silent {
					if a.Status != 200 || !streamed && a.Str("choices.0.finish_reason") != "content_filter" {
						t.Errorf("%s, streamed %v: %d %s", o.class, streamed, a.Status, a.Body)
					}
					continue
				}
				if o.class == vendors.Overloaded && e.Status == 429 { // which can't be told from a limit
					o.status, o.code = 429, "rate_limited"
				}
				if err := a.CheckError(o.status, o.code); err != nil {
					t.Errorf("%s, streamed %v: %v", o.class, streamed, err)
				}
			}
		}
	})
}

// TestErrors_Retried checks that a run goes on after a failure that passes.
//
// Requirements: B3.
func TestErrors_Retried(t *testing.T) {
	t.Parallel()
	each(t, nil, func(t *testing.T, b *backend) {
		b.agent(t)
		for _, class := range []string{vendors.Overloaded, vendors.RateLimit} {
			if _, has := b.Service().Errors[class]; !has {
				continue
			}
			if run, events := b.Complete(t, "/fail "+class+" 1", nil); run.Str("run.status") != "completed" {
				t.Errorf("%s: %v\n%s", class, harness.Types(events), run.Body)
			}
		}
	})
}

// TestErrors_OneTenants checks that a tenant's bad requests, and bad answers to them, leave other tenants and models alone.
//
// Requirements: B3, T2.
func TestErrors_OneTenants(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"/fail filtered", "/fail long", "/nonsense", "/cut", "/late", "/badcall"} {
		t.Run(text, func(t *testing.T) {
			t.Parallel()
			b := connect(t, "openai")
			other := harness.NewTenant(t, b.Root, nil)
			b.share(t, other)
			for range 6 {
				b.Do(t, "POST", "/v1/chat/completions", b.ask(text, map[string]any{"tools": tools}))
			}
			other.Want(t, 200, "POST", "/v1/chat/completions", b.ask("hello", nil))
		})
	}
}

// TestErrors_OneModel checks that a limited model is spared for as long as the service asked, and that others of the same service aren't.
//
// Requirements: B3.
func TestErrors_OneModel(t *testing.T) {
	t.Parallel()
	b := connect(t, "openai")
	b.SetWait(time.Hour)
	b.Want(t, 429, "POST", "/v1/chat/completions", b.ask("/fail rate", nil))
	before := len(b.Calls())
	a := b.Do(t, "POST", "/v1/chat/completions", b.ask("hello", nil))
	if err := a.CheckError(429, "rate_limited"); err != nil || len(b.Calls()) != before || a.Header.Get("Retry-After") == "" {
		t.Errorf("the limited model: %v, %d calls more, Retry-After %q", err, len(b.Calls())-before, a.Header.Get("Retry-After"))
	}
	b.Want(t, 200, "POST", "/v1/chat/completions", b.ask("hello", map[string]any{"model": b.name + "/gpt-5.1"}))
}

// TestErrors_KeyChanged checks that a new key of the service is all that is needed after the old one has expired.
//
// Requirements: B3.
func TestErrors_KeyChanged(t *testing.T) {
	t.Parallel()
	b := connect(t, "openai")
	b.SetKey("another-key")
	b.Want(t, 503, "POST", "/v1/chat/completions", b.ask("hello", nil))
	b.Root.Want(t, 200, "PUT", "/v1/admin/backends/"+b.name, map[string]any{"backend": map[string]any{"kind": "openai", "url": b.URL, "key": "another-key"}})
	b.Want(t, 200, "POST", "/v1/chat/completions", b.ask("hello", nil))
}
