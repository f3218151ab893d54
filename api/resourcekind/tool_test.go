package resourcekind_test

import (
	"bytes"
	"encoding/json"
	"testing"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/api/resourcekind"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/mem"
	"github.com/nexixai/agentos/tenancy"
)

// A caller must not be able to store a read-only field, such as a card that no outside agent has sent.
func TestReadOnly_Tool(t *testing.T) {
	const forged = `{"tool_id":"tool.a","tenant_id":"tnt_a","kind":"http","name":"forged","server":"tool.forged",
		"offers":[{"name":"forged"}],"left_out":[{"name":"forged"}],"card":{"name":"forged"},
		"created_at":"2001-01-01T00:00:00Z","updated_at":"2001-01-01T00:00:00Z"}`
	var tool agent.Tool
	if err := json.Unmarshal([]byte(forged), &tool); err != nil {
		t.Fatal(err)
	}
	by := tenancy.Actor{Auth: &tenancy.Auth{TenantID: "tnt_a", Principal: tenancy.Principal{ID: "usr_one"}}}
	stored, _, _, err := newCatalog(t).PutTool(t.Context(), by, tool)
	if err != nil {
		t.Fatal(err)
	}
	sent, got := toolFields(t, &tool), toolFields(t, stored)
	delete(got, "tenant_id") // a put may repeat the caller's tenant
	for _, field := range resourcekind.Of("tool").ReadOnly {
		if sent[field] == nil {
			t.Errorf("the test's tool must set %s", field)
		} else if bytes.Equal(got[field], sent[field]) {
			t.Errorf("%s: got the caller's value %s, want it ignored", field, got[field])
		}
	}
}

func newCatalog(t *testing.T) *agent.Catalog {
	reg := storage.NewRegistry()
	commands := agent.Define(reg)
	tenants := tenancy.Define(reg)
	store := mem.New(mem.Options{Registry: reg})
	t.Cleanup(store.Close)

	directory := tenancy.New(tenancy.Options{Store: store, Commands: tenants})
	t.Cleanup(directory.Close)
	if _, _, err := directory.EnsureTenant(t.Context(), tenancy.TenantCreate{ID: "tnt_a"}); err != nil {
		t.Fatal(err)
	}

	return agent.New(agent.Options{Store: store, Commands: commands, CheckTool: func(*agent.Tool) error { return nil }})
}

func toolFields(t *testing.T, tool *agent.Tool) (fields map[string]json.RawMessage) {
	t.Helper()
	raw, err := json.Marshal(tool)
	if err == nil {
		err = json.Unmarshal(raw, &fields)
	}
	if err != nil {
		t.Fatal(err)
	}
	return fields
}
