package directory_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/peer/trust/trusttest"
)

// A partner that gives its nodes the names of another organisation, or of that one's nodes, must not
// be shown in its place.
func TestFind_ambiguous(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, &stub{info: globexInfo, caps: caps(`{"min":"1.2","max":"1.2"}`, allOf), at: "g:8421"})
		other := trusttest.New(t, "initech.test")
		party := trust.Party{Organization: "initech", TrustDomain: "initech.test", ClusterID: "clu_i", CA: other.Fingerprint(), Addresses: []string{"i:8421"}}
		accept := registry.PeeringAccept{ID: "cmd_2", PeeringID: "prg_2", Bundle: other.CA.CertificatePEM(), Inviter: party}
		if _, _, err := w.peering.Accept.Do(t.Context(), w.store, "", accept); err != nil {
			t.Fatal(err)
		}
		for _, name := range []string{"stk_g", "globex"} {
			info := registry.Info{StackID: name, Organization: "initech", TrustDomain: "initech.test", ClusterID: "clu_i"}
			report := registry.Report{PeeringID: "prg_2", StackID: name, Info: info, Agreement: negotiation.Agreement{Usable: true}}
			if _, _, err := w.cmds.Put.Do(t.Context(), w.store, "", report); err != nil {
				t.Fatal(err)
			}
		}
		pass(time.Second)
		for name, form := range map[string]string{"stk_g": "initech/stk_g", "globex": "initech/globex"} {
			_, _, err := w.peers.Find(name)
			if !fault.Is(err, fault.Conflict) || !strings.Contains(err.Error(), form) || !strings.Contains(err.Error(), "globex/stk_g") {
				t.Errorf("%s: %v", name, err)
			}
		}
		for name, want := range map[string]string{"globex/stk_g": "prg_1", "initech/stk_g": "prg_2", "initech": "prg_2", "prg_1/stk_g": "prg_1"} {
			if p, ok := w.get(name); !ok || p.PeeringID != want {
				t.Errorf("%s is of the peering %q", name, p.PeeringID)
			}
		}
	})
}
