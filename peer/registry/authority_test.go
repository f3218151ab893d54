package registry_test

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust/trusttest"
	"github.com/nexixai/agentos/storage"
)

// record returns the cluster's record.
func (c *cell) record() (r registry.Cluster) {
	c.t.Helper()
	err := c.store.View(c.t.Context(), storage.Read{}, func(s storage.Snapshot) (err error) {
		r, err = registry.GetCluster(s)
		return err
	})
	if err != nil {
		c.t.Fatal(err)
	}
	return r
}

// rotate replaces the CA instead of old, and returns the new one.
func (c *cell) rotate(old trusttest.Org) (next trusttest.Org, err error) {
	c.t.Helper()
	next, endorsement := renewal(c.t, old)
	_, _, err = c.members.ReplaceCA.Do(c.t.Context(), c.store, "", registry.NewCA{
		ID: "cmd_1", CA: next.CA.CertificatePEM(), Key: []byte("sealed"), Endorsement: endorsement, Instead: old.CA.CertificatePEM(), By: by,
	})
	return next, err
}

func (c *cell) retire(ca trusttest.Org) {
	c.t.Helper()
	_, _, err := c.members.RetireCA.Do(c.t.Context(), c.store, "", registry.CARetirement{ID: "cmd_2", CA: ca.CA.CertificatePEM(), By: by})
	if err != nil {
		c.t.Fatal(err)
	}
}

// TestReplaceCA checks which CAs a cluster trusts while it replaces its own, and that two requests at once result in one new CA.
//
// Requirements: N4.
func TestReplaceCA(t *testing.T) {
	f := newFollower(t)
	first := f.org
	trusts := func(when string, want ...trusttest.Org) {
		t.Helper()
		var bundle []byte
		for _, org := range want {
			bundle = append(bundle, org.CA.CertificatePEM()...)
		}
		if r := f.record(); !bytes.Equal(r.Bundle(), bundle) {
			t.Errorf("%s: the cluster trusts other CAs than expected", when)
		}
	}
	trusts("before", first)
	second, err := f.rotate(first)
	if err != nil {
		t.Fatal(err)
	}
	trusts("replaced", second, first)
	if _, err := f.rotate(first); err != nil {
		t.Errorf("a repeated request: %v", err)
	}
	if _, err := f.rotate(second); err != nil {
		t.Errorf("another request: %v", err)
	}
	trusts("asked again", second, first)
	f.retire(first)
	trusts("a late request to give up what was before", second, first)
	f.retire(second)
	trusts("the former one is given up", second)
	if _, err := f.rotate(first); !fault.Is(err, fault.Conflict) {
		t.Errorf("a request that was overtaken: %v", err)
	}
	third, err := f.rotate(second)
	if err != nil {
		t.Fatal(err)
	}
	trusts("replaced twice", third, second)
	r := f.record()
	if got, want := r.CAFingerprints(), []string{third.Fingerprint(), second.Fingerprint(), first.Fingerprint()}; !slices.Equal(got, want) {
		t.Errorf("the cluster remembers %v, not %v", got, want)
	}
	if n := f.acts("cluster.ca."); n != 3 {
		t.Errorf("the audit log has %d changes of the CA, want 3", n)
	}
}

// TestReplaceCA_invitation checks that an invitation from before is good as long as the CA that it names is trusted.
//
// Requirements: P1.
func TestReplaceCA_invitation(t *testing.T) {
	f := newFollower(t)
	initech, hooli := newCell(t, "initech"), newCell(t, "hooli")
	early, late := f.invite("prg_early", time.Hour), f.invite("prg_late", time.Hour)
	next, err := f.rotate(f.org)
	if err != nil {
		t.Fatal(err)
	}
	p, err := f.join(initech.request(early, "n1"))
	if err != nil || p.Fingerprints.Ours != f.org.Fingerprint() {
		t.Errorf("an invitation that names a CA that is still trusted: %+v, %v", p.Fingerprints, err)
	}
	f.retire(next)
	if _, err := f.join(hooli.request(late, "n1")); !fault.Is(err, fault.Forbidden) {
		t.Errorf("an invitation that names a CA that was given up: %v", err)
	}
}

// TestRetireCA_JoinTokens checks that the cluster itself refuses the tokens of a retired CA, whatever
// fingerprint a node expects, and keeps those that were created after the rotation.
func TestRetireCA_JoinTokens(t *testing.T) {
	f := newFollower(t)
	putToken := func(tokenID string) {
		token := registry.JoinToken{ID: tokenID, Hash: "h", ExpiresAt: f.now.Add(time.Hour), UsesLeft: 1}
		if _, _, err := f.members.PutToken.Do(t.Context(), f.store, "", registry.NewToken{JoinToken: token}); err != nil {
			t.Fatal(err)
		}
	}

	putToken("jtk_old")
	next, err := f.rotate(f.org)
	if err != nil {
		t.Fatal(err)
	}
	f.now = f.now.Add(time.Second)
	putToken("jtk_new")
	f.retire(next)

	for tokenID, refused := range map[string]bool{"jtk_old": true, "jtk_new": false} {
		m := registry.Member{StackID: "stk_h", ServerID: "stk_h.1", ClusterAddr: "b:1", StoreVersion: registry.StoreVersion}
		_, _, err := f.members.Join.Do(t.Context(), f.store, "", registry.Join{TokenID: tokenID, TokenHash: "h", PublicKey: "k", Member: m})
		if fault.Is(err, fault.Unauthorized) != refused {
			t.Errorf("%s: got %v, want refused: %t", tokenID, err, refused)
		}
	}
}
