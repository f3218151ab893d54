package audit_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/nexixai/agentos/tenancy/audit"
)

// TestPasses checks that any number of equal decisions cost one command a minute, are counted once
// although an answer of the store is lost, and stay out of the chains of others.
//
// Requirements: T5.
func TestPasses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newWorld(t)
		passes := audit.NewPasses(audit.Options{Store: o.store, Commands: o.cmds})
		count := func(tenantID string, n int) {
			for range n {
				passes.Count(audit.Pass{TenantID: tenantID, PrincipalID: "usr_a", PolicyID: "pol_a", Decision: "allowed"})
			}
		}
		want := func(tenantID string, records ...string) {
			t.Helper()
			if diff := cmp.Diff(records, o.refused(t, tenantID)); diff != "" {
				t.Errorf("the chain of %q: %s", tenantID, diff)
			}
		}
		pass := func(d time.Duration) { time.Sleep(d); synctest.Wait() } // by the bubble's clock
		platform, before := o.refused(t, ""), o.store.tries.Load()
		count("tnt_a", 5000)
		count("tnt_deleted", 1)
		pass(time.Hour)
		want("tnt_a", "policy.pass ok x5000")
		want("tnt_b")
		want("", platform...)
		if n := o.store.tries.Load() - before; n != 1 {
			t.Errorf("%d commands in an hour", n)
		}
		o.store.lost.Store(true)
		count("tnt_b", 2)
		pass(90 * time.Second)
		count("tnt_b", 3)
		o.store.lost.Store(false)
		passes.Close()
		want("tnt_b", "policy.pass ok x2", "policy.pass ok x3")
	})
}

// TestPasses_many checks that a flood of principals is still counted in full, in bounded memory.
func TestPasses_many(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newWorld(t)
		passes := audit.NewPasses(audit.Options{Store: o.store, Commands: o.cmds})
		for i := range 10_500 {
			passes.Count(audit.Pass{TenantID: "tnt_a", PrincipalID: fmt.Sprint("usr_", i), Decision: "allowed"})
		}
		passes.Close()
		records := make(map[string]int)
		for _, r := range o.refused(t, "tnt_a") {
			records[r]++
		}
		if diff := cmp.Diff(map[string]int{"policy.pass ok x1": 10_000, "policy.pass ok x500": 1}, records); diff != "" {
			t.Error(diff)
		}
	})
}
