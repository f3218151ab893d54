package vendors_test

import (
	"fmt"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/tests/fake/vendors"
)

// sizedChat sends a chat of input tokens with an output limit to the server's first model. It uses no
// connection, so that it works on a fake clock.
func sizedChat(s *vendors.Server, input, bound int) *httptest.ResponseRecorder {
	text := strings.Repeat("the ", input-3)
	path := "/chat/completions"
	body := fmt.Sprintf(`{"model":%q,"max_tokens":%d,"messages":[{"role":"user","content":%q}]}`, s.Model, bound, text)

	switch s.Service().Kind {
	case "anthropic":
		path = "/v1/messages"
	case "bedrock":
		path = "/model/" + s.Model + "/converse"
		body = fmt.Sprintf(`{"inferenceConfig":{"maxTokens":%d},"messages":[{"role":"user","content":[{"text":%q}]}]}`,
			bound, text)
	}
	return record(s, path, body)
}

func record(s *vendors.Server, path, body string) *httptest.ResponseRecorder {
	r := httptest.NewRequest("POST", s.URL+path, strings.NewReader(body))
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("Authorization", "Bearer "+s.Key)
	r.Header.Set("Anthropic-Version", "2023-06-01")

	w := httptest.NewRecorder()
	s.ServeHTTP(w, r)
	return w
}

// wantResponse checks the status, and that the headers or the body contain each text.
func wantResponse(t *testing.T, w *httptest.ResponseRecorder, status int, texts ...string) {
	t.Helper()
	got := fmt.Sprint(w.Header(), w.Body)
	if w.Code != status {
		t.Fatalf("got %d %.900s, want status %d", w.Code, got, status)
	}
	for _, text := range texts {
		if !strings.Contains(got, text) {
			t.Errorf("got %.900s, want %q in it", got, text)
		}
	}
}

// TestLimits checks what each service counts at an entry-level account, and how it refuses. A fake that
// is more lenient than its service hides the node's mistakes.
func TestLimits(t *testing.T) {
	t.Parallel()
	type step struct {
		after        time.Duration
		input, bound int
		status       int
		texts        []string
	}
	for _, c := range []struct {
		service, name string
		limits        *vendors.Limits
		used          int64
		steps         []step
	}{
		{service: "openai", name: "the larger of input and output limit", steps: []step{
			{0, 1_000, 16_000, 200, []string{"Remaining-Tokens:[14000]", "Reset-Tokens:[32s]"}},
			{0, 1_000, 16_000, 429, []string{"(TPM): Limit 30000, Used 16000, Requested 16000", "Retry-After:[4]"}},
			{0, 31_000, 10, 429, []string{"Request too large", `"type":"tokens"`, "Remaining-Requests:[497]"}},
			{4 * time.Second, 1_000, 16_000, 200, nil},
		}},
		{service: "azure", name: "the sum, in fixed windows", used: 80_000, steps: []step{
			{0, 1_000, 16_000, 200, []string{"Remaining-Tokens:[3000]", "Reset-Tokens:[60]"}},
			{59 * time.Second, 1_000, 2_001, 429, []string{"token rate limit", "Retry-After:[1]"}},
			{time.Second, 90_000, 16_000, 429, []string{"Retry-After:[86400]"}},
			{0, 84_000, 16_000, 200, nil},
		}},
		{service: "azure", name: "requests in ten seconds", limits: &vendors.Limits{RequestsPerMinute: 6}, steps: []step{
			{0, 10, 10, 200, nil},
			{0, 10, 10, 429, []string{"call rate limit", "Retry-After:[10]"}},
		}},
		{service: "gemini", name: "only the input", limits: &vendors.Limits{TokensPerMinute: 15_000}, steps: []step{
			{0, 1_000, 60_000, 200, nil},
			{52 * time.Second, 25_000, 10, 429, []string{`PerMinute","quotaValue":"15000"`, `"retryDelay":"8s"`}},
			{0, 14_000, 10, 200, nil},
		}},
		{service: "groq", name: "tokens per day", used: 96_000, steps: []step{
			{0, 10, 30_000, 413, []string{"Request too large", "rate_limit_exceeded"}},
			{time.Minute, 5_000, 1_000, 429, []string{"(TPD)", "Retry-After:[166", "Remaining-Tokens:[12000]"}},
			{0, 10, 10, 200, []string{"Limit-Requests:[1000]"}},
		}},
		{service: "anthropic", name: "input above the limit", steps: []step{
			{0, 60_000, 10, 200, []string{"Input-Tokens-Remaining:[0]"}},
			{0, 500, 10, 429, []string{"30,000 input tokens per minute", "Retry-After:[31]"}},
		}},
		{service: "anthropic", name: "output as it is produced", steps: []step{
			{0, 9_000, 64_000, 200, []string{"Output-Tokens-Remaining:[8000]"}},
			{0, 10, 10, 429, []string{"8,000 output tokens per minute"}},
		}},
		{service: "bedrock", name: "output weighs five", limits: &vendors.Limits{TokensPerDay: 10_000}, steps: []step{
			{0, 1_000, 9_000, 200, nil},
			{0, 10, 4_500, 429, []string{"Too many tokens per day", "ThrottlingException"}},
			{0, 10, 4_000, 200, nil},
		}},
		{service: "mistral", name: "what was used", used: 48_000, steps: []step{
			{0, 1_000, 100_000, 200, nil},
			{0, 10, 10, 429, []string{"1300", "Remaining-Tokens-Minute:[3]"}},
		}},
		{service: "xai", name: "no headers", used: 2_000_000, steps: []step{
			{0, 10, 10, 429, []string{"map[Content-Type:[application/json]]", "2000010/2000000"}},
		}},
		{service: "together", name: "the type names the limit", used: 180_000, steps: []step{
			{0, 10, 10, 429, []string{"dynamic_token_limited", "X-Ratelimit-Remaining:[600]"}},
		}},
	} {
		t.Run(c.service+"/"+c.name, func(t *testing.T) {
			s := vendors.Start(t, c.service)
			s.LimitAsEntryAccount()
			if c.limits != nil {
				s.SetLimits(s.Model, *c.limits)
			}
			s.Use(s.Model, c.used)

			synctest.Test(t, func(t *testing.T) {
				for _, step := range c.steps {
					<-time.After(step.after)
					wantResponse(t, sizedChat(s, step.input, step.bound), step.status, step.texts...)
				}
			})
		})
	}
}

// Bedrock holds the output limit for as long as a call lasts, which limits concurrent calls.
func TestLimits_Reservation(t *testing.T) {
	t.Parallel()
	s := vendors.Start(t, "bedrock")
	s.LimitAsEntryAccount()
	s.SetDelay(time.Second)

	synctest.Test(t, func(t *testing.T) {
		var calls sync.WaitGroup
		for range 3 {
			calls.Go(func() { sizedChat(s, 10, 64_000) })
		}
		synctest.Wait()
		wantResponse(t, sizedChat(s, 10, 64_000), 429, "Too many tokens, please wait")

		calls.Wait()
		wantResponse(t, sizedChat(s, 10, 64_000), 200)
	})
}

// An embedding model has limits too, which are separate from those of chats.
func TestLimits_Embeddings(t *testing.T) {
	t.Parallel()
	s := vendors.Start(t, "azure")
	s.LimitAsEntryAccount()
	s.Use("our-embeddings", 99_999)

	wantResponse(t, record(s, "/embeddings", `{"model":"our-embeddings","input":["a","b"]}`), 429, "Embeddings_Create")
	wantResponse(t, sizedChat(s, 10, 10), 200)
}
