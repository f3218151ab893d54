package audit_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/mem"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/audit"
)

// pen signs by quoting what it signs.
type pen struct{}

func (pen) Sign(statement []byte) (json.RawMessage, error) { return json.Marshal(statement) }
func (pen) Authorities() []string                          { return []string{"ca"} }

func checkPen(statement []byte, signature json.RawMessage, _ time.Time) (string, error) {
	if own, _ := json.Marshal(statement); !bytes.Equal(own, signature) {
		return "", errors.New("forged")
	}
	return "ca", nil
}

// archive is a store with one tenant, whose audit records can expire.
type archive struct {
	store     *mem.Store
	retention *audit.Retention
	write     storage.Call[string, struct{}]
	damage    storage.Call[string, struct{}]
}

var operator = tenancy.Actor{Auth: &tenancy.Auth{TenantID: "tnt_ops", Principal: tenancy.Principal{ID: "usr_ann"}}}

func newArchive(t *testing.T) *archive {
	t.Helper()
	return newCopied(t, nil)
}

// newCopied returns an archive of which a copy has the records up to a number.
func newCopied(t *testing.T, copied func(string) uint64) *archive {
	t.Helper()
	reg := storage.NewRegistry()
	tenants, cmds := tenancy.Define(reg), audit.Define(reg)
	a := &archive{}
	a.write = storage.Define(reg, "test.write", func(tx storage.Tx, tenantID string) (none struct{}, err error) {
		_, err = audit.Append(tx, refusal(tenantID, "run.create"))
		return none, err
	})
	a.damage = storage.Define(reg, "test.damage", func(tx storage.Tx, key string) (none struct{}, err error) {
		raw, err := tx.Get(key)
		tx.Set(key, bytes.Replace(raw, []byte("usr_a"), []byte("usr_b"), 1))
		return none, err
	})
	a.store = mem.New(mem.Options{Registry: reg})
	a.retention = audit.NewRetention(audit.RetentionOptions{Store: a.store, Commands: cmds, Signer: pen{}, Copied: copied})
	a.store.Start()
	dir := tenancy.New(tenancy.Options{Store: a.store, Commands: tenants})
	_, _, err := dir.EnsureTenant(t.Context(), tenancy.TenantCreate{ID: "tnt_a"})
	must(t, err)
	t.Cleanup(func() {
		a.store.Close()
		a.retention.Close()
		dir.Close()
	})
	return a
}

func (a *archive) fill(t *testing.T, tenantID string, n int) {
	t.Helper()
	for range n {
		_, _, err := a.write.Do(t.Context(), a.store, "", tenantID)
		must(t, err)
		time.Sleep(time.Minute)
	}
}

// file returns the chain as an export writes it.
func (a *archive) file(t *testing.T, tenantID string) (file []string, head audit.Head) {
	t.Helper()
	must(t, a.store.View(t.Context(), storage.Read{}, func(s storage.Snapshot) (err error) {
		file = lines(t, s, tenantID)
		head, err = audit.ReadHead(s, tenantID)
		return err
	}))
	return file, head
}

func (a *archive) keep(t *testing.T, tenantID string, d time.Duration) {
	t.Helper()
	_, _, err := a.retention.Put(t.Context(), operator, tenantID, new(d.Milliseconds()))
	must(t, err)
}

// Records that a copy outside doesn't have yet are kept for it, but not for ever.
//
// Requirements: T5.
func TestRetention_Copied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var copied atomic.Uint64
		a := newCopied(t, func(string) uint64 { return copied.Load() })
		a.fill(t, "tnt_a", 100)
		a.keep(t, "tnt_a", 24*time.Hour)
		for _, step := range []struct {
			copied   uint64
			after    time.Duration
			atLeast  int
			lessThan int
			because  string
		}{
			{0, 3 * 24 * time.Hour, 100, 200, "the copy has nothing"},
			{60, 24 * time.Hour, 40, 50, "the copy has 60"},
			{60, 7 * 24 * time.Hour, 0, 10, "the copy has been away for a week"},
		} {
			copied.Store(step.copied)
			time.Sleep(step.after)
			if left, _ := a.file(t, "tnt_a"); len(left) < step.atLeast || len(left) >= step.lessThan {
				t.Errorf("%d of 100 records are left although %s", len(left), step.because)
			}
		}
	})
}

