package run_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/feed"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/agent/run/replay"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// archive is a feed.Archive in memory.
type archive struct {
	away
	// down fails everything, and readOnly only the copying.
	down, readOnly, refusing atomic.Bool
	checkpoint               atomic.Int64
	runs                     sync.Map
}

func (a *archive) Copy(_ context.Context, entries []feed.Entry, _ int64) (refused []feed.Refusal, reached int64, err error) {
	if a.readOnly.Load() {
		return nil, 0, errors.New("read-only")
	}
	for _, e := range entries {
		if a.refusing.Load() {
			refused = append(refused, feed.Refusal{TenantID: e.TenantID, RunID: e.RunID, Reason: "refused"})
		} else {
			a.runs.Store(e.RunID, true)
		}
	}
	return refused, a.checkpoint.Add(1), nil
}

func (a *archive) Checkpoint(context.Context) (int64, error) {
	if a.down.Load() {
		return 0, errors.New("down")
	}
	return a.checkpoint.Load(), nil
}

func (a *archive) Missing(context.Context, []feed.DeletedRun) ([]feed.DeletedRun, error) {
	return nil, nil
}

func (a *archive) PutCheckpoint(_ context.Context, next int64) error {
	a.checkpoint.Store(next)
	return nil
}

// archiveCase is a world with a backfill, whose store the test starts. The run old has ended before.
type archiveCase struct {
	*world
	archive
	t            *testing.T
	feed         *feed.Service
	feedCommands *feed.Commands
	old          string
}

func withArchive(t *testing.T, name string, test func(*testing.T, *archiveCase)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			c := &archiveCase{world: mustWorld(t, tenancy.Quotas{}), t: t}
			c.feedCommands = feed.Define(c.reg)
			target := feed.Target{Receiver: &c.archive, Archive: &c.archive, Holds: true, Settings: feed.Settings{Backfill: true}}
			c.feed = feed.New(feed.Options{
				Store: c.store, Commands: c.feedCommands, Targets: map[string]feed.Target{"database": target}, Scan: query.ScanStored,
			})
			defer c.feed.Close()
			c.world.runs.Retention.AwaitArchive(c.feed.Unverified)
			c.old = c.mustEnded(t, text("old"))
			test(t, c)
		})
	})
}

// want waits for a minute, and checks where runs are: in the "store", the "archive", "both" or "neither".
func (c *archiveCase) want(want string, runIDs ...string) {
	c.t.Helper()
	time.Sleep(time.Minute)
	synctest.Wait()

	places := map[[2]bool]string{{true, false}: "store", {false, true}: "archive", {true, true}: "both", {}: "neither"}
	for i, runID := range runIDs {
		_, copied := c.archive.runs.Load(runID)
		if got := places[[2]bool{c.there(c.t, runID), copied}]; got != want {
			c.t.Fatalf("run %d: got %s, want %s", i, got, want)
		}
	}
}

func (c *archiveCase) resolve(r feed.Resolution, want int) {
	c.t.Helper()
	if got, _, err := c.feed.Resolve(c.t.Context(), actor(tenantID), r); got != want || err != nil {
		c.t.Fatalf("%+v: got %d runs (%v), want %d", r, got, err, want)
	}
}

// With a backfill, retention deletes a run only once the archive has it, or an operator has released it.
func TestRetention_Backfill(t *testing.T) {
	withArchive(t, "an outage of over a week", func(t *testing.T, c *archiveCase) {
		c.readOnly.Store(true)
		time.Sleep(8 * 24 * time.Hour)
		c.mustKeep(t, time.Second)
		c.store.Start()
		c.want("store", c.old)
		later := c.mustEnded(t, text("later"))
		c.want("store", c.old, later)
		if got := c.world.runs.Retention.Held(); got != 2 {
			t.Errorf("got %d held runs, want 2", got)
		}

		c.readOnly.Store(false)
		c.want("archive", c.old, later)
		c.mustBeGone(t, map[string]string{"old": c.old, "later": later})
	})

	withArchive(t, "refusals over several pages", func(t *testing.T, c *archiveCase) {
		var many []string
		for range 510 {
			many = append(many, c.mustEnded(t, text("one of many")))
		}
		c.refusing.Store(true)
		c.store.Start()
		c.want("store", many...)
		c.resolve(feed.Resolution{}, 511)
		c.mustKeep(t, time.Minute)
		c.want("store", many...)

		c.resolve(feed.Resolution{Release: true, RunID: c.old}, 1)
		c.refusing.Store(false)
		c.resolve(feed.Resolution{}, 510)
		c.want("archive", many...)
		c.want("neither", c.old)
	})

	withArchive(t, "a release spares later runs", func(t *testing.T, c *archiveCase) {
		c.down.Store(true)
		c.store.Start()
		c.mustKeep(t, time.Second)
		pending := c.mustEnded(t, text("pending"))
		c.want("store", c.old, pending)

		c.resolve(feed.Resolution{Release: true, Uncopied: true}, 0)
		later := c.mustEnded(t, text("later"))
		c.want("neither", c.old, pending)
		c.want("store", later)
	})

	withArchive(t, "the archive loses data", func(t *testing.T, c *archiveCase) {
		c.store.Start()
		c.want("both", c.old)
		c.down.Store(true)
		c.archive.runs.Clear()
		c.checkpoint.Add(-1)
		c.want("store", c.old)
		c.mustKeep(t, time.Second)
		c.want("store", c.old)

		c.down.Store(false)
		c.want("archive", c.old)
	})

	withArchive(t, "a late charge", func(t *testing.T, c *archiveCase) {
		charge := storage.Define(c.reg, "test.charge", func(tx storage.Tx, runID string) (none struct{}, err error) {
			return none, state.Update(tx, state.KeysOf(tenantID, runID), func(st *state.State) error { return st.SetCharge(tx, 5) })
		})
		c.store.Start()
		c.want("both", c.old)
		c.archive.runs.Clear()
		c.readOnly.Store(true)
		if _, _, err := charge.Do(t.Context(), c.store, "", c.old); err != nil {
			t.Fatal(err)
		}
		c.mustKeep(t, time.Second)
		c.want("store", c.old)

		c.readOnly.Store(false)
		c.want("archive", c.old)
	})

	withArchive(t, "replays are exempt", func(t *testing.T, c *archiveCase) {
		r, _, _, err := c.world.runs.Replay.Create(t.Context(), actor(tenantID), c.old, replay.Request{}, meta)
		if err != nil {
			t.Fatal(err)
		}
		if err := c.world.runs.CancelByNode(t.Context(), tenantID, r.ID); err != nil {
			t.Fatal(err)
		}
		c.down.Store(true)
		c.store.Start()
		c.mustKeep(t, time.Second)
		c.want("store", c.old)
		c.want("neither", r.ID)
	})

	withArchive(t, "a leader without the setting", func(t *testing.T, c *archiveCase) {
		var abandoned atomic.Bool
		other := feed.New(feed.Options{
			Store: c.store, Commands: c.feedCommands, BackfillWanted: func(context.Context) bool { return !abandoned.Load() },
		})
		defer other.Close()
		c.refusing.Store(true)
		c.store.Start()
		c.mustKeep(t, time.Minute)
		time.Sleep(15 * time.Minute)
		c.want("store", c.old)

		abandoned.Store(true)
		time.Sleep(5 * time.Minute)
		c.want("neither", c.old)
	})
}
