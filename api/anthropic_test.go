package api_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/nexixai/agentos/api"
	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/tenancy"
)

const messagesBody = `{"model":"builtin/echo-1","max_tokens":50,"messages":[{"role":"user","content":"x"}]}`

func messagesRequest(key, text string) request {
	body := strings.Replace(messagesBody, `"x"`, fmt.Sprintf("%q", text), 1)
	return request{method: "POST", path: "/v1/messages", key: key, body: body}
}

// Anthropic's libraries read the type of an error, and repeat a request unless a header forbids it.
//
// Requirements: B1.
func TestMessages_Errors(t *testing.T) {
	t.Parallel()
	w := newWorld(t, nil)
	key, _ := w.key("tnt_a", tenancy.RoleTenantUser)
	reader, _ := w.key("tnt_a", tenancy.RoleTenantUser, tenancy.RunsRead)
	poor := w.tenantWith("tnt_poor", `{"token_budget":{"window":"day","max_tokens":1}}`)
	small := w.tenantWith("tnt_small", `{"max_tokens_per_request":60}`)
	version := http.Header{"Anthropic-Version": {"2023-06-01"}}
	for _, c := range []struct {
		request     request
		status      int
		kind, retry string
		says        string
	}{
		{messagesRequest("", "x"), 401, "authentication_error", "false", "API key"},
		{messagesRequest(reader, "x"), 403, "permission_error", "false", "models:invoke"},
		{messagesRequest(poor, "x"), 429, "rate_limit_error", "false", "quota_exceeded"},
		{messagesRequest(small, strings.Repeat("word ", 100)), 400, "invalid_request_error", "false", "prompt is too long"},
		{messagesRequest(key, "/error rate_limited"), 429, "rate_limit_error", "true", "rate_limited"},
		{messagesRequest(key, "/error dependency_unavailable"), 503, "overloaded_error", "true", "dependency_unavailable"},
		{messagesRequest(key, "/error internal_error"), 500, "api_error", "true", "internal_error"},
		{request{method: "POST", path: "/stack-b/v1/messages", key: key, body: "{"}, 400, "invalid_request_error", "false", "body"},
		{request{method: "POST", path: "/v1/messages/batches", key: key}, 404, "not_found_error", "false", "path"},
		{request{method: "GET", path: "/v1/models/none", key: key, header: version}, 404, "not_found_error", "false", "model"},
	} {
		a := w.want(c.status, c.request)
		var e reply.AnthropicError
		w.must(json.Unmarshal(a.raw, &e))
		if e.Type != "error" || e.Error.Type != c.kind || a.Header.Get("X-Should-Retry") != c.retry ||
			e.RequestID == "" || e.RequestID != a.Header.Get("Request-Id") || !strings.Contains(string(a.raw), c.says) {
			t.Errorf("want %s with %q: %v %s", c.kind, c.says, a.Header, a.raw)
		}
	}

	// A client counts in order to find out that its input is too long.
	count := messagesRequest("", strings.Repeat("word ", 100))
	count.path, count.header = "/v1/messages/count_tokens", http.Header{"X-Api-Key": {small}}
	if a := w.want(200, count); a.body["input_tokens"] != json.Number("100") {
		t.Errorf("%s", a.raw)
	}
}

// A thinking block that Anthropic has signed goes back to it, unless policy has to change its text.
//
// Requirements: B1.
func TestMessages_NativeSignature(t *testing.T) {
	t.Parallel()
	w := newWorld(t, nil)
	server := w.startBackend("anthropic")
	key := w.tenantWith("tnt_c", `{}`)
	for thought, passed := range map[string]bool{"Hm.": true, "Ask ann@example.com.": false} {
		before := len(server.Calls())
		w.do(request{method: "POST", path: "/v1/messages", key: key, body: fmt.Sprintf(
			`{"model":"fake/%s","max_tokens":50,"messages":[{"role":"user","content":"a"},{"role":"assistant","content":[`+
				`{"type":"thinking","thinking":%q,"signature":"c2lnbmVk"},{"type":"text","text":"b"}]},{"role":"user","content":"c"}]}`,
			server.Model, thought)})
		sent := strings.Join(bodiesOf(server.Calls()[before:]), "\n")
		if sent == "" || strings.Contains(sent, "c2lnbmVk") != passed || strings.Contains(sent, "ann@") {
			t.Errorf("%s: the backend got %s", thought, sent)
		}
	}
}

// A page of an allowed origin may send the headers of Anthropic's library, and read those of an error.
func TestMessages_Browser(t *testing.T) {
	t.Parallel()
	const origin, headers = "https://app.example", "anthropic-dangerous-direct-browser-access,anthropic-version,x-api-key"
	w := newWorld(t, func(o *api.Options) { o.AllowedOrigins = []string{origin} })
	preflight := httptest.NewRequest("OPTIONS", "/v1/messages", nil)
	preflight.Header = http.Header{
		"Origin": {origin}, "Access-Control-Request-Method": {"POST"}, "Access-Control-Request-Headers": {headers},
	}
	rec := httptest.NewRecorder()
	w.server.Handler().ServeHTTP(rec, preflight)
	if rec.Code != http.StatusNoContent || rec.Header().Get("Access-Control-Allow-Headers") != headers {
		t.Errorf("preflight: %d %v", rec.Code, rec.Header())
	}
	q := messagesRequest("", "x")
	q.header = http.Header{"Origin": {origin}}
	if h := w.want(401, q).Header; h.Get("Access-Control-Allow-Origin") != origin || h.Get("Access-Control-Expose-Headers") != "*" {
		t.Errorf("error: %v", h)
	}
}
