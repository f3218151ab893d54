package schedule_test

import (
	"context"
	"encoding/json"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/agent/schedule"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/mem"
	"github.com/nexixai/agentos/tenancy"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// runs records what is created. A run lasts as long as lasts says.
type runs struct {
	mu     sync.Mutex
	at     []time.Time
	ends   map[string]time.Time
	lasts  time.Duration
	refuse error
	// replaced makes each run fail at once, and be replaced by one that lasts as long.
	replaced bool
	allowed  error
	options  []run.RunOptions // of each create
	service  *schedule.Service
}

func (r *runs) Create(_ context.Context, _ tenancy.Actor, _ string, req run.Request, _ run.Meta) (*run.Run, bool, uint64, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.refuse != nil {
		return nil, false, 0, r.refuse
	}
	r.options = append(r.options, req.Options)
	id := strings.NewReplacer("/", "_", ":", "_").Replace(req.IdempotencyKey)
	if _, ok := r.ends[id]; !ok {
		r.at, r.ends[id] = append(r.at, time.Now()), time.Now().Add(r.lasts)
	}
	return &run.Run{ID: id}, false, 0, nil
}

func (*runs) RetryOfEvent(context.Context, string, string) (string, bool, error) {
	return "", false, nil
}

func (*runs) RunOfEvent(context.Context, string, string) (string, error) { return "", nil }

func (*runs) CheckRequest(context.Context, tenancy.Actor, string, run.Request) error { return nil }

func (*runs) DryRun(context.Context, tenancy.Actor, string, run.Request) (*service.DryRun, error) {
	return nil, nil
}

func (r *runs) Get(_ context.Context, _ storage.Read, _, runID string) (*run.Run, uint64, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	runID, isReplacement := strings.CutSuffix(runID, ".2")
	if r.replaced && !isReplacement {
		return &run.Run{ID: runID, Status: run.Failed, ReplacedBy: runID + ".2"}, 0, nil
	}
	status := run.Running
	if !time.Now().Before(r.ends[runID]) {
		status = run.Completed
	}
	return &run.Run{ID: runID, Status: status}, 0, nil
}

func (r *runs) Cancel(_ context.Context, _ tenancy.Actor, runID string) (*run.Run, bool, uint64, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ends[runID] = time.Now()
	return nil, false, 0, nil
}

func (r *runs) Renew(_ context.Context, auth tenancy.Auth) (tenancy.Auth, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return auth, r.allowed
}

var by = member("tnt_a", tenancy.RunsCancel)

// begin returns a schedule at each full hour, which is stored 10 minutes before one.
func begin(t *testing.T, r *runs, v schedule.Schedule) (get func() *schedule.Schedule) {
	t.Helper()
	r.ends = map[string]time.Time{}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	reg := storage.NewRegistry()
	tenants, commands := tenancy.Define(reg), schedule.Define(reg)
	store := mem.New(mem.Options{Registry: reg})
	directory := tenancy.New(tenancy.Options{Store: store, Commands: tenants})
	s := schedule.New(schedule.Options{Store: store, Commands: commands, Runs: r, Queries: r, Principals: r})
	r.service = s
	store.Start()
	t.Cleanup(func() {
		s.Close()
		directory.Close()
		store.Close()
	})
	_, _, err := directory.EnsureTenant(t.Context(), tenancy.TenantCreate{ID: "tnt_a"})
	must(err)
	time.Sleep(time.Until(time.Now().Truncate(time.Hour).Add(50 * time.Minute)))
	if v.ID, v.Cron = "sch_a", "0 * * * *"; v.RunRequest == nil {
		v.RunRequest = json.RawMessage(`{"agent_id":"agt_a","input":{"type":"text","text":"x"}}`)
	}
	_, _, _, err = s.Put(t.Context(), by, v)
	must(err)
	return func() *schedule.Schedule {
		t.Helper()
		v, _, err := s.Get(t.Context(), storage.Read{}, "tnt_a", "sch_a")
		must(err)
		return v
	}
}

// What happens at each full hour while runs last longer than that depends on the overlap.
func TestSchedule_Overlap(t *testing.T) {
	for overlap, want := range map[string]int{"": 3, "skip": 3, "enqueue": 4, "cancel": 6, "allow": 6} {
		t.Run(overlap, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := &runs{lasts: 90 * time.Minute}
				get := begin(t, r, schedule.Schedule{Overlap: overlap})
				time.Sleep(5*time.Hour + 30*time.Minute)
				synctest.Wait()
				v := get()
				if len(r.at) != want || len(v.NextAt) != 5 || v.LastRunID == "" {
					t.Errorf("%d runs, want %d: %v, %+v", len(r.at), want, r.at, v)
				}
				if skips := 6 - want; overlap != "enqueue" && len(v.Skips) != skips {
					t.Errorf("%d skips, want %d: %+v", len(v.Skips), skips, v.Skips)
				}
				if at := r.at[0]; !at.Equal(at.Truncate(time.Hour)) {
					t.Errorf("the first run came at %v", at)
				}
			})
		})
	}
}

