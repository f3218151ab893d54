package models_test

import (
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// TestOverflow checks that an input above the tenant's limit per request is refused in the form that
// makes OpenAI's clients compact their history. They would retry a 429.
//
// Requirements: B3.
func TestOverflow(t *testing.T) {
	t.Parallel()
	quotas := harness.UnlimitedQuotas()
	quotas["models"] = harness.JSON(`{"max_tokens_per_request":100}`)
	tn := suite.Tenant(t, quotas)
	long := strings.Repeat("word ", 200)
	messages := `[{"role":"user","content":"` + long + `"}]`
	for _, c := range []struct{ path, body string }{
		{"/v1/chat/completions", `{"model":"builtin/echo-1","messages":` + messages + `}`},
		{"/v1/chat/completions", `{"model":"builtin/echo-1","stream":true,"messages":` + messages + `}`},
		{"/v1/embeddings", `{"model":"builtin/hash-embed-1","input":"` + long + `"}`},
	} {
		a := tn.Do(t, "POST", c.path, c.body)
		if err := a.CheckError(400, "context_length_exceeded"); err != nil || a.Header.Get("Retry-After") != "" ||
			a.Str("error.type") != "invalid_request_error" || a.Int("error.details.limit") != 100 ||
			!strings.Contains(a.Str("error.message"), "prompt is too long") {
			t.Errorf("%s: %v %v %s", c.path, err, a.Header, a.Body)
		}
	}
	a := tn.Do(t, "POST", "/v1/models:invoke",
		`{"request":{"request_id":"req_long","operation":"chat","model_ref":"builtin/echo-1","input":{"messages":`+messages+`}}}`)
	if err := a.CheckError(429, "quota_exceeded"); err != nil {
		t.Errorf("the canonical route: %v", err)
	}
}
