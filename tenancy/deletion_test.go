package tenancy_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/mem"
	"github.com/nexixai/agentos/tenancy"
)

// deleting is a store with two tenants, one of which can be deleted.
type deleting struct {
	*world
	busy atomic.Int64 // runs that have not ended
}

// stuckTenant is a tenant whose runs can't be ended.
const stuckTenant = "tnt_damaged"

func newDeleting(t *testing.T) *deleting {
	t.Helper()
	reg := storage.NewRegistry()
	c := &deleting{world: &world{TB: t, ctx: t.Context(), cmds: tenancy.Define(reg)}}
	c.do = storage.Define(reg, "test.do", func(tx storage.Tx, f func(storage.Tx) error) (struct{}, error) { return struct{}{}, f(tx) })
	tenancy.Derived.Declare(reg, "found/{n}/{tenant}/{what}")
	c.store = mem.New(mem.Options{Registry: reg})
	c.dir = tenancy.New(tenancy.Options{
		Store: c.store, Commands: c.cmds, AuditCopied: true,
		Unended: func(storage.Reader, string, time.Time) ([]tenancy.UnendedRuns, error) { return nil, nil },
	})
	deleter := tenancy.NewDeleter(tenancy.DeleterOptions{
		Store: c.store, Commands: c.cmds,
		AwaitsAudit: func(tenantID string, _ uint64) bool { return tenantID == uncopiedTenant },
		Erase:       func(context.Context, string) (bool, error) { return c.busy.Load() == 0, nil },
		EndRuns: func(_ context.Context, tenantID string, _ time.Time) (int, error) {
			if tenantID == stuckTenant {
				return 0, fault.New(fault.Internal, "A run is damaged.")
			}
			return int(c.busy.Load()), nil
		},
	})
	c.store.Start()
	t.Cleanup(func() {
		c.store.Close()
		deleter.Close()
		c.dir.Close()
	})
	secret, hash := tenancy.NewSecret()
	_, _, err := c.dir.Bootstrap(c.ctx, tenancy.TenantCreate{ID: "tnt_a"}, tenancy.KeyCreate{PrincipalID: "svc_platform"}, hash)
	c.ok(err)
	c.admin = tenancy.Actor{Auth: c.auth(secret), CorrelationID: "corr_test"}
	return c
}

// keysOf returns all keys of the store that name a tenant, or whose values do, but for the platform's audit log.
func (c *deleting) keysOf(tenantID string) (keys []string) {
	c.Helper()
	c.view(func(s storage.Snapshot) error {
		return s.Scan(storage.Range{}, func(key string, value []byte) bool {
			if strings.Contains(key+string(value), tenantID) && !strings.HasPrefix(key, "platform/audit/") && !strings.HasPrefix(key, "cmd/") {
				keys = append(keys, strings.Clone(key))
			}
			return true
		})
	})
	return keys
}

func (c *deleting) deletion(tenantID string) tenancy.Deletion {
	c.Helper()
	all, _, _, err := c.dir.ListDeletions(c.ctx, storage.Read{}, "", 10)
	c.ok(err)
	for _, d := range all {
		if d.TenantID == tenantID {
			return d
		}
	}
	c.Fatalf("%s isn't among %+v", tenantID, all)
	return tenancy.Deletion{}
}

// A deleted tenant leaves only its entry on the list of deletions, which keeps its id from being used again; and the platform's audit log has the end
// of the tenant's.
//
// Requirements: T8.
func TestDeleter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newDeleting(t)
		_, err := c.tenant("tnt_gone")
		c.ok(err)
		_, err = c.tenant("tnt_gone2") // whose id begins like the other's
		c.ok(err)
		secret := c.key(c.admin, "tnt_gone", tenancy.KeyCreate{}).Secret
		other := c.key(c.admin, "tnt_gone2", tenancy.KeyCreate{}).Secret
		c.ok(c.run(func(tx storage.Tx) error {
			tx.Set("found/1/tnt_gone/x", nil)
			tx.Set("found/tnt_gone/tnt_gone2/x", nil)
			return nil
		}))
		_, _, err = c.dir.DeleteTenant(c.ctx, c.admin, "tnt_gone")
		c.refused(err, fault.Conflict) // it is in use
		_, _, _, err = c.dir.SetTenantStatus(c.ctx, c.admin, "tnt_gone", tenancy.Disabled)
		c.ok(err)
		c.busy.Store(1)
		for range 2 { // repeating it is harmless
			d, _, err := c.dir.DeleteTenant(c.ctx, c.admin, "tnt_gone")
			c.ok(err)
			if d.Status != tenancy.DeletionEnding {
				t.Errorf("the deletion is %+v", d)
			}
		}
		_, _, _, err = c.dir.SetTenantStatus(c.ctx, c.admin, "tnt_gone", tenancy.Active)
		c.refused(err, fault.Conflict)
		time.Sleep(time.Minute)
		if len(c.keysOf("tnt_gone/")) < 3 {
			t.Error("data is deleted while a run goes on")
		}
		var head tenancy.AuditHead
		c.view(func(s storage.Snapshot) (err error) {
			head, err = tenancy.ReadAuditHead(s, "tnt_gone")
			return err
		})
		c.busy.Store(0)
		time.Sleep(time.Minute)
		d := c.deletion("tnt_gone")
		if d.Status != tenancy.DeletionDone || d.DeletedAt == nil || d.AuditHead == nil || *d.AuditHead != head {
			t.Errorf("the deletion is %+v, want the end %+v of the audit log", d, head)
		}
		for _, key := range c.keysOf("tnt_gone") {
			if key != "tenant-deletions/tnt_gone" && !strings.Contains(key, "tnt_gone2") && !strings.HasPrefix(key, "key/") {
				t.Errorf("%s is left", key)
			}
		}
		_, err = c.dir.Authenticate(c.ctx, secret, tenancy.Source{})
		c.refused(err, fault.Unauthorized)
		c.auth(other)
		_, err = c.tenant("tnt_gone")
		c.refused(err, fault.Conflict)
		if created, _, err := c.dir.EnsureTenant(c.ctx, tenancy.TenantCreate{ID: "tnt_gone"}); err == nil || created {
			t.Error("seeding brings the tenant back")
		}
	})
}

