package forward_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/registry"
)

// regrant changes the grant that globex has stored for acme.
func (p *pair) regrant(t *testing.T, change func(*registry.Grant)) {
	t.Helper()
	peering := acmePeering
	peering.Exports = slices.Clone(peering.Exports)
	change(&peering.Exports[0])
	p.globex.keep(t, &peering)
}

// Placement and the input schema are checked before the grant. Their refusals must not tell a peer
// anything about an agent that it may not run.
func TestExecutor_RefusalOutsideGrant(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for granted, want := range map[string]fault.Code{agentID: fault.UnsupportedCapability, "agt_other": fault.NotFound} {
			p := newPair(t, toGlobex{})
			p.regrant(t, func(g *registry.Grant) { g.Agents = []string{granted} })
			p.there.none.Store(true)
			p.node(t, "stk_acme_1")
			if got := p.ended(t, p.create(t, "").ID); got.Error == nil || got.Error.Code != string(want) {
				t.Errorf("with a grant for %s, the run ends with %+v", granted, got.Error)
			}
		}
	})
}

// A host that passes an answer on applies its own rulesets, whose names are part of its work. The
// origin reopens the question after policy_blocked, but would drop the answer after not_found.
func TestResolvedForPeer_HostPolicy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, journal := range []string{registry.JournalWithheld, registry.JournalFull} {
			p := newPair(t, toGlobex{})
			p.regrant(t, func(g *registry.Grant) { g.Journal = journal })
			p.node(t, "stk_acme_1")
			r := p.create(t, "")
			until(t, func() bool { return len(p.globex.journal(t, r.ID)) == 2 })
			for _, code := range []fault.Code{fault.PolicyBlocked, fault.NotFound} {
				refused := fault.New(code, "See pol_secret.").With("policy_id", "pol_secret")
				_, err := p.globex.runs.Query.ResolvedForPeer(t.Context(), tenantID, r.ID, new(run.Call), refused)
				got := fault.Of(err)
				if got.Code != fault.PolicyBlocked || strings.Contains(got.Message, "pol_secret") || len(got.Details) > 0 {
					t.Errorf("journal %s: %s is passed on as %v, with %v", journal, code, got, got.Details)
				}
			}
		}
	})
}
