package onenode_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// putOrders defines a tool at url for the tenant, and lets its agent call it.
func putOrders(t *testing.T, tn *harness.Tenant, url string) harness.Answer {
	t.Helper()
	calling(t, tn, "tool.http.fetch", "tool.orders")
	return tn.Want(t, 201, "PUT", "/v1/tools/tool.orders", map[string]any{"tool": map[string]any{"kind": "http", "config": map[string]any{"url": url}}})
}

// TestTools_PrivateNetworks calls a tool on the same machine. In a deployment of agentos up this works at once. Where the operator allows
// no private network, both who puts the tool and who calls it are told what the setting would have to contain.
//
// Requirements: A4, Q3.
func TestTools_PrivateNetworks(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, `{"order":"17"}`) }))
	defer server.Close()
	call := fmt.Sprintf("/call tool.orders {}\n/call tool.http.fetch {%q:%q}", "url", server.URL)

	allowed := suite.Tenant(t, nil)
	if a := putOrders(t, allowed, server.URL); harness.Has(a.At(""), "warnings") {
		t.Errorf("a tool on the machine itself: %s", a.Body)
	}
	_, events := allowed.Complete(t, call, nil)
	if calls := completed(events); len(calls) != 2 || calls[0].Str("output.order") != "17" || calls[1].Str("error.code") != "forbidden" {
		t.Errorf("the tool, and the same address chosen by a model: %v", calls)
	}

	d := harness.Up(t, suite.Binary(t), "AGENTOS_TOOL_NETWORKS=none")
	refusing := harness.NewTenant(t, d.Admin(t), nil)
	advice := "--tool-networks (AGENTOS_TOOL_NETWORKS) to include " + strings.TrimPrefix(server.URL, "http://") + "."
	if a := putOrders(t, refusing, server.URL); !strings.Contains(a.Str("warnings.0"), advice) {
		t.Errorf("who puts the tool isn't told %q: %s", advice, a.Body)
	}
	_, events = refusing.Complete(t, "/call tool.orders {}", nil)
	if calls := completed(events); len(calls) != 1 || calls[0].Str("error.code") != "forbidden" || !strings.Contains(calls[0].Str("error.message"), advice) {
		t.Errorf("who calls the tool isn't told %q: %v", advice, calls)
	}
}

// TestTools_UnknownAgent puts a tool that stands for an agent which isn't there: it is stored, since the agent may come later, with a warning.
func TestTools_UnknownAgent(t *testing.T) {
	t.Parallel()
	tn := suite.Tenant(t, nil)
	for agentID, warned := range map[string]bool{"agt_none": true, tn.Agent: false} {
		a := tn.Do(t, "PUT", "/v1/tools/tool.colleague", map[string]any{"tool": map[string]any{"kind": "agent", "config": map[string]any{"agent_id": agentID}}})
		if strings.Contains(a.Str("warnings.0"), "Agent "+agentID+" not found") != warned {
			t.Errorf("%s: %s", agentID, a.Body)
		}
	}
}

// completed returns the events of a journal that end tool calls.
func completed(events []harness.Event) (calls []harness.Event) {
	for _, e := range events {
		if e.Type == "agentos.tool.call.completed" {
			calls = append(calls, e)
		}
	}
	return calls
}
