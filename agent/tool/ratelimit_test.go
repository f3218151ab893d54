package tool_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/agent/tool/tooltest"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/tests/fake/mcpserver"
)

// Each protocol takes a 403 with a wait for a rate limit, doesn't call again too early, and names the wait.
func TestRateLimits(t *testing.T) {
	var calls atomic.Int32
	refuse := func(w http.ResponseWriter, _ *http.Request) {
		calls.Add(1)
		w.Header().Set("X-Ratelimit-Remaining", "0")
		w.Header().Set("X-Ratelimit-Reset", "47")
		w.WriteHeader(http.StatusForbidden)
	}

	plain := httptest.NewServer(http.HandlerFunc(refuse))
	t.Cleanup(plain.Close)
	server := mcpserver.Start(t, mcpserver.Sessions, mcpserver.Tool{
		Name: "find",
		Call: func(w http.ResponseWriter, r *http.Request, _ mcpserver.Call) any {
			refuse(w, r)
			return nil
		},
	})
	set := tool.New(tool.Options{Kinds: map[string]tool.Kind{
		tool.KindHTTP: tool.NewWebhook(plain.Client()),
		tool.KindMCP:  servers(t),
		agent.KindA2A: &tool.A2A{Client: plain.Client()},
	}})

	config := crm(plain.URL).Config
	card := &agent.Card{URL: plain.URL, Binding: "JSONRPC", ProtocolVersion: "1.0"}
	for _, limited := range []agent.Tool{
		{ID: "tool.a", Kind: tool.KindHTTP, Config: config},
		{ID: "tool.a", Kind: agent.KindA2A, Config: config, Card: card},
		offered(t, set, crm(server.URL))[0],
	} {
		limited.Idempotent = true
		call := tooltest.Call{Tool: limited, Input: `{"text":"hello"}`}
		in := call.Invocation("tnt_a", "tcall_a")
		in.MayRetry = func() bool { return true }

		_, _, err := set.Invoke(t.Context(), in)
		made := calls.Swap(0)
		if !fault.Is(err, fault.RateLimited) || !strings.Contains(fault.Of(err).Message, " 47 s ") || made != 1 {
			t.Errorf("%s: got %v after %d calls, want rate_limited with 47 s after one", limited.Kind, err, made)
		}
	}
}
