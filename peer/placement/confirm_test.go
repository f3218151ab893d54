package placement_test

import (
	"context"
	"slices"
	"testing"

	"github.com/nexixai/agentos/peer/placement"
	"github.com/nexixai/agentos/peer/registry"
)

// TestPlacer_idlePeer checks that a run isn't refused, nor its agent unknown, because the report of
// an idle peer is old, and that a run that has a place doesn't wait for a poll.
//
// Requirements: P4.
func TestPlacer_idlePeer(t *testing.T) {
	h := newFixture(t)
	h.mustPut(t, "tnt_demo", placement.Route{ID: "rte_g", Targets: to("globex")})
	current, old := peer("globex", "stk_g1"), peer("globex", "stk_g1")
	current.Idle, old.Idle = true, true
	old.Capabilities.Agents = []registry.AgentOffered{}
	known := peers{old}
	var polled []string
	p := h.placer(func(o *placement.Options) {
		o.Peers = known
		o.Confirm = func(_ context.Context, ids ...string) bool {
			known[0], polled = current, append(polled, ids...)
			return true
		}
	})
	for range 2 {
		if placed, err := p.Place(t.Context(), asked(), false); err != nil || len(placed.Targets) != 1 {
			t.Fatalf("placed as %+v, %v", placed, err)
		}
	}
	if !slices.Equal(polled, []string{"prg_globex"}) {
		t.Errorf("two runs polled %v", polled)
	}
	known[0] = old
	if found, err := p.RemoteAgent(t.Context(), asked().Auth, agentID); err != nil || found == nil {
		t.Errorf("looked up as %+v, %v", found, err)
	}
}
