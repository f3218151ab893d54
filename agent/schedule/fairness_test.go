package schedule_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/agent/schedule"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/mem"
	"github.com/nexixai/agentos/tenancy"
)

// troubled creates runs that never end. Once trouble is set, it decides what the calls for tnt_a return.
type troubled struct {
	mu      sync.Mutex
	trouble func(ctx context.Context, call string) error
	revoked bool // tnt_a has lost the scope runs:cancel
	created map[string][]time.Time
}

func (r *troubled) call(ctx context.Context, tenantID, call string) error {
	r.mu.Lock()
	trouble := r.trouble
	r.mu.Unlock()
	if trouble == nil || tenantID != "tnt_a" {
		return nil
	}
	return trouble(ctx, call)
}

func (r *troubled) Create(ctx context.Context, by tenancy.Actor, _ string, _ run.Request, _ run.Meta) (*run.Run, bool, uint64, error) {
	if err := r.call(ctx, by.Auth.TenantID, "create"); err != nil {
		return nil, false, 0, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.created[by.Auth.TenantID] = append(r.created[by.Auth.TenantID], time.Now())
	return &run.Run{ID: "run_a"}, false, 0, nil
}

func (*troubled) RetryOfEvent(context.Context, string, string) (string, bool, error) {
	return "", false, nil
}

func (*troubled) RunOfEvent(context.Context, string, string) (string, error) { return "", nil }

func (*troubled) CheckRequest(context.Context, tenancy.Actor, string, run.Request) error { return nil }

func (*troubled) DryRun(context.Context, tenancy.Actor, string, run.Request) (*service.DryRun, error) {
	return nil, nil
}

func (r *troubled) Get(ctx context.Context, _ storage.Read, tenantID, runID string) (*run.Run, uint64, error) {
	return &run.Run{ID: runID, Status: run.Running}, 0, r.call(ctx, tenantID, "get")
}

func (r *troubled) Cancel(ctx context.Context, by tenancy.Actor, _ string) (*run.Run, bool, uint64, error) {
	if !by.Auth.Has(tenancy.RunsCancel) {
		return nil, false, 0, fault.New(fault.Forbidden, "The credential lacks the scope runs:cancel.")
	}
	return nil, false, 0, r.call(ctx, by.Auth.TenantID, "cancel")
}

func (r *troubled) Renew(ctx context.Context, auth tenancy.Auth) (tenancy.Auth, error) {
	err := r.call(ctx, auth.TenantID, "renew")
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.revoked && auth.TenantID == "tnt_a" {
		auth.Scopes = []tenancy.Scope{tenancy.RunsCreate}
	}
	return auth, err
}

// crowd has as many schedules of tnt_a as it may have, and one of tnt_z. All are for each minute,
// cancel their last run, and have had their first one 30 seconds ago.
type crowd struct {
	*schedule.Service
	runs  *troubled
	store *mem.Store
	set   storage.Call[[2]string, struct{}]
}

func minutely(id string) schedule.Schedule {
	request := json.RawMessage(`{"agent_id":"agt_a","input":{"type":"text","text":"x"}}`)
	return schedule.Schedule{ID: id, Cron: "* * * * *", Overlap: "cancel", RunRequest: request}
}

func member(tenantID string, scopes ...tenancy.Scope) tenancy.Actor {
	return tenancy.Actor{Auth: &tenancy.Auth{TenantID: tenantID, HomeTenantID: tenantID, Principal: tenancy.Principal{ID: "usr_a"}, Scopes: scopes}}
}

func newCrowd(t *testing.T) *crowd {
	t.Helper()
	reg := storage.NewRegistry()
	tenants, commands := tenancy.Define(reg), schedule.Define(reg)
	c := &crowd{runs: &troubled{created: map[string][]time.Time{}}}
	c.set = storage.Define(reg, "test.set", func(tx storage.Tx, pair [2]string) (struct{}, error) {
		tx.Set(pair[0], []byte(pair[1]))
		return struct{}{}, nil
	})
	c.store = mem.New(mem.Options{Registry: reg})
	directory := tenancy.New(tenancy.Options{Store: c.store, Commands: tenants})
	c.Service = schedule.New(schedule.Options{Store: c.store, Commands: commands, Runs: c.runs, Queries: c.runs, Principals: c.runs})
	c.store.Start()
	t.Cleanup(func() {
		c.Close()
		directory.Close()
		c.store.Close()
	})
	for tenantID, count := range map[string]int{"tnt_a": schedule.MaxSchedules, "tnt_z": 1} {
		if _, _, err := directory.EnsureTenant(t.Context(), tenancy.TenantCreate{ID: tenantID}); err != nil {
			t.Fatal(err)
		}
		for i := range count {
			if _, _, _, err := c.Put(t.Context(), member(tenantID, tenancy.RunsCancel), minutely(fmt.Sprint("sch_", i))); err != nil {
				t.Fatal(err)
			}
		}
	}
	pass(90 * time.Second)
	return c
}

// pass lets virtual time pass.
func pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// wantPunctual lets two minutes pass, and checks that each run of tnt_z came at its time.
func (c *crowd) wantPunctual(t *testing.T) {
	t.Helper()
	pass(2 * time.Minute)
	created := c.runs.created["tnt_z"]
	if len(created) != 3 {
		t.Errorf("the other tenant has runs at %v, want three", created)
	}
	for _, at := range created {
		if !at.Equal(at.Truncate(time.Minute)) {
			t.Errorf("a run of the other tenant came at %v", at)
		}
	}
}

// Whatever fails or hangs for all schedules of one tenant, those of another are on time. The first
// tenant's go on when the trouble is over.
func TestSchedule_TroubleOfOneTenant(t *testing.T) {
	for _, failing := range []string{"renew", "get", "cancel", "create", "hang"} {
		t.Run(failing, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, over := newCrowd(t), make(chan struct{})
				c.runs.mu.Lock()
				c.runs.trouble = func(ctx context.Context, call string) error {
					if failing == "hang" {
						select {
						case <-over:
						case <-ctx.Done():
						}
					}
					if call == failing {
						return errors.New("damaged")
					}
					return nil
				}
				c.runs.mu.Unlock()
				c.wantPunctual(t)
				if first := c.firstDue(t); failing != "hang" && !first.After(time.Now()) {
					t.Errorf("an entry of the index has stayed at %v", first)
				}
				c.runs.mu.Lock()
				c.runs.trouble = nil
				c.runs.mu.Unlock()
				close(over)
				pass(time.Minute)
				if n := len(c.runs.created["tnt_a"]); n < 2*schedule.MaxSchedules {
					t.Errorf("%d runs of the troubled tenant", n)
				}
			})
		})
	}
}

