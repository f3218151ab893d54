package agent_test

import (
	"context"
	"encoding/json"
	"slices"
	"testing"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// TestCatalog_Servers: what a server offers is pinned when it is put, and changes by a refresh only. Its tools share the names of others.
func TestCatalog_Servers(t *testing.T) {
	reg := storage.NewRegistry()
	commands, store := agent.Define(reg), mustStore(t, reg)
	var offers []agent.Offer
	offer := func(names ...string) {
		offers = nil
		for _, name := range names {
			offers = append(offers, agent.Offer{ToolID: "tool.crm." + name, Name: name, InputSchema: json.RawMessage(`{"type":"object"}`)})
		}
	}
	c := agent.New(agent.Options{
		Store: store, Commands: commands, Builtins: []agent.Tool{{ID: "tool.crm_echo"}},
		Offers: func(context.Context, *agent.Tool) ([]agent.Offer, []agent.LeftOut, error) { return offers, nil, nil },
	})
	server := agent.Tool{ID: "tool.crm", Kind: "mcp", Config: json.RawMessage(`{"url":"https://crm.example"}`), Offers: []agent.Offer{{ToolID: "tool.forged"}}}
	put := func(tool agent.Tool) error {
		_, _, _, err := c.PutTool(t.Context(), by("tnt_a"), tool)
		return err
	}
	webhook := func(id string) agent.Tool { return agent.Tool{ID: id, Kind: "http"} }
	offer("find", "pay")
	if err := put(server); err != nil {
		t.Fatal(err)
	}
	if _, _, _, err := c.PutAgent(t.Context(), by("tnt_a"), agent.Agent{ID: "agt_1", ToolIDs: []string{"tool.crm"}}); err != nil {
		t.Fatal(err)
	}
	if _, _, _, err := c.PutAgent(t.Context(), by("tnt_a"), agent.Agent{ID: "agt_2", ToolIDs: []string{"tool.crm.pay", "tool.crm.gone"}}); err != nil {
		t.Fatal(err)
	}
	tools := func(agentID string) (ids []string) {
		t.Helper()
		_, tools, err := c.Agent(t.Context(), "tnt_a", agentID)
		if err != nil {
			t.Fatal(err)
		}
		for _, tool := range tools {
			ids = append(ids, tool.ID)
		}
		return ids
	}
	if all, one := tools("agt_1"), tools("agt_2"); !slices.Equal(all, []string{"tool.crm.find", "tool.crm.pay"}) || !slices.Equal(one, []string{"tool.crm.pay"}) {
		t.Errorf("the server stands for %v, one of its tools for %v", all, one)
	}
	if err := put(webhook("tool.crm.pay")); !fault.Is(err, fault.Conflict) {
		t.Errorf("a tool with the id of an offered one: %v", err)
	}

	offer("find", "list")
	offers[0].Description = "new"
	if got := tools("agt_1"); len(got) != 2 || got[1] != "tool.crm.pay" {
		t.Errorf("the server changed its tools by itself: %v", got)
	}
	done, _, err := c.RefreshTool(t.Context(), by("tnt_a"), "tool.crm")
	if err != nil || !slices.Equal(done.Added, []string{"tool.crm.list"}) || !slices.Equal(done.Removed, []string{"tool.crm.pay"}) || !slices.Equal(done.Changed, []string{"tool.crm.find"}) {
		t.Fatalf("refreshed %+v, %v", done, err)
	}
	if got, _, err := c.GetTool(t.Context(), storage.Read{}, "tnt_a", "tool.crm.list"); err != nil || got.Server != "tool.crm" {
		t.Errorf("one of its tools: %+v, %v", got, err)
	}
	for _, tenantID := range []string{"tnt_b", "tnt_a"} {
		if _, _, err := c.GetTool(t.Context(), storage.Read{}, tenantID, "tool.crm.pay"); !fault.Is(err, fault.NotFound) {
			t.Errorf("a tool that isn't offered to %s: %v", tenantID, err)
		}
	}
	if err := put(webhook("tool.crm.pay")); err != nil {
		t.Errorf("a name that the server has given up: %v", err)
	}
	for _, taken := range []string{"pay", "echo"} {
		if offer(taken); !fault.Is(put(server), fault.Conflict) {
			t.Errorf("the server took the name of another tool, %s", taken)
		}
	}
	if _, _, err := c.RefreshTool(t.Context(), by("tnt_a"), "tool.crm.pay"); !fault.Is(err, fault.Conflict) {
		t.Errorf("refreshed a webhook: %v", err)
	}
	if _, _, err := c.RefreshTool(t.Context(), by("tnt_b"), "tool.crm"); !fault.Is(err, fault.NotFound) {
		t.Errorf("refreshed by another tenant: %v", err)
	}
	if _, err := c.DeleteTool(t.Context(), by("tnt_a"), "tool.crm"); err != nil {
		t.Fatal(err)
	}
	if err := put(webhook("tool.crm.find")); err != nil {
		t.Errorf("a name of a deleted server: %v", err)
	}
}
