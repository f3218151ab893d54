package dependents_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"testing"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/client/dependents"
)

// Find names what a deletion would break, and nothing of other tenants. Webhooks are forbidden here.
func TestFind(t *testing.T) {
	lists := map[string]string{
		"agents": `{"agent_id":"a","tenant_id":"t","policy_id":"p","tool_ids":["tool.crm.find"],"model_ref":"local/m"},
			{"agent_id":"b","tenant_id":"t","model_ref":"tier:fast"},{"agent_id":"far","hosted_by":[{}]}`,
		"tools":     `{"tool_id":"tool.crm","kind":"mcp"},{"tool_id":"tool.a","kind":"agent","config":{"agent_id":"a"}}`,
		"routes":    `{"route_id":"r","redact":"p","match":{"agent_id":"far"},"targets":[{"organization":"globex"}]}`,
		"schedules": `{"schedule_id":"s","run_request":{"agent_id":"a"}},{"schedule_id":"f","run_request":{"agent_id":"far"}}`,
		"offers":    `{"offer_id":"o","tenant_id":"t","agent_id":"a"},{"offer_id":"x","tenant_id":"other","agent_id":"a"}`,
		"models":    `{"model_id":"local/m","capabilities":["chat"],"tiers":["fast"]}`,
		"tiers":     `{"tier":"fast","set":true,"models":["local/m"]}`,
	}
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		plural := path.Base(r.URL.Path)
		if lists[plural] == "" {
			w.WriteHeader(http.StatusForbidden)
		}
		fmt.Fprintf(w, `{%q:[%s]}`, plural, lists[plural])
	}))
	defer node.Close()
	c, err := client.New(client.Options{BaseURL: node.URL})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for object, want := range map[string]string{
		"agent a": "[tool tool.a schedule s offer o]", "agent b": "[]", "ruleset p": "[agent a route r]",
		"tool tool.crm": "[agent a]", "tool tool.cr": "[]", "route r": "[schedule f]",
		"model local": "[agent a agent b tier fast]", "model loc": "[]", "schedule s": "[]", "unknown a": "[]",
	} {
		kind, id, _ := strings.Cut(object, " ")
		if got, err := dependents.Find(t.Context(), c, kind, id); err != nil || fmt.Sprint(got) != want {
			t.Errorf("%s: got %v, %v, want %s", object, got, err, want)
		}
	}
}
