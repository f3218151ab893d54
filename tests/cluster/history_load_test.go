package cluster_test

import (
	"crypto/sha256"
	"encoding/json"
	"flag"
	"fmt"
	"math"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

var (
	historyRuns   = flag.Int("history-runs", 100_000, "runs in the store of TestHistoryLoad_Backfill; at least 2000")
	historyPeriod = flag.Duration("history-period", time.Minute, "retention period of TestHistoryLoad_LevelDisk")
)

// TestHistoryLoad_Backfill copies a store of the latest release through two kills of the leader and an
// outage of the database, while retention is on.
//
// Requirements: Q2, Q3.
func TestHistoryLoad_Backfill(t *testing.T) {
	form.RequireLong(t)
	for _, path := range []string{"direct", "pgbouncer"} {
		t.Run(path, func(t *testing.T) {
			h := historyCaseOf(t, harness.NewCluster(t, harness.ReleasedBinary(t, releaseWithoutBackfill), &starter, 3))
			if path == "pgbouncer" {
				h.urlFile = h.db.PooledURLFile(t)
			}
			want := h.createDigested(*historyRuns)

			h.connect(backfillFlag, contentFlag)
			h.setRetention("1s")
			h.awaitStatus("held_runs", len(want))
			h.wantOutput(h.cli("cluster", "status"), "begins after 'agentos cluster finalize")
			h.cli("cluster", "finalize")

			h.backfillThroughFaults(int64(len(want)))
			h.awaitStoredRuns(0)
			h.compareDigests(want)
			h.Equal(t)
		})
	}
}

const releaseWithoutBackfill = "efe216b9"

// backfillThroughFaults injects its faults early, and then compares the heap of one leader over the rest of the backfill.
func (h *historyCase) backfillThroughFaults(runs int64) {
	t, began := h.t, time.Now()
	var copied int64
	reach := func(count int64) {
		if !harness.Poll(10*time.Minute, 50*time.Millisecond, func() bool {
			got := h.Leader(t).Client(h.AdminKey(t)).Want(t, 200, "GET", "/v1/admin/cluster?brief=true", nil)
			now := got.Int("cluster.postgres_copy.backfilled_runs")
			if now < copied {
				t.Fatalf("the backfill went back to %d runs, want it to resume at %d", now, copied)
			}
			copied = now
			return copied >= count
		}) {
			t.Fatalf("got %d backfilled runs, want %d", copied, count)
		}
	}

	for range 2 {
		reach(copied + runs/20)
		leader := h.Leader(t)
		leader.Kill(t)
		leader.Launch(t)
		h.AwaitVoters(t, 3)
	}
	h.db.Kill(t)
	h.awaitStatus("last_error.resolved", false)
	pause(5 * time.Second) // several retention periods
	h.awaitStatus("backfill", "running")
	h.db.Start(t)

	// The least heap of a stretch leaves out the batch that is in flight.
	leastHeap := func(until int64) int64 {
		least := int64(math.MaxInt64)
		for i, from := int64(1), copied; i <= 10; i++ {
			reach(from + (until-from)*i/10)
			least = min(least, liveHeap(t, h.Leader(t)))
		}
		return least
	}
	early := leastHeap(runs / 2)
	reach(runs * 9 / 10)
	late := leastHeap(runs)
	t.Logf("%d runs took %v; the leader's live heap was %d KiB early and %d KiB late", runs, time.Since(began), early>>10, late>>10)
	if limit := early + 32<<20; late > limit { // the store's cache and write buffers fill meanwhile
		t.Errorf("the leader's live heap: got %d bytes, want at most %d", late, limit)
	}
}

// liveHeap returns the size of a node's heap after a garbage collection.
func liveHeap(t *testing.T, n *harness.Node) int64 {
	t.Helper()
	c := harness.NewClient(n.AdminURL(), "")
	defer c.Close()
	return numberAfter(t, string(c.Want(t, 200, "GET", "/debug/pprof/heap?gc=1&debug=1", nil).Body), "# HeapAlloc = ")
}

func numberAfter(t *testing.T, text, prefix string) int64 {
	t.Helper()
	_, rest, _ := strings.Cut(text, "\n"+prefix)
	var n float64
	if _, err := fmt.Sscan(rest, &n); err != nil {
		t.Fatalf("no number follows %q: %v", prefix, err)
	}
	return int64(n)
}

// runContent is what must be equal in the API and in the database.
type runContent struct {
	RunID         string `json:"run_id"`
	Input, Output any
	Events        []any
}

// digest hashes the content, with the documented replacement of NUL.
func (c *runContent) digest() [sha256.Size]byte {
	raw, _ := json.Marshal(c) // it was decoded from JSON
	return sha256.Sum256([]byte(strings.ReplaceAll(string(raw), `\u0000`, "\uFFFD")))
}

// createDigested completes runs, and returns the digests of what the API says about them.
func (h *historyCase) createDigested(count int) map[string][sha256.Size]byte {
	var mu sync.Mutex
	digests := make(map[string][sha256.Size]byte, count)
	group, ctx := errgroup.WithContext(h.t.Context())
	group.SetLimit(32)
	at := h.Leader(h.t).Client(h.tenant.Key)

	for i := range count {
		group.Go(func() error {
			text := fmt.Sprintf("/say <%d> 日本", i)
			if i%10 == 0 {
				text = "/call tool.echo {}\n" + text + " a\x00b"
			}
			a, err := at.Try(ctx, "POST", "/v1/agents/"+h.tenant.Agent+"/runs", harness.Question(text))
			if err != nil || a.Status != 201 {
				return fmt.Errorf("create: got %d %s (%v), want 201", a.Status, a.Body, err)
			}
			events, err := at.TryJournal(a.Str("run.run_id"), bound)
			if err != nil {
				return err
			}
			if a, err = at.Try(ctx, "GET", "/v1/runs/"+a.Str("run.run_id"), nil); err != nil {
				return err
			}

			c := runContent{RunID: a.Str("run.run_id"), Input: a.At("run.input"), Output: a.At("run.output")}
			for _, e := range events {
				c.Events = append(c.Events, harness.Decode([]byte(e.Raw)))
			}
			mu.Lock()
			defer mu.Unlock()
			digests[c.RunID] = c.digest()
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		h.t.Fatal(err)
	}
	return digests
}

// compareDigests requires that the database has exactly the wanted runs, each of them once.
func (h *historyCase) compareDigests(want map[string][sha256.Size]byte) {
	h.awaitSQL(len(want), "SELECT count(*) FROM agentos.runs")
	h.db.Query(h.t, "ANALYZE")
	for last := ""; len(want) > 0; {
		page := h.db.Script(h.t, `SELECT json_build_object('run_id', run_id, 'input', input, 'output', output, 'events',
			ARRAY(SELECT event FROM agentos.events e
				WHERE (e.cluster_id, e.tenant_id, e.run_id) = (c.cluster_id, c.tenant_id, c.run_id) ORDER BY sequence))
			FROM (SELECT * FROM agentos.run_content WHERE run_id > :'last' ORDER BY run_id LIMIT 5000) c`, "last="+last)
		if page == "" {
			h.t.Fatalf("got %d runs without content, want 0", len(want))
		}

		for line := range strings.Lines(page) {
			row := harness.Decode([]byte(line))
			c := runContent{Input: harness.At(row, "input"), Output: harness.At(row, "output")}
			c.RunID, _ = harness.At(row, "run_id").(string)
			c.Events, _ = harness.At(row, "events").([]any)
			if got := c.digest(); got != want[c.RunID] {
				h.t.Fatalf("got the digest %x, want the API's digest %x: %s", got, want[c.RunID], line)
			}
			delete(want, c.RunID)
			last = c.RunID
		}
	}
}

// TestHistoryLoad_LevelDisk keeps a steady load for ten retention periods. Compactions make the store's size
// rise and fall, so the size after a period is the least size during the next period.
func TestHistoryLoad_LevelDisk(t *testing.T) {
	t.Parallel()
	h := newHistoryCase(t, 1)
	h.urlFile = h.db.PooledURLFile(t)
	h.connect(backfillFlag, contentFlag)
	h.awaitStatus("backfill", "complete")
	h.setRetention(historyPeriod.String())
	h.cli("audit", "retention", "--tenant", h.tenant.ID, "--keep", historyPeriod.String(), "--yes-really")

	const perSecond = 40
	tick := time.NewTicker(time.Second / perSecond)
	defer tick.Stop()
	var after [11]int64
	runs := 0
	for period := range after {
		after[period] = math.MaxInt64
		for end := time.Now().Add(*historyPeriod); time.Now().Before(end); runs++ {
			<-tick.C
			h.tenant.Create(t, "/say ok\n"+randomText(50<<10), nil)
			if runs%perSecond == 0 {
				after[period] = min(after[period], numberAfter(t, h.metrics(), "agentos_store_size_bytes ")>>20)
			}
		}
	}

	t.Logf("%d runs; MiB in the store after each period: %v", runs, after[1:])
	if limit := after[3] * 3 / 2; after[10] > limit {
		t.Errorf("the store after ten periods: got %d MiB, want at most %d", after[10], limit)
	}
	h.awaitSQL(runs, `SELECT count(*) FROM agentos.runs JOIN agentos.run_content USING (cluster_id, tenant_id, run_id)
		WHERE status = 'completed'`)
	h.awaitSQL("t", "SELECT sum(last_sequence) = (SELECT count(*) FROM agentos.events) FROM agentos.runs")
	h.awaitSQL(runs, "SELECT count(*) FROM agentos.audit WHERE action = 'run.create'")
}
