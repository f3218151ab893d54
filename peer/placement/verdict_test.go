package placement_test

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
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

// A seller that doesn't check the accepted schema would execute a held run that can only fail.
//
// Requirements: P11.
func TestDecide_SellerIgnoresSchema(t *testing.T) {
	pinned := &agent.Details{OutputSchema: json.RawMessage(`{"required":["amount"]}`)}

	for name, c := range map[string]struct {
		digest, present string // present is "" if the seller doesn't send it
		code            fault.Code
		permanent       bool
	}{
		"changed":               {"new", `{"required":["total"]}`, fault.Conflict, true},
		"changed and unknown":   {"new", "", fault.Unavailable, false},
		"unchanged and unknown": {pinned.Digest(), "", "", false},
	} {
		in := withFallback(peer("globex", "stk_g1", selling("tnt_demo", 2)), peer("initech", "stk_i1"))
		in.Asked.RunID = "run_held"
		in.Asked.Held = true
		in.Routes[0].Targets = in.Routes[0].Targets[:1]
		in.Routes[0].Targets[0].Pinned = pinned
		in.Routes[0].Targets[0].BindsSchema = true
		in.Peers[0].Capabilities.Offers[0].Digest = c.digest
		in.Here.OfferedSchema = func(*registry.Peering, *registry.OfferSummary, time.Time) (json.RawMessage, bool) {
			return json.RawMessage(c.present), c.present != ""
		}

		var got run.Refusal
		if target := placement.Decide(in).Targets[0]; target.Barred() {
			got = target.Objection.Refusal
		}
		if got.Code != c.code || got.Permanent != c.permanent {
			t.Errorf("%s: got the objection %+v, want the code %q, permanent: %t", name, got, c.code, c.permanent)
		}
	}
}
