package session_test

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/mem"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/session"
	"github.com/nexixai/agentos/tenancy/sweep"
)

// TestSessions checks that sessions are bounded in number and time, belong to their tenant, and that
// only one of two swaps from the same value wins.
func TestSessions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, reg := t.Context(), storage.NewRegistry()
		tenants, commands, sweeps := tenancy.Define(reg), session.Define(reg), sweep.Define(reg, session.Expire)
		store := mem.New(mem.Options{Registry: reg})
		directory := tenancy.New(tenancy.Options{Store: store, Commands: tenants})
		sweeper := sweep.New(sweep.Options{Store: store, Commands: sweeps})
		store.Start()
		defer store.Close()
		defer sweeper.Close()
		defer directory.Close()
		if _, _, err := directory.EnsureTenant(ctx, tenancy.TenantCreate{ID: "tnt_a"}); err != nil {
			t.Fatal(err)
		}
		s := session.Sessions{Store: store, Commands: commands}
		create := func(principal string, life time.Duration) string {
			id, err := s.Create(ctx, "tnt_a", principal, []byte("first"), time.Now().Add(life))
			if err != nil {
				t.Fatal(err)
			}
			return id
		}
		ended := func(tenantID, id string) bool {
			_, err := s.Get(ctx, tenantID, id)
			return fault.Is(err, fault.NotFound)
		}

		other, oldest := create("usr_other", time.Minute), create("usr_a", time.Hour)
		var last string
		for range session.PerPrincipal {
			last = create("usr_a", 2*time.Hour)
		}
		if !ended("tnt_a", oldest) || ended("tnt_a", other) || ended("tnt_a", last) || !ended("tnt_b", last) {
			t.Error("the limit has to end the principal's oldest session, and other tenants must find none")
		}
		for _, value := range []string{"second", "late"} {
			if now, err := s.Swap(ctx, "tnt_a", last, []byte("first"), []byte(value)); err != nil || string(now) != "second" {
				t.Errorf("after the swap to %q the value is %q, %v", value, now, err)
			}
		}
		_ = store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
			if keys, err := tenancy.Unclaimed(reg, r); err != nil || len(keys) > 0 {
				t.Errorf("no kind claims %q: %v", keys, err)
			}
			return nil
		})
		if err := s.Delete(ctx, "tnt_a", other); err != nil || !ended("tnt_a", other) {
			t.Errorf("a deleted session goes on: %v", err)
		}
		time.Sleep(3 * time.Hour)
		if !ended("tnt_a", last) {
			t.Error("an expired session is still stored")
		}
	})
}

// The sign-outs of a key are bounded, and dropping one revives no session.
func TestSignOut_Bounded(t *testing.T) {
	ctx, reg := t.Context(), storage.NewRegistry()
	tenants, commands := tenancy.Define(reg), session.Define(reg)
	store := mem.New(mem.Options{Registry: reg})
	directory := tenancy.New(tenancy.Options{Store: store, Commands: tenants})
	store.Start()
	defer store.Close()
	defer directory.Close()
	if _, _, err := directory.EnsureTenant(ctx, tenancy.TenantCreate{ID: "tnt_a"}); err != nil {
		t.Fatal(err)
	}

	const signOuts = 3 * session.PerPrincipal
	s := session.Sessions{Store: store, Commands: commands}
	now := time.Now()
	ends := func(n int) time.Time { return now.Add(time.Hour + time.Duration(n)*time.Second) }
	want := func(apiKey string, n int, want bool) {
		t.Helper()
		if got, err := s.SignedOut(ctx, "tnt_a", apiKey, strconv.Itoa(n), ends(n)); got != want || err != nil {
			t.Errorf("session %d of %s: got signed out: %t, %v; want %t", n, apiKey, got, err, want)
		}
	}

	for n := range signOuts {
		want("aos_a", n, false)
		if err := s.SignOut(ctx, "tnt_a", "aos_a", strconv.Itoa(n), ends(n)); err != nil {
			t.Fatal(err)
		}
	}
	for n := range signOuts {
		want("aos_a", n, true)
		want("aos_b", n, false)
	}

	records := 0
	err := store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		return r.Scan(storage.Prefix(tenancy.TenantKey("tnt_a", "console-sessions", "")), func(string, []byte) bool {
			records++
			return true
		})
	})
	if records != session.PerPrincipal || err != nil {
		t.Errorf("got %d records, %v; want %d", records, err, session.PerPrincipal)
	}
}
