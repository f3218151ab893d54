package registry_test

import (
	"testing"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/registry"
)

func (f *fixture) secret(secretID string, nodes ...string) registry.JoinSecret {
	f.t.Helper()
	s, _, err := f.cmd.PutSecret.Do(f.t.Context(), f.store, "", registry.NewSecret{JoinSecret: registry.JoinSecret{ID: secretID, Nodes: nodes, Key: []byte("sealed")}})
	if err != nil {
		f.t.Fatal(err)
	}
	return s
}

func (f *fixture) joinBySecret(secretID, stack, server, key, replaces string) error {
	_, _, err := f.cmd.SecretJoin.Do(f.t.Context(), f.store, "", registry.SecretJoin{SecretID: secretID, Join: registry.Join{
		PublicKey: key, Replaces: replaces, Member: registry.Member{StackID: stack, ServerID: server, ClusterAddr: "10.0.0.1:8422"},
	}})
	return err
}

// TestJoinSecret_Twins starts a second machine under the name of one that has just joined, before other members can hear from that.
// It must not take its place.
func TestJoinSecret_Twins(t *testing.T) {
	f := setup(t)
	f.secret("jsc_1", "stk_a")
	join := func(server, key, addr, replaces string) error {
		_, _, err := f.cmd.SecretJoin.Do(t.Context(), f.store, "", registry.SecretJoin{SecretID: "jsc_1", Join: registry.Join{
			PublicKey: key, Replaces: replaces, Member: registry.Member{StackID: "stk_a", ServerID: server, ClusterAddr: addr},
		}})
		return err
	}
	if err := join("stk_a.1", "key 1", "10.0.0.1:8422", ""); err != nil {
		t.Fatal(err)
	}
	if err := join("stk_a.2", "key 2", "10.0.0.2:8422", "stk_a.1"); !fault.Is(err, fault.Conflict) {
		t.Errorf("a second machine at once: %v", err)
	}
	if err := join("stk_a.3", "key 3", "10.0.0.1:8422", "stk_a.1"); err != nil {
		t.Errorf("the same machine with an empty disk: %v", err)
	}
	f.now = f.now.Add(time.Minute)
	if err := join("stk_a.2", "key 2", "10.0.0.2:8422", "stk_a.3"); err != nil {
		t.Errorf("another machine later: %v", err)
	}
}

// TestJoinSecret_Life checks that a secret lets the nodes that it names join again and again, and nobody else, until it is revoked;
// that nobody takes the place of a member that was not found gone; and that storing it again doesn't undo the revocation.
//
// Requirements: N3.
func TestJoinSecret_Life(t *testing.T) {
	f := setup(t)
	f.secret("jsc_1", "stk_a", "stk_b")
	want := func(what string, code fault.Code, err error) {
		t.Helper()
		if fault.CodeOf(err) != code {
			t.Errorf("%s: %v, want %q", what, err, code)
		}
	}
	want("a first time", "", f.joinBySecret("jsc_1", "stk_a", "stk_a.1", "key 1", ""))
	want("the lost answer", "", f.joinBySecret("jsc_1", "stk_a", "stk_a.1", "key 1", "stk_a.1"))
	want("not on the list", fault.Forbidden, f.joinBySecret("jsc_1", "stk_c", "stk_c.1", "key 3", ""))
	want("an unknown secret", fault.NotFound, f.joinBySecret("jsc_2", "stk_b", "stk_b.1", "key 2", ""))
	want("in place of a member", fault.Conflict, f.joinBySecret("jsc_1", "stk_a", "stk_a.2", "key 2", ""))
	f.now = f.now.Add(10 * 365 * 24 * time.Hour)
	want("years later, with an empty disk", "", f.joinBySecret("jsc_1", "stk_a", "stk_a.2", "key 2", "stk_a.1"))
	if m := f.member("stk_a"); m.ServerID != "stk_a.2" || m.PublicKey != "key 2" || m.State != registry.Active {
		t.Errorf("the member is %+v", m)
	}

	for range 2 {
		s, _, err := f.cmd.RevokeSecret.Do(t.Context(), f.store, "", registry.SecretRevocation{ID: "jsc_1"})
		if err != nil || s.RevokedAt == nil || s.Key != nil {
			t.Fatalf("revoked: %+v, %v", s, err)
		}
	}
	want("revoked", fault.Forbidden, f.joinBySecret("jsc_1", "stk_b", "stk_b.1", "key 4", ""))
	if s := f.secret("jsc_1", "stk_a", "stk_b"); s.RevokedAt == nil {
		t.Error("storing it again has made a revoked secret valid")
	}
	_, _, err := f.cmd.RevokeSecret.Do(t.Context(), f.store, "", registry.SecretRevocation{ID: "jsc_2"})
	want("revoke an unknown one", fault.NotFound, err)
}
