package tool_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/tenancy"
)

// The model learns why a call was refused, but neither a credential nor an unbounded body.
func TestWebhook_refusalReason(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.WriteHeader(http.StatusNotFound)
		_, _ = fmt.Fprintf(w, "no customer x\nfor %s %s", r.Header.Get("Authorization"), strings.Repeat("é", 5000))
	}))
	defer s.Close()
	config := fmt.Appendf(nil, `{"url":%q,"headers":{"Authorization":"Bearer key-12345"}}`, s.URL)
	in := &tool.Invocation{Tool: &agent.Tool{ID: "tool.crm", Config: config}, Auth: &tenancy.Auth{}, Input: []byte("{}")}
	_, err := tool.NewWebhook(s.Client()).Invoke(t.Context(), in)
	if !fault.Is(err, fault.InvalidRequest) {
		t.Fatal(err)
	}
	got := fault.Of(err).Message
	if !strings.Contains(got, "404. Response: no customer x for") || strings.Contains(got, "key-12345") || len(got) > 700 {
		t.Errorf("the message is %q", got)
	}
}
