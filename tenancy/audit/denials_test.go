package audit_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/mem"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/audit"
	"github.com/nexixai/agentos/tests/form"
)

// world is a store with two tenants and Denials on it.
type world struct {
	store   *slow
	cmds    *audit.Commands
	denials *audit.Denials
}

// slow is a store that can stop accepting commands.
type slow struct {
	storage.Store
	down  atomic.Bool
	lost  atomic.Bool // commands are applied, but the response is lost
	tries atomic.Int64
}

func (s *slow) Do(ctx context.Context, cmd storage.Command) (any, uint64, error) {
	s.tries.Add(1)
	if s.down.Load() {
		return nil, 0, fault.New(fault.Unavailable, "no quorum")
	}
	v, index, err := s.Store.Do(ctx, cmd)
	if s.lost.Load() {
		return nil, 0, fault.New(fault.Unavailable, "no answer")
	}
	return v, index, err
}

func newWorld(t *testing.T) *world {
	t.Helper()
	reg := storage.NewRegistry()
	tenants, cmds := tenancy.Define(reg), audit.Define(reg)
	o := &world{cmds: cmds, store: &slow{Store: mem.New(mem.Options{Registry: reg})}}
	dir := tenancy.New(tenancy.Options{Store: o.store, Commands: tenants})
	for _, id := range []string{"tnt_a", "tnt_b"} {
		_, _, err := dir.EnsureTenant(t.Context(), tenancy.TenantCreate{ID: id})
		must(t, err)
	}
	dir.Close()
	o.denials = audit.New(audit.Options{Store: o.store, Commands: cmds})
	t.Cleanup(o.denials.Close)
	return o
}

// refused lists the refusals in a chain, as "action code xcount".
func (o *world) refused(t *testing.T, tenantID string) (got []string) {
	t.Helper()
	must(t, o.store.View(t.Context(), storage.Read{}, func(s storage.Snapshot) error {
		head, err := audit.ReadHead(s, tenantID)
		must(t, err)
		_, err = audit.Verify(audit.Chain(s, tenantID), &head, nil)
		must(t, err)
		for r, err := range audit.Chain(s, tenantID) {
			must(t, err)
			if r.Action != "tenant.create" {
				got = append(got, fmt.Sprintf("%s %s x%d", r.Action, r.Outcome, max(r.Count, 1)))
			}
		}
		return nil
	}))
	return got
}

func refusal(tenantID, action string) audit.Record {
	return audit.Record{
		TenantID: tenantID, Principal: "usr_a", Action: action, Resource: "run/run_1", Outcome: "forbidden",
		Details: map[string]any{"source": "192.0.2.1"},
	}
}

func TestDenials_Refused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newWorld(t)
		o.denials.Refused(refusal("tnt_a", "run.get"))
		o.denials.Refused(refusal("tnt_a", "run.cancel"))
		o.denials.Refused(refusal("tnt_b", "run.get"))
		o.denials.Refused(refusal("", "login"))
		o.denials.Refused(refusal("tnt_guessed", "run.get"))
		time.Sleep(2 * time.Second)
		synctest.Wait()
		for tenantID, want := range map[string][]string{
			"tnt_a": {"run.get forbidden x1", "run.cancel forbidden x1"}, "tnt_b": {"run.get forbidden x1"},
			"": {"login forbidden x1", "run.get forbidden x1"}, "tnt_guessed": nil,
		} {
			if d := cmp.Diff(want, o.refused(t, tenantID)); d != "" {
				t.Errorf("%s: %s", tenantID, d)
			}
		}
	})
}

// A flood of refusals is counted instead of written one by one; the refusal of another principal still gets its own record.
//
// Requirements: T5.
func TestDenials_Flood(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newWorld(t)
		for range 10_000 {
			o.denials.Refused(refusal("tnt_a", "run.get"))
		}
		other := refusal("tnt_a", "run.get")
		other.Principal = "usr_b"
		o.denials.Refused(other)
		time.Sleep(2 * time.Second)
		synctest.Wait()
		want := append(slices.Repeat([]string{"run.get forbidden x1"}, 10), "run.get forbidden x9990", "run.get forbidden x1")
		if d := cmp.Diff(want, o.refused(t, "tnt_a")); d != "" {
			t.Fatal(d)
		}
	})
}

// Somebody who varies everything that distinguishes refusals fills neither memory nor the chain, and every refusal is counted.
func TestDenials_Varied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newWorld(t)
		n := form.Pick(5_000, 50_000)
		for i := range n {
			r := refusal(fmt.Sprintf("tnt_%d", i), fmt.Sprintf("act.%d", i))
			r.Resource = strings.Repeat("x", 10_000)
			o.denials.Refused(r)
		}
		time.Sleep(2 * time.Second)
		synctest.Wait()
		records, sum := 0, 0
		must(t, o.store.View(t.Context(), storage.Read{}, func(s storage.Snapshot) error {
			for r, err := range audit.Chain(s, "") {
				must(t, err)
				records, sum = records+1, sum+max(r.Count, 1)
				if len(r.Resource) > 300 {
					t.Fatalf("a resource of %d bytes", len(r.Resource))
				}
			}
			return nil
		}))
		if records > 3000 || sum != n {
			t.Fatalf("%d records for %d refusals", records, sum)
		}
	})
}

// Refusals with strings of the maximum length are too large for one command together; one such group must not block the others.
func TestDenials_Large(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newWorld(t)
		const n = 500
		for i := range n {
			r := refusal("tnt_a", fmt.Sprintf("act.%d", i))
			r.CorrelationID = strings.Repeat("<", 256)
			r.Details["reason"] = strings.Repeat("<", 256)
			o.denials.Refused(r)
		}
		time.Sleep(3 * time.Second)
		synctest.Wait()
		if got := o.refused(t, "tnt_a"); len(got) != n {
			t.Fatalf("%d of %d refusals are in the audit", len(got), n)
		}
	})
}

// While the store doesn't respond, nothing blocks and nothing is lost, and what it accepted without responding isn't written
// twice.
func TestDenials_StoreAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newWorld(t)
		o.store.down.Store(true)
		for range 30 {
			o.denials.Refused(refusal("tnt_a", "run.get"))
		}
		time.Sleep(30 * time.Second)
		synctest.Wait()
		if got := o.refused(t, "tnt_a"); len(got) > 0 || o.store.tries.Load() > 10 {
			t.Fatalf("got %v after %d tries", got, o.store.tries.Load())
		}
		o.store.down.Store(false)
		o.store.lost.Store(true)
		time.Sleep(60 * time.Second)
		synctest.Wait()
		o.store.lost.Store(false)
		o.denials.Refused(refusal("tnt_a", "run.cancel"))
		o.denials.Close()
		want := append(slices.Repeat([]string{"run.get forbidden x1"}, 10), "run.get forbidden x20", "run.cancel forbidden x1")
		if d := cmp.Diff(want, o.refused(t, "tnt_a")); d != "" {
			t.Fatal(d)
		}
		o.denials.Refused(refusal("tnt_a", "after")) // harmless
	})
}
