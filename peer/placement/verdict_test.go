package placement_test

import (
	"testing"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/peer/placement"
	"github.com/nexixai/agentos/peer/registry"
)

// selling makes a node report an offer to a tenant, with a fee.
func selling(tenantID string, fee negotiation.Amount) func(*placement.Peer) {
	return func(p *placement.Peer) {
		conditions := registry.Conditions{Terms: negotiation.Terms{Fee: fee, Cap: fee}}
		p.Capabilities.Offers = append(p.Capabilities.Offers, registry.OfferSummary{TenantID: tenantID, AgentID: agentID, Conditions: conditions})
	}
}

// withFallback returns an input whose route has accepted a fee of 2 from globex and from its fallback initech.
func withFallback(peers ...placement.Peer) *placement.Input {
	return world(func(in *placement.Input) {
		accepted := &negotiation.Terms{Fee: 2, Cap: 2}
		in.Peers = peers
		in.Routes[0].Targets = []placement.Target{
			{Organization: "globex", Terms: accepted}, {Organization: "initech", Terms: accepted, Weight: weight(0)},
		}
	})
}

// Without it, a seller would go on receiving the inputs of runs that it refuses.
//
// Requirements: P5.
func TestDecide_RefusingTargetIsLast(t *testing.T) {
	silent := func(p *placement.Peer) { p.Reachable = false }
	dearer := peer("globex", "stk_g1", selling("tnt_demo", 3))
	fallback := peer("initech", "stk_i1", selling("tnt_demo", 2))

	for name, c := range map[string]struct {
		peers []placement.Peer
		first string
	}{
		"the price has risen":           {[]placement.Peer{dearer, fallback}, "initech"},
		"the fallback doesn't respond":  {[]placement.Peer{dearer, peer("initech", "stk_i1", silent)}, "initech"},
		"a silent node has the old one": {[]placement.Peer{dearer, peer("globex", "stk_g2", selling("tnt_demo", 2), silent), fallback}, "initech"},
		"a silent node has a higher one": {
			[]placement.Peer{peer("globex", "stk_g1", selling("tnt_demo", 2)), peer("globex", "stk_g2", selling("tnt_demo", 3), silent), fallback},
			"globex",
		},
		"the price has fallen":     {[]placement.Peer{peer("globex", "stk_g1", selling("tnt_demo", 1)), fallback}, "globex"},
		"another tenant pays more": {[]placement.Peer{peer("globex", "stk_g1", selling("tnt_other", 3)), fallback}, "globex"},
	} {
		made := placement.Decide(withFallback(c.peers...))
		if len(made.Targets) != 2 || made.Targets[0].Organization != c.first {
			t.Errorf("%s: got the targets %+v, want two with %s first", name, made.Targets, c.first)
			continue
		}

		if c.first == "globex" {
			if len(made.Passed) > 0 {
				t.Errorf("%s: got %+v passed over, want nothing", name, made.Passed)
			}
			continue
		}

		if len(made.Passed) != 1 || made.Passed[0].Code != run.VerdictPriceChanged {
			t.Errorf("%s: got %+v passed over, want globex with price_changed", name, made.Passed)
		}
		if made.Targets[1].Tier <= made.Targets[0].Tier {
			t.Errorf("%s: got the targets %+v, want that a run waits for a busy fallback", name, made.Targets)
		}
	}
}