// A tenant that a restored backup has brought back is deleted again, and until then it is disabled.
//
// Requirements: T8.
func TestDirectory_DeleteAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newDeleting(t)
		_, err := c.tenant("tnt_back")
		c.ok(err)
		secret := c.key(c.admin, "tnt_back", tenancy.KeyCreate{}).Secret
		c.busy.Store(1)
		list := []tenancy.Deletion{{TenantID: "tnt_back", Status: tenancy.DeletionDone}, {TenantID: "tnt_never", Status: tenancy.DeletionDone}}
		if n, err := c.dir.DeleteAgain(c.ctx, list); n != 1 || err != nil {
			t.Fatalf("%d tenants are deleted again, %v; want 1", n, err)
		}
		_, err = c.dir.Authenticate(c.ctx, secret, tenancy.Source{})
		c.refused(err, fault.Forbidden)
		c.busy.Store(0)
		time.Sleep(time.Minute)
		if left := c.keysOf("tnt_back"); len(left) != 1 {
			t.Errorf("%q are left", left)
		}
		_, err = c.tenant("tnt_never")
		c.refused(err, fault.Conflict)
	})
}

// Without it, a backup from between a customer's deletion and its erasure would bring its data back.
func TestDirectory_EraseAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newDeleting(t)
		restore := func(erase bool, want tenancy.DeletionStatus) {
			t.Helper()
			_, err := c.dir.DeleteAgain(c.ctx, []tenancy.Deletion{{TenantID: "tnt_back", Status: tenancy.DeletionDone, Erase: erase}})
			c.ok(err)

			<-time.After(time.Minute)
			if got := c.deletion("tnt_back").Status; got != want {
				t.Errorf("got the status %s, want %s", got, want)
			}
		}

		c.busy.Store(1)
		restore(false, tenancy.DeletionDone)
		restore(true, tenancy.DeletionRemoving)
		restore(false, tenancy.DeletionRemoving)

		c.busy.Store(0)
		restore(true, tenancy.DeletionDone)
	})
}

// Who may not administer a tenant can't even see that it exists, and nobody deletes the tenant of their own key.
func TestDirectory_DeleteTenant_Rights(t *testing.T) {
	h := newWorld(t)
	boss := h.actor("tnt_b", tenancy.RoleTenantAdmin)
	_, _, err := h.dir.DeleteTenant(h.ctx, boss, "tnt_a")
	h.refused(err, fault.NotFound)
	_, _, err = h.dir.DeleteTenant(h.ctx, boss, "tnt_b")
	h.refused(err, fault.Forbidden)
	_, _, err = h.dir.DeleteTenant(h.ctx, h.admin, "tnt_a")
	h.refused(err, fault.Conflict)
}

// uncopiedTenant has an audit log that is never copied.
const uncopiedTenant = "tnt_uncopied"

// A deletion says that it waits for the copy of the audit log, and stops waiting at the time it names.
func TestDeleter_awaitsAudit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newDeleting(t)
		_, err := c.tenant(uncopiedTenant)
		c.ok(err)
		end := time.Now().Add(2 * time.Minute)
		_, err = c.dir.DeleteAgain(c.ctx, []tenancy.Deletion{{TenantID: uncopiedTenant, RequestedAt: end.Add(-tenancy.MaxAuditWait)}})
		c.ok(err)
		time.Sleep(time.Minute)
		if d := c.deletion(uncopiedTenant); d.WaitsForAuditUntil == nil || !d.WaitsForAuditUntil.Equal(end) {
			t.Errorf("while it waits, the deletion is %+v", d)
		}
		time.Sleep(2 * time.Minute)
		if d := c.deletion(uncopiedTenant); d.Status != tenancy.DeletionDone || d.WaitsForAuditUntil != nil {
			t.Errorf("afterwards, the deletion is %+v", d)
		}
	})
}

func TestIsPendingDeletion(t *testing.T) {
	t.Parallel()
	for _, status := range []tenancy.DeletionStatus{tenancy.DeletionEnding, tenancy.DeletionRemoving, tenancy.DeletionDone} {
		got := tenancy.IsPendingDeletion(tenancy.DeletionKeys+"tnt_a", []byte(`{"status":"`+status+`"}`))
		if want := status == tenancy.DeletionEnding; got != want {
			t.Errorf("%s: got %t, want %t", status, got, want)
		}
	}
}