// firstDue returns the time of the index's first entry.
func (c *crowd) firstDue(t *testing.T) time.Time {
	t.Helper()
	var ms int64
	err := c.store.View(t.Context(), storage.Read{}, func(r storage.Snapshot) error {
		return r.Scan(storage.Prefix("schedule-due/"), func(key string, _ []byte) bool {
			_, _ = fmt.Sscanf(key, "schedule-due/%d/", &ms)
			return false
		})
	})
	if err != nil {
		t.Fatal(err)
	}
	return time.UnixMilli(ms)
}

// Schedules that can't be decoded hold up no others.
func TestSchedule_Damaged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCrowd(t)
		for i := range schedule.MaxSchedules {
			key := tenancy.TenantKey("tnt_a", "schedules", fmt.Sprint("sch_", i))
			if _, _, err := c.set.Do(t.Context(), c.store, "", [2]string{key, "{"}); err != nil {
				t.Fatal(err)
			}
		}
		c.wantPunctual(t)
	})
}

// The overlap cancel needs the scope runs:cancel. A put without it is refused, and a schedule that
// is stored without it, or has lost it, is paused.
func TestSchedule_CancelScope(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCrowd(t)
		_, _, _, err := c.Put(t.Context(), member("tnt_z", tenancy.RunsCreate), minutely("sch_other"))
		if !fault.Is(err, fault.Forbidden) || fault.Of(err).Details["scope"] != "runs:cancel" {
			t.Errorf("a put without the scope: %v", err)
		}
		c.runs.mu.Lock()
		c.runs.revoked = true
		c.runs.mu.Unlock()
		c.wantPunctual(t)
		list, _, _, err := c.List(t.Context(), storage.Read{}, "tnt_a", "", schedule.MaxSchedules)
		if err != nil || len(list) != schedule.MaxSchedules {
			t.Fatalf("%d schedules, %v", len(list), err)
		}
		for _, v := range list {
			if v.Status != schedule.Paused || !strings.Contains(v.PausedBecause, "runs:cancel") {
				t.Fatalf("%s is %s: %q", v.ID, v.Status, v.PausedBecause)
			}
		}
	})
}