// What is left after old records were deleted still verifies, because a signed record stands for them; so does what was exported before.
//
// Requirements: T5.
func TestRetention(t *testing.T) {
	for _, tenantID := range []string{"tnt_a", ""} {
		synctest.Test(t, func(t *testing.T) {
			a := newArchive(t)
			a.fill(t, tenantID, 300)
			whole, _ := a.file(t, tenantID)
			time.Sleep(48 * time.Hour)
			if now, _ := a.file(t, tenantID); len(now) != len(whole) {
				t.Fatalf("%d of %d records are left, and nobody has set a period", len(now), len(whole))
			}
			a.keep(t, tenantID, 50*time.Hour)
			a.fill(t, tenantID, 600)
			rest, head := a.file(t, tenantID)
			if len(rest) < 600 || len(rest) > 700 {
				t.Fatalf("%d records are left, want those of the last 50 hours", len(rest))
			}
			check := func(file []string, head *audit.Head) (audit.Verified, error) {
				return audit.Verify(audit.Lines(strings.NewReader(strings.Join(file, "\n"))), head, checkPen)
			}
			v, err := check(rest, &head)
			if err != nil || v.Records != len(rest) || v.Cut == nil || v.Cut.SignedBy != "ca" || v.Cut.Sequence+uint64(len(rest)) != head.Sequence {
				t.Fatalf("the rest: %+v, %v", v, err)
			}
			if v, err := check(whole, nil); err != nil || v.Cut != nil {
				t.Errorf("the earlier export: %+v, %v", v, err)
			}
			if _, err := check(rest[1:], &head); err == nil {
				t.Error("one more record was removed from the beginning, and nobody has signed for that")
			}
			if n, err := verify(rest, &head); err == nil {
				t.Errorf("%d records verify although nobody can check the signature", n)
			}
		})
	}
}

// The chain of an idle tenant comes to rest at one record, instead of growing by one for each that is deleted.
func TestRetention_Idle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newArchive(t)
		a.fill(t, "tnt_a", 20)
		a.keep(t, "tnt_a", time.Hour)
		time.Sleep(10 * 24 * time.Hour)
		if left, head := a.file(t, "tnt_a"); len(left) != 1 || head.Sequence > 35 {
			t.Errorf("%d records are left, the last is %d:\n%s", len(left), head.Sequence, strings.Join(left, "\n"))
		}
	})
}

// Records that were tampered with aren't deleted: that would hide it.
func TestRetention_Damaged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newArchive(t)
		a.fill(t, "tnt_a", 20)
		_, _, err := a.damage.Do(t.Context(), a.store, "", tenancy.ChainKey("tnt_a", 7))
		must(t, err)
		time.Sleep(2 * time.Hour)
		a.keep(t, "tnt_a", time.Hour)
		time.Sleep(48 * time.Hour)
		if left, _ := a.file(t, "tnt_a"); len(left) != 22 { // the tenant's creation, and the new period
			t.Errorf("%d records are left, want all 22", len(left))
		}
	})
}

func TestRetention_Put(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newArchive(t)
		put := func(tenantID string, ms int64) error {
			_, _, err := a.retention.Put(t.Context(), operator, tenantID, &ms)
			return err
		}
		if err := put("tnt_a", 5); !fault.Is(err, fault.InvalidRequest) {
			t.Errorf("5 ms: %v", err)
		}
		if err := put("tnt_none", 5000); !fault.Is(err, fault.NotFound) {
			t.Errorf("a tenant that doesn't exist: %v", err)
		}
		if p, _, err := a.retention.Get(t.Context(), storage.Read{}, "tnt_a"); err != nil || p.RetentionMS != nil {
			t.Errorf("got %+v, %v", p, err)
		}
	})
}
