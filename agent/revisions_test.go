package agent_test

import (
	"fmt"
	"testing"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

// revisions returns an agent's revisions with their instructions, the newest first, page by page.
func revisions(t *testing.T, c *agent.Catalog, tenantID string, limit int) (all []string) {
	t.Helper()
	for cursor := ""; ; {
		list, next, _, err := c.ListRevisions(t.Context(), storage.Read{}, tenantID, "agt_1", cursor, limit)
		if err != nil {
			t.Fatal(err)
		}
		for _, a := range list {
			all = append(all, fmt.Sprint(a.Revision, " ", a.Instructions))
		}
		if cursor = next; cursor == "" {
			return all
		}
	}
}

func TestCatalog_Revisions(t *testing.T) {
	c, _ := newCatalog(t)
	put := func(tenantID, instructions string) *agent.Agent {
		t.Helper()
		a, _, _, err := c.PutAgent(t.Context(), by(tenantID), agent.Agent{ID: "agt_1", Instructions: instructions})
		if err != nil {
			t.Fatal(err)
		}
		return a
	}
	for _, text := range []string{"one", "two", "two", "three"} { // a repeated put changes nothing
		put("tnt_a", text)
	}
	put("tnt_b", "another's")
	if got := fmt.Sprint(revisions(t, c, "tnt_a", 2)); got != "[3 three 2 two 1 one]" {
		t.Error(got)
	}
	for range 2 { // as is a repeated revert
		if a, _, err := c.RevertAgent(t.Context(), by("tnt_a"), "agt_1", 1); err != nil || a.Revision != 4 || a.Instructions != "one" {
			t.Errorf("reverted to %+v, %v", a, err)
		}
	}
	if now, _, err := c.GetAgent(t.Context(), storage.Read{}, "tnt_a", "agt_1"); err != nil || now.Revision != 4 || now.Instructions != "one" {
		t.Errorf("is now %+v, %v", now, err)
	}
	if _, _, err := c.RevertAgent(t.Context(), by("tnt_b"), "agt_1", 3); !fault.Is(err, fault.NotFound) {
		t.Errorf("reverted to another tenant's revision: %v", err)
	}
	for i := range 60 {
		put("tnt_a", fmt.Sprint("text ", i))
	}
	if all := revisions(t, c, "tnt_a", 0); len(all) != 50 || all[0] != "64 text 59" || all[49] != "15 text 10" {
		t.Errorf("%d are kept: %v", len(all), all)
	}
	if _, err := c.DeleteAgent(t.Context(), by("tnt_a"), "agt_1"); err != nil {
		t.Fatal(err)
	}
	if _, _, _, err := c.ListRevisions(t.Context(), storage.Read{}, "tnt_a", "agt_1", "", 0); !fault.Is(err, fault.NotFound) {
		t.Errorf("a deleted agent's revisions are listed: %v", err)
	}
	if a := put("tnt_a", "anew"); a.Revision != 1 || len(revisions(t, c, "tnt_a", 0)) != 1 {
		t.Errorf("%+v, after %v", a, revisions(t, c, "tnt_a", 0))
	}
}

// An agent that was stored without a revision keeps what it was.
func TestCatalog_Revisions_upgraded(t *testing.T) {
	reg := storage.NewRegistry()
	commands := agent.Define(reg)
	putOld := storage.Define(reg, "test.put", func(tx storage.Tx, a agent.Agent) (none struct{}, err error) {
		return none, jsonkv.Set(tx, tenancy.TenantKey(a.TenantID, "agents", a.ID), &a)
	})
	store := mustStore(t, reg)
	c := agent.New(agent.Options{Store: store, Commands: commands})

	if _, _, err := putOld.Do(t.Context(), store, "", agent.Agent{TenantID: "tnt_a", ID: "agt_1", Instructions: "one"}); err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprint(revisions(t, c, "tnt_a", 0)); got != "[1 one]" {
		t.Errorf("got %s, want [1 one]", got)
	}

	a, _, _, err := c.PutAgent(t.Context(), by("tnt_a"), agent.Agent{ID: "agt_1", Instructions: "two"})
	if err != nil || a.Revision != 2 {
		t.Fatalf("got %+v and %v, want revision 2", a, err)
	}
	if got := fmt.Sprint(revisions(t, c, "tnt_a", 0)); got != "[2 two 1 one]" {
		t.Errorf("got %s, want [2 two 1 one]", got)
	}
}
