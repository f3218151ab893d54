package agent_test

import (
	"testing"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/storage"
)

// A program's own kind "rest" is a single tool.
func TestCatalog_ownRESTKind(t *testing.T) {
	reg := storage.NewRegistry()
	commands := agent.Define(reg)
	c := agent.New(agent.Options{Store: mustStore(t, reg), Commands: commands, Kinds: []string{agent.KindREST}})

	stored, _, _, err := c.PutTool(t.Context(), by("tnt_a"), agent.Tool{ID: "tool.one", Kind: agent.KindREST})
	if err != nil || stored.IsServer() {
		t.Errorf("got %+v and %v, want a tool that is no server", stored, err)
	}
}
