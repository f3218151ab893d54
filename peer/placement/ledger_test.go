package placement_test

import (
	"slices"
	"testing"

	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/peer/placement"
)

// A stopped ledger keeps priced runs from its peer, and no others. Receipts are agreed per target.
func TestDecide_stoppedLedger(t *testing.T) {
	priced := &negotiation.Terms{Fee: 1, Cap: 1}
	for _, c := range []struct {
		terms   *negotiation.Terms
		stopped string
		want    []string
	}{{priced, "prg_globex", []string{"terms"}}, {priced, "prg_other", nil}, {nil, "prg_globex", nil}} {
		p := placement.Decide(world(func(in *placement.Input) {
			in.Routes[0].Targets[0].Terms = c.terms
			in.Here.LedgerStopped = func(peeringID string) bool { return peeringID == c.stopped }
			in.Peers[0].Agreement.Features = append(in.Peers[0].Agreement.Features, "receipts")
		}))
		if got := failed(p, "stk_g1"); !slices.Equal(got, c.want) || (len(p.Targets) == 1 && p.Targets[0].Receipts) != (c.want == nil) {
			t.Errorf("terms %v, %s stopped: the checks %v fail, and the targets are %+v", c.terms, c.stopped, got, p.Targets)
		}
	}
}
