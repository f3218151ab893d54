package registry_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/peer/trust/trusttest"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/mem"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/audit"
)

// cell contains the tables of one cluster.
type cell struct {
	t       *testing.T
	org     trusttest.Org
	store   *mem.Store
	reg     *storage.Registry
	cmd     *registry.PeeringCommands
	members *registry.Commands
	now     time.Time
	party   trust.Party

	setImports storage.Call[registry.PeeringChange, registry.Peering]
}

func newCell(t *testing.T, organization string) *cell {
	t.Helper()
	return cellOf(t, trusttest.New(t, organization+".test"), organization, "clu_"+organization)
}

func cellOf(t *testing.T, org trusttest.Org, organization, clusterID string) *cell {
	t.Helper()
	c := &cell{t: t, org: org, now: time.Now().UTC().Truncate(time.Second)}
	reg := storage.NewRegistry()
	c.reg = reg
	c.members = registry.Define(reg)
	c.cmd = registry.DefinePeerings(reg)
	c.setImports = storage.Define(reg, "test.imports", registry.SetImports)
	c.store = mem.New(mem.Options{Registry: reg, Now: func() time.Time { return c.now }})
	t.Cleanup(c.store.Close)
	c.party = trust.Party{
		Organization: organization, TrustDomain: c.org.CA.TrustDomain(), ClusterID: clusterID, CA: c.org.Fingerprint(), Addresses: []string{"10.0.0.1:8421"},
	}
	_, _, err := c.members.Init.Do(t.Context(), c.store, "", registry.Cluster{
		ID: clusterID, Organization: organization, TrustDomain: c.org.CA.TrustDomain(), CA: c.org.CA.CertificatePEM(),
	})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func (c *cell) invite(peeringID string, life time.Duration) trust.Invitation {
	c.t.Helper()
	i, err := trust.NewInvitation(trust.Invitation{PeeringID: peeringID, Party: c.party, ExpiresAt: c.now.Add(life)})
	if err != nil {
		c.t.Fatal(err)
	}
	_, _, err = c.cmd.Invite.Do(c.t.Context(), c.store, "", registry.NewInvitation{PeeringID: peeringID, Key: i.Key(), ExpiresAt: i.ExpiresAt, By: by})
	if err != nil {
		c.t.Fatal(err)
	}
	return i
}

var by = tenancy.By{Principal: "usr_admin", CorrelationID: "corr_1"}

// request returns what c sends to the inviter.
func (c *cell) request(i trust.Invitation, nonce string) registry.PeeringJoin {
	terms := trust.Terms{PeeringID: i.PeeringID, InviterCA: i.CA, InviterCluster: i.ClusterID, Accepter: c.party, Nonce: nonce}
	return registry.PeeringJoin{
		PeeringID: i.PeeringID, Accepter: c.party, Bundle: c.org.CA.CertificatePEM(), Nonce: nonce, Proof: trust.Prove(i.Key(), terms), By: by,
	}
}

func (c *cell) join(j registry.PeeringJoin) (registry.Peering, error) {
	done, _, err := c.cmd.Join.Do(context.Background(), c.store, "", j)
	return done.Peering, err
}

func (c *cell) acts(action string) (n int) {
	c.t.Helper()
	err := c.store.View(c.t.Context(), storage.Read{}, func(s storage.Snapshot) error {
		for rec, err := range audit.Chain(s, "") {
			if err != nil {
				return err
			}
			if strings.HasPrefix(rec.Action, action) {
				n++
			}
		}
		return nil
	})
	if err != nil {
		c.t.Fatal(err)
	}
	return n
}

func (c *cell) state(peeringID string, s registry.PeeringState) error {
	_, _, err := c.cmd.SetState.Do(context.Background(), c.store, "", registry.PeeringStateChange{ID: "x", PeeringID: peeringID, State: s, By: by})
	return err
}

// paired returns acme and globex with an active peering on both sides.
func paired(t *testing.T) (acme, globex *cell, i trust.Invitation) {
	t.Helper()
	acme, globex = newCell(t, "acme"), newCell(t, "globex")
	i = acme.invite("prg_1", time.Hour)
	if _, err := acme.join(globex.request(i, "n1")); err != nil {
		t.Fatal(err)
	}
	if err := globex.accept(i, acme); err != nil {
		t.Fatal(err)
	}
	return acme, globex, i
}

func (c *cell) accept(i trust.Invitation, inviter *cell) error {
	_, _, err := c.cmd.Accept.Do(context.Background(), c.store, "", registry.PeeringAccept{
		ID: "y", PeeringID: i.PeeringID, Inviter: inviter.party, Bundle: inviter.org.CA.CertificatePEM(), By: by,
	})
	return err
}

func TestPeering_Pairs(t *testing.T) {
	acme, globex, _ := paired(t)
	for _, c := range []struct{ here, there *cell }{{acme, globex}, {globex, acme}} {
		var p registry.Peering
		err := c.here.store.View(t.Context(), storage.Read{}, func(s storage.Snapshot) (err error) {
			p, err = registry.GetPeering(s, "prg_1")
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		if p.State != registry.PeeringActive || p.TrustDomain != c.there.party.TrustDomain || p.ClusterID != c.there.party.ClusterID ||
			p.Fingerprints != (registry.Fingerprints{Ours: c.here.party.CA, Theirs: c.there.party.CA}) || p.Exports == nil || len(p.Exports) > 0 || len(p.Imports) > 0 {
			t.Errorf("at %s: %+v", c.here.party.Organization, p)
		}
	}
	if acme.acts("peering.") != 2 || globex.acts("peering.") != 1 {
		t.Errorf("audited %d and %d acts, want invite and join, and accept", acme.acts("peering."), globex.acts("peering."))
	}
}

func TestPeering_ImportsAreTurnedExports(t *testing.T) {
	exports := []registry.Grant{{TenantID: "tnt_theirs", LocalTenantID: "tnt_ours", Scopes: []tenancy.Scope{tenancy.RunsCreate}}}
	p := registry.Peering{Imports: registry.ReverseGrants(exports)}
	if g, ok := p.Import("tnt_theirs"); !ok || g.TenantID != "tnt_ours" {
		t.Errorf("who is allowed to act as tnt_ours there does not find it: %+v", g)
	}
	if exports[0].TenantID != "tnt_theirs" {
		t.Error("turning changed the original")
	}
}

func TestPeeringCache_FollowsAndLooksAfresh(t *testing.T) {
	acme, globex := newCell(t, "acme"), newCell(t, "globex")
	peerings := registry.NewPeeringCache(acme.store, nil)
	defer peerings.Close()
	states := make(chan registry.PeeringState, 100)
	peerings.Subscribe(func() {
		if p, ok := peerings.ByTrustDomain("globex.test"); ok {
			states <- p.State
		}
	})
	await := func(want registry.PeeringState) {
		t.Helper()
		deadline := time.After(time.Minute)
		for {
			select {
			case got := <-states:
				if got == want {
					return
				}
			case <-deadline:
				t.Fatalf("%s was not seen", want)
			}
		}
	}
	if _, ok, err := peerings.Latest(t.Context(), "globex.test"); ok || err != nil {
		t.Fatalf("before: %v, %v", ok, err)
	}
	if _, err := acme.join(globex.request(acme.invite("prg_1", time.Hour), "n")); err != nil {
		t.Fatal(err)
	}
	if p, ok, err := peerings.Latest(t.Context(), "globex.test"); !ok || err != nil || p.State != registry.PeeringActive {
		t.Fatalf("a fresh look does not see what was acknowledged: %v, %v", ok, err)
	}
	await(registry.PeeringActive)
	for _, s := range []registry.PeeringState{registry.PeeringSuspended, registry.PeeringActive, registry.PeeringRevoked} {
		if err := acme.state("prg_1", s); err != nil {
			t.Fatal(err)
		}
		await(s)
		if _, ok := peerings.Active("globex.test"); ok != (s == registry.PeeringActive) {
			t.Errorf("%s: active is %v", s, ok)
		}
	}
	if err := acme.state("prg_1", registry.PeeringActive); !fault.Is(err, fault.Conflict) {
		t.Errorf("a revoked peering was resumed: %v", err)
	}
}

// TestPeering_AcceptsWhatItCantRead checks that a peering is created even if the inviter, with a different version, grants
// something that is not understood here: the inviter has already recorded the peering, and will send the grants again.
func TestPeering_AcceptsWhatItCantRead(t *testing.T) {
	acme, globex := newCell(t, "acme"), newCell(t, "globex")
	i := acme.invite("prg_1", time.Hour)
	done, _, err := globex.cmd.Accept.Do(t.Context(), globex.store, "", registry.PeeringAccept{
		ID: "y", PeeringID: i.PeeringID, Inviter: acme.party, Bundle: acme.org.CA.CertificatePEM(), By: by,
		Imports: []registry.Grant{{TenantID: "tnt_a", LocalTenantID: "tnt_b", Scopes: []tenancy.Scope{"runs:dream"}, MaxDataClassification: "cosmic"}},
	})
	if err != nil || done.Peering.State != registry.PeeringActive || done.Peering.Imports == nil || len(done.Peering.Imports) > 0 {
		t.Errorf("%+v, %v", done.Peering, err)
	}
	// An unknown scope alone does no harm.
	p, _, err := globex.setImports.Do(t.Context(), globex.store, "", registry.PeeringChange{
		PeeringID: i.PeeringID, By: by, Grants: []registry.Grant{{TenantID: "tnt_a", LocalTenantID: "tnt_b", Scopes: []tenancy.Scope{"runs:dream"}}},
	})
	if err != nil || len(p.Imports) != 1 {
		t.Errorf("%+v, %v", p.Imports, err)
	}
}

// TestValidateExports_size checks that grants are refused if they are too large for the other side to read, because it would then
// consider this cluster unreachable.
func TestValidateExports_size(t *testing.T) {
	grant := registry.Grant{TenantID: "tnt_a", LocalTenantID: "tnt_b", Scopes: []tenancy.Scope{}}
	for i := range 1000 {
		grant.Agents = append(grant.Agents, fmt.Sprintf("agt_%04d", i))
	}
	if err := registry.ValidateExports([]registry.Grant{grant}); err != nil {
		t.Errorf("a thousand agents: %v", err)
	}
	for i := range grant.Agents {
		grant.Agents[i] += strings.Repeat("x", 100)
	}
	if err := registry.ValidateExports([]registry.Grant{grant}); !fault.Is(err, fault.InvalidRequest) {
		t.Errorf("more than the other side takes: %v", err)
	}
}
