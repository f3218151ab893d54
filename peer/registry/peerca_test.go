package registry_test

import (
	"bytes"
	"testing"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/peer/trust/trusttest"
	"github.com/nexixai/agentos/storage"
)

// follower is globex, which is paired with acme.
type follower struct {
	*cell
	acme    *cell
	members *registry.Commands
	reports *registry.ReportCommands
}

func newFollower(t *testing.T) *follower {
	t.Helper()
	acme, globex, _ := paired(t)
	return &follower{cell: globex, acme: acme, members: globex.members, reports: registry.DefineReports(globex.reg)}
}

// hear gives globex a report of one of acme's nodes, and returns the peering as it is then.
func (f *follower) hear(bundle, endorsements []byte) registry.Peering {
	f.t.Helper()
	r := registry.Report{PeeringID: "prg_1", StackID: "stk_a", Info: registry.Info{StackID: "stk_a", TrustDomain: "acme.test", ClusterID: "clu_acme"}}
	r.Capabilities.CAs = &registry.PeerCAs{Bundle: string(bundle), Endorsements: string(endorsements)}
	if _, _, err := f.reports.Put.Do(f.t.Context(), f.store, "", r); err != nil {
		f.t.Fatal(err)
	}
	return f.peering()
}

func (f *follower) peering() (p registry.Peering) {
	f.t.Helper()
	err := f.store.View(f.t.Context(), storage.Read{}, func(s storage.Snapshot) (err error) {
		p, err = registry.GetPeering(s, "prg_1")
		return err
	})
	if err != nil {
		f.t.Fatal(err)
	}
	return p
}

// renewal is an organisation's new CA, with the endorsement by the former one.
func renewal(t *testing.T, old trusttest.Org) (next trusttest.Org, endorsement []byte) {
	t.Helper()
	next = trusttest.New(t, old.CA.TrustDomain())
	endorsement, err := old.CA.Endorse(next.CA, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return next, endorsement
}

func join(certificates ...[]byte) []byte { return bytes.Join(certificates, nil) }

// TestFollow checks which announcements of a peer change its CA here. Without an endorsement by a trusted CA, a single node of the peer could
// take over its organisation.
//
// Requirements: N4, P1.
func TestFollow(t *testing.T) {
	f := newFollower(t)
	first := f.acme.org
	second, endorsement := renewal(t, first)
	third, another := renewal(t, second)
	old, now, later := first.CA.CertificatePEM(), second.CA.CertificatePEM(), third.CA.CertificatePEM()
	foreign := trusttest.New(t, "initech.test")
	stranger, forged := renewal(t, trusttest.New(t, "acme.test"))
	for _, step := range []struct {
		name                       string
		bundle, endorsements, want []byte
	}{
		{"nothing new", old, nil, old},
		{"a new CA without an endorsement", now, nil, old},
		{"a new CA with the endorsement of another", join(stranger.CA.CertificatePEM(), old), endorsement, old},
		{"a new CA with an endorsement by an unknown one", join(stranger.CA.CertificatePEM(), old), forged, old},
		{"a CA of another organisation", foreign.CA.CertificatePEM(), endorsement, old},
		{"no CA at all", []byte("-"), endorsement, old},
		{"a new CA beside the old one, and one that nobody knows", join(now, old, stranger.CA.CertificatePEM()), endorsement, join(now, old)},
		{"a node that is behind", old, nil, join(now, old)},
		{"the old one is given up", now, endorsement, now},
		{"a node that is behind again", join(now, old), endorsement, now},
		{"the old one returns", old, nil, now},
		{"the next", join(later, now), join(endorsement, another), join(later, now)},
	} {
		p := f.hear(step.bundle, step.endorsements)
		if !bytes.Equal(p.Bundle, step.want) {
			t.Errorf("%s: another bundle is trusted than expected", step.name)
		}
		if ca, _, err := trust.ParseBundle(step.want); err != nil || p.Fingerprints.Theirs != trust.Fingerprint(ca[0]) {
			t.Errorf("%s: the fingerprint is %s: %v", step.name, p.Fingerprints.Theirs, err)
		}
	}
	if n := f.acts("peering.ca"); n != 3 {
		t.Errorf("the audit log has %d changes of the peer's CA, want 3", n)
	}
}

// TestSetCA checks that an operator can replace a peer's CA by hand, but not by that of another organisation.
//
// Requirements: N4, P1.
func TestSetCA(t *testing.T) {
	f := newFollower(t)
	set := func(peeringID string, bundle []byte) error {
		_, _, err := f.cmd.SetCA.Do(t.Context(), f.store, "", registry.PeeringCA{PeeringID: peeringID, Bundle: bundle, By: by})
		return err
	}
	next := trusttest.New(t, "acme.test").CA.CertificatePEM()
	if err := set("prg_none", next); !fault.Is(err, fault.NotFound) {
		t.Errorf("an unknown peering: %v", err)
	}
	for name, bundle := range map[string][]byte{
		"another organisation's": trusttest.New(t, "initech.test").CA.CertificatePEM(), "nothing": nil, "both": join(next, f.org.CA.CertificatePEM()),
		"too many": bytes.Repeat(next, 9),
	} {
		if err := set("prg_1", bundle); !fault.Is(err, fault.InvalidRequest) || fault.Of(err).Details["field"] != "bundle" {
			t.Errorf("%s: %v", name, err)
		}
	}
	before := f.peering()
	if err := set("prg_1", next); err != nil {
		t.Fatal(err)
	}
	if p := f.peering(); !bytes.Equal(p.Bundle, next) || p.State != before.State || p.Fingerprints.Ours != before.Fingerprints.Ours {
		t.Errorf("the peering is %+v", p)
	}
	if err := f.state("prg_1", registry.PeeringRevoked); err != nil {
		t.Fatal(err)
	}
	if err := set("prg_1", next); !fault.Is(err, fault.Conflict) {
		t.Errorf("a revoked peering: %v", err)
	}
}
