package forward_test

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/peer/forward"
)

// orHere sends every run to globex, with this cluster as the second target.
type orHere struct{ toGlobex }

func (o orHere) Place(ctx context.Context, p run.Placing, fresh bool) (*run.Placed, error) {
	placed, err := o.toGlobex.Place(ctx, p, fresh)
	placed.Targets = append(placed.Targets, run.Target{Local: true, Organization: "acme"})
	return placed, err
}

// TestRelay_Home checks that a run that its first target has definitely not accepted is executed here if this cluster is the next
// target: because the first one is unreachable, because the request was never written, or because of a recorded refusal.
//
// Requirements: P5.
func TestRelay_Home(t *testing.T) {
	for name, spoil := range map[string]func(p *pair){
		"away":    func(p *pair) { p.peers.set(false) },
		"unsent":  func(p *pair) { p.wire.before = func(forward.Call) error { return errUnsent } },
		"refused": func(p *pair) { p.there.none.Store(true) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newPair(t, toGlobex{})
				p.acme = newCell(t, "acme", orHere{toGlobex{live: name != "away"}})
				p.runs = &counted{Runs: p.acme.runs.Outbound}
				if _, _, _, err := p.acme.catalog.PutAgent(t.Context(), actor(), agent.Agent{ID: agentID}); err != nil {
					t.Fatal(err)
				}
				spoil(p)
				p.node(t, "stk_acme_1")
				until(t, func() bool { return p.acme.asked.ID() != "" })
				made := p.create(t, "")
				var got *run.Run
				until(t, func() bool { got = p.acme.get(t, made.ID); return got.Placement.Organization == "acme" })
				if got.Status != run.Queued || got.Placement.Phase != "" {
					t.Errorf("it's %s at %+v", got.Status, got.Placement)
				}
			})
		})
	}
}
