package agent_test

import (
	"testing"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/internal/fault"
)

// TestCatalog_Offered: a revert offers no agent again by the Agent2Agent protocol that was withdrawn.
func TestCatalog_Offered(t *testing.T) {
	c, _ := newCatalog(t)
	put := func(to string) error {
		_, _, _, err := c.PutAgent(t.Context(), by("tnt_a"), agent.Agent{ID: "agt_1", A2A: to})
		return err
	}
	for _, to := range []string{agent.Public, "none"} {
		if err := put(to); err != nil {
			t.Fatal(err)
		}
	}
	if a, _, err := c.RevertAgent(t.Context(), by("tnt_a"), "agt_1", 1); err != nil || a.A2A != "" {
		t.Errorf("a revert offers it to %q, %v", a.A2A, err)
	}
	if err := put("all"); !fault.Is(err, fault.InvalidRequest) {
		t.Errorf("offered to all: %v", err)
	}
}
