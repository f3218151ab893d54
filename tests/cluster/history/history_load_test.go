package history_test

import (
	"crypto/sha256"
	"encoding/json"
	"flag"
	"fmt"
	"math"
	"runtime/debug"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/nexixai/agentos/tests/cluster/internal/clustertest"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

var (
	historyRuns   = flag.Int("history-runs", 100_000, "runs in the store of TestHistoryLoad_BackfillOfRelease; at least 10000")
	historyPeriod = flag.Duration("history-period", time.Minute, "retention period of TestHistoryLoad_LevelDisk")
)

// TestHistoryLoad_BackfillOfRelease copies an upgraded store while retention is on. The leader is
// killed twice and the database has an outage, first on a direct connection, and then again behind PgBouncer.
//
// Requirements: Q2, Q3.
func TestHistoryLoad_BackfillOfRelease(t *testing.T) {
	form.RequireLong(t)
	defer debug.SetGCPercent(debug.SetGCPercent(400)) // the client shares its processors with the nodes

	h := historyCaseOf(t, harness.NewCluster(t, harness.StampedRelease(t, versionWithoutBackfill), &starter, 3))
	want := h.createDigested(*historyRuns)

	h.connect(contentFlag)
	h.setRetention("1s")

	began := time.Now()
	b := &backfillCase{historyCase: h, runs: int64(len(want))}
	b.injectFaults()
	b.reach(b.runs / 4)

	h.urlFile = h.db.PooledURLFile(t)
	h.connect(contentFlag)
	b.injectFaults()

	early := b.leastHeap(b.runs*5/10, b.runs*6/10)
	late := b.leastHeap(b.runs*9/10, b.runs)
	t.Logf("%d runs took %v; the leader's live heap was %d KiB early and %d KiB late",
		b.runs, time.Since(began), early>>10, late>>10)
	if limit := early + 8<<20; late > limit { // the sizes are estimated from samples
		t.Errorf("the leader's live heap: got %d bytes, want at most %d", late, limit)
	}

	h.compareDigests(want)
	h.awaitStoredRuns(0)
	h.Equal(t)
}

const versionWithoutBackfill = 18

// backfillCase follows the progress of a backfill.
type backfillCase struct {
	*historyCase
	runs, copied int64
}

// reach waits until count runs are copied. The backfill must never go back.
func (b *backfillCase) reach(count int64) {
	t := b.t
	leader := b.Leader(t).Client(b.AdminKey(t))
	defer leader.Close() // idle connections would count in the leader's heap

	if !harness.Poll(10*time.Minute, 200*time.Millisecond, func() bool {
		got := leader.Want(t, 200, "GET", "/v1/admin/cluster?brief=true", nil)
		now := got.Int("cluster.postgres_copy.backfilled_runs")
		if now < b.copied {
			t.Fatalf("the backfill went back to %d runs, want it to resume at %d", now, b.copied)
		}
		b.copied = now
		return now >= count
	}) {
		t.Fatalf("got %d backfilled runs, want %d", b.copied, count)
	}
}

// injectFaults kills the leader twice, and then the database.
func (b *backfillCase) injectFaults() {
	t := b.t
	for range 2 {
		b.reach(b.copied + b.runs/20)
		leader := b.Leader(t)
		leader.Kill(t)
		leader.Launch(t)
		b.AwaitVoters(t, 3)
	}

	b.db.Kill(t)
	b.awaitStatus("last_error.resolved", false)
	clustertest.Pause(5 * time.Second) // several retention periods
	b.awaitStatus("backfill", "running")
	b.db.Start(t)
}

// leastHeap returns the leader's smallest heap between two counts of copied runs, which leaves out the
// batch that is in flight.
func (b *backfillCase) leastHeap(from, until int64) int64 {
	least := int64(math.MaxInt64)
	for i := int64(1); i <= 10; i++ {
		b.reach(from + (until-from)*i/10)
		least = min(least, b.Leader(b.t).LiveHeapWithoutEngine(b.t))
	}
	return least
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
	h.connect(contentFlag)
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
			h.tenant.Create(t, "/say ok\n"+clustertest.RandomText(50<<10), nil)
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
