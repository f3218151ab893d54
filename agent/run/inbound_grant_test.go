package run_test

import (
	"fmt"
	"testing"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// under forwards a run of the tenant theirs under a grant with the limit most (-1 for none), and reports whether it was accepted.
func (w *accepting) under(t *testing.T, runID, theirs string, most int64) bool {
	t.Helper()
	a := arrivalOf(theirs, runID, 1)
	if most >= 0 {
		a.MaxRuns = &most
	}
	taken, err := w.arrive(t, a)
	if err != nil {
		t.Fatal(err)
	}
	return taken.Refused == nil
}

func (w *accepting) mustCancel(t *testing.T, runID string) {
	t.Helper()
	if _, _, _, err := w.s.Cancel(t.Context(), actor(tenantID), runID); err != nil {
		t.Fatal(err)
	}
}

// TestAccept_GrantsApart checks that each grant has its own limit, even if several are mapped to one tenant here.
//
// Requirements: P6.
func TestAccept_GrantsApart(t *testing.T) {
	w := newAccepting(t, tenancy.Quotas{})
	for i := range 3 {
		if !w.under(t, fmt.Sprint("run_a", i), "tnt_a", 5) {
			t.Fatal("refused within the grant's bound")
		}
	}
	if !w.under(t, "run_b0", "tnt_b", 2) || !w.under(t, "run_b1", "tnt_b", 2) {
		t.Error("a tenant without any run is refused for another's")
	}
	if w.under(t, "run_b2", "tnt_b", 2) {
		t.Error("a third run is taken where two may be")
	}
	w.mustCancel(t, "run_a0")
	if w.under(t, "run_b3", "tnt_b", 2) {
		t.Error("another tenant's run has made room")
	}
	w.mustCancel(t, "run_b0")
	if !w.under(t, "run_b4", "tnt_b", 2) {
		t.Error("one has ended, and its place isn't free")
	}
}

// TestAccept_GrantBoundLater checks that a limit that is set, lowered or removed later includes the runs that already exist.
func TestAccept_GrantBoundLater(t *testing.T) {
	w := newAccepting(t, tenancy.Quotas{})
	for i := range 3 {
		if !w.under(t, fmt.Sprint("run_", i), "tnt_a", -1) {
			t.Fatal("refused without a bound")
		}
	}
	if w.under(t, "run_3", "tnt_a", 1) {
		t.Error("three run, and another is taken where one may be")
	}
	for i := range 3 {
		w.mustCancel(t, fmt.Sprint("run_", i))
	}
	if !w.under(t, "run_4", "tnt_a", 1) || w.under(t, "run_5", "tnt_a", 1) {
		t.Error("all have ended, and the bound isn't one")
	}
}

// A leader of an earlier release doesn't maintain the lists of a grant's children and waiting runs.
// What it leaves behind there keeps no run out.
func TestAccept_GrantListsOutdated(t *testing.T) {
	w := newAccepting(t, tenancy.Quotas{})
	if !w.under(t, "run_a0", "tnt_a", 1) {
		t.Fatal("refused within the grant's bound")
	}
	w.mustCancel(t, "run_a0")
	prefix := "tenant/" + tenantID + "/grant-run/" + arrivalOf("tnt_a", "", 1).Origin.PeeringID + "/tnt_a/"
	set := storage.Define(w.reg, "test.outdated", func(tx storage.Tx, keys []string) (none struct{}, err error) {
		for _, key := range keys {
			tx.Set(prefix+key, nil)
		}
		return none, nil
	})
	if _, _, err := set.Do(t.Context(), w.store, "", []string{"child/1/run_a0", "child/2/run_gone", "held/1/run_a0"}); err != nil {
		t.Fatal(err)
	}
	if !w.under(t, "run_a1", "tnt_a", 1) || w.under(t, "run_a2", "tnt_a", 1) {
		t.Error("the grant doesn't take exactly one run")
	}
}
