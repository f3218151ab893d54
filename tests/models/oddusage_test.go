package models_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// TestUsage_Odd checks that an answer with odd usage is delivered, and that the node counts what it
// can't read, so that the call isn't free.
//
// Requirements: B2.
func TestUsage_Odd(t *testing.T) {
	t.Parallel()
	tn := suite.Tenant(t, nil)
	for usage, input := range map[string]int64{
		`{"prompt_tokens":1200.0,"completion_tokens":"3"}`:  1200,
		`{"prompt_tokens":1200,"completion_tokens":"many"}`: 1200,
		`"unknown"`: 1,
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"data":[{"id":"m"}],"choices":[{"message":{"content":"hello"},"finish_reason":"stop"}],"usage":%s}`, usage)
		}))
		t.Cleanup(server.Close)
		tn.Root.Want(t, 201, "PUT", "/v1/admin/backends/odd", harness.JSON(`{"backend":{"url":%q},"tenants":[%q]}`, server.URL, tn.ID))
		a := tn.Do(t, "POST", "/v1/chat/completions", `{"model":"odd/m","messages":[{"role":"user","content":"hi"}]}`)
		if a.Str("choices.0.message.content") != "hello" || a.Int("usage.prompt_tokens") < input || a.Int("usage.completion_tokens") < 1 {
			t.Errorf("%s: %s", usage, a.Body)
		}
		tn.Root.Want(t, 204, "DELETE", "/v1/admin/backends/odd", nil)
	}
}