func TestSchedule_OverlapWithReplacement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		get := begin(t, &runs{lasts: 90 * time.Minute, replaced: true}, schedule.Schedule{})
		<-time.After(90 * time.Minute)
		if v := get(); len(v.Skips) != 1 {
			t.Errorf("the second hour wasn't skipped while the replacement worked: %+v", v)
		}
	})
}

// The limits of the stored request apply to its runs.
func TestSchedule_Limits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := new(runs)
		begin(t, r, schedule.Schedule{RunRequest: json.RawMessage(
			`{"agent_id":"agt_a","input":{"text":"x"},"run_options":{"max_cost_usd":1,"max_tokens":9,"max_hops":2}}`,
		)})
		time.Sleep(time.Hour)
		synctest.Wait()
		if o := r.options[0]; o.MaxCostUSD == nil || o.MaxTokens == nil || o.MaxHops == nil {
			t.Errorf("got the options %+v, want all three limits", o)
		}
	})
}

// While runs are refused for a moment, one waits. A principal that has lost its rights pauses its schedules.
func TestSchedule_Refused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &runs{refuse: fault.New(fault.RateLimited, "Too many runs.")}
		get := begin(t, r, schedule.Schedule{})
		time.Sleep(20 * time.Minute)
		r.mu.Lock()
		r.refuse = nil
		r.mu.Unlock()
		time.Sleep(time.Minute)
		synctest.Wait()
		if len(r.at) != 1 {
			t.Fatalf("runs at %v: %+v", r.at, get())
		}
		r.mu.Lock()
		r.allowed = fault.New(fault.Forbidden, "usr_a has no valid key any more.")
		r.mu.Unlock()
		time.Sleep(3 * time.Hour)
		synctest.Wait()
		if v := get(); len(r.at) != 1 || v.Status != schedule.Paused || !strings.Contains(v.PausedBecause, "usr_a") || len(v.NextAt) != 0 {
			t.Errorf("runs at %v: %+v", r.at, v)
		}

		held, _, err := r.service.Pause(t.Context(), member("tnt_a"), "sch_a")
		if err != nil || !held.PausedByPerson() {
			t.Errorf("got %+v and %v, want a pause that a put keeps", held, err)
		}
	})
}

// A next time that was computed under a wrong clock must not silence the schedule until then.
func TestSchedule_ClockWasAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := new(runs)
		begin(t, r, schedule.Schedule{})
		if err := r.service.Postpone(t.Context(), "tnt_a", "sch_a", 70*24*time.Hour); err != nil {
			t.Fatal(err)
		}
		time.Sleep(3*time.Hour + 30*time.Minute)
		synctest.Wait()
		if len(r.at) != 3 {
			t.Errorf("runs at %v, want one at each of the three hours after the correction", r.at)
		}
	})
}

// TestSchedule_StoredAmbiguousDays checks that a stored line which a put refuses still fires when either day field matches.
func TestSchedule_StoredAmbiguousDays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := new(runs)
		begin(t, r, schedule.Schedule{}) // on Saturday, 1 January 2000
		if err := r.service.StoreCron(t.Context(), by, "sch_a", "0 9 1-7 * */7"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * 24 * time.Hour)
		synctest.Wait()

		var got string
		for _, at := range r.at {
			got += at.UTC().Format("2T15 ")
		}
		if want := "1T09 2T09 3T09 4T09 5T09 6T09 7T09 9T09 "; got != want {
			t.Errorf("got the days and hours %s, want %s", got, want)
		}
	})
}
