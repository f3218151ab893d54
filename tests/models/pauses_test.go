package models_test

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// TestPause_newKey checks that a pause ends with the account that it is about, and not with any put.
//
// Requirements: B3.
func TestPause_newKey(t *testing.T) {
	t.Parallel()
	b := connect(t, "openai")
	path := "/v1/admin/backends/" + b.name
	b.SetWait(432 * time.Second)
	b.Want(t, 429, "POST", "/v1/chat/completions", b.ask("/fail rate", nil))

	b.Root.Want(t, 200, "PUT", path, harness.JSON(`{"backend":{"kind":"openai","url":%q,"idle_timeout_ms":90000}}`, b.URL))
	b.Want(t, 429, "POST", "/v1/chat/completions", b.ask("hello", nil))

	b.SetKey("another-key")
	b.Root.Want(t, 200, "PUT", path, harness.JSON(`{"backend":{"kind":"openai","url":%q,"key":"another-key"}}`, b.URL))
	b.Want(t, 200, "POST", "/v1/chat/completions", b.ask("hello", nil))
}

// TestBackends_dailyLimit checks that a backend whose daily limit is used up isn't listed as healthy.
//
// Requirements: B3.
func TestBackends_dailyLimit(t *testing.T) {
	t.Parallel()
	const limit = "reached its daily limit on tokens"

	var open atomic.Bool
	tenant := suite.Tenant(t, nil)
	ref := serveChat(t, func(w http.ResponseWriter, _ string) string {
		if open.Load() {
			return "Done."
		}

		w.Header().Set("Retry-After", "1")
		http.Error(w, `{"message":"Too many tokens per day, please wait before trying again."}`, http.StatusTooManyRequests)
		return ""
	}, tenant)
	name := strings.TrimSuffix(ref, "/m")
	defer tenant.Root.Want(t, 204, "DELETE", "/v1/admin/backends/"+name, nil)

	listed := func() string {
		for line := range strings.Lines(suite.Shared(t).CLI(t, "models", "backends").Stdout) {
			if strings.HasPrefix(line, name+" ") {
				return line
			}
		}
		return ""
	}
	chat := harness.JSON(`{"model":%q,"messages":[{"role":"user","content":"hello"}]}`, ref)

	if got := tenant.Want(t, 429, "POST", "/v1/chat/completions", chat).Str("error.message"); !strings.Contains(got, limit) {
		t.Errorf("got the error %q, want %q", got, limit)
	}
	if got := listed(); !strings.Contains(got, limit) || strings.Contains(got, "healthy") {
		t.Errorf("got the row %q, want only %q", got, limit)
	}
	if got := listed(); !strings.Contains(got, "unavailable.") || !strings.Contains(got, "wait until 2") {
		t.Errorf("got the row %q, want the state and the end of the wait", got)
	}

	open.Store(true)
	tenant.Want(t, 200, "POST", "/v1/chat/completions", chat)
	if got := listed(); !strings.Contains(got, "healthy") {
		t.Errorf("after an answer: got the row %q, want healthy", got)
	}
}
