package offer_test

import (
	"slices"
	"testing"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/peer/offer"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

type emptyStore struct{}

func (emptyStore) Get(string) ([]byte, error) { return nil, nil }

func (emptyStore) Scan(storage.Range, func(string, []byte) bool) error { return nil }

// An old consent that names no namespaces gets those of its agent at the next put, and no others later.
func TestShare_OldConsent(t *testing.T) {
	agents := agent.Define(storage.NewRegistry())
	tx := storage.NewGroup(emptyStore{}, time.Now())
	o := &registry.Offer{TenantID: "tnt_a", AgentID: "agt_x", ShareMemory: true}
	want := []string{"kv.agent.agt_x"}

	for _, owner := range []string{agent.AgentMemory, agent.TenantMemory} {
		sold := agent.Agent{ID: o.AgentID, TenantID: o.TenantID, ToolIDs: []string{"tool.kv.get"}, MemoryOwner: owner}
		err := jsonkv.Set(tx, tenancy.TenantKey(o.TenantID, "agents", o.AgentID), sold)
		if err == nil {
			o, err = offer.PutAgain(tx, agents, o)
		}
		if err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(o.SharedNamespaces, want) {
			t.Errorf("with the memory of the %s: got the namespaces %v, want %v", owner, o.SharedNamespaces, want)
		}
	}
}
