package trend_test

import (
	"maps"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/trend"
	"github.com/nexixai/agentos/storage"
)

// mapTx is a transaction whose clock a test sets.
type mapTx struct {
	storage.Tx
	rows map[string][]byte
	now  time.Time
}

func newTx() *mapTx {
	return &mapTx{rows: map[string][]byte{}, now: time.Date(2026, 1, 1, 5, 0, 0, 0, time.UTC)}
}

func (m *mapTx) Now() time.Time                 { return m.now }
func (m *mapTx) Get(key string) ([]byte, error) { return m.rows[key], nil }
func (m *mapTx) Set(key string, value []byte)   { m.rows[key] = value }
func (m *mapTx) Delete(key string)              { delete(m.rows, key) }

func (m *mapTx) Scan(r storage.Range, visit func(string, []byte) bool) error {
	for _, key := range slices.Sorted(maps.Keys(m.rows)) {
		if key >= r.From && key < r.To && !visit(key, m.rows[key]) {
			break
		}
	}
	return nil
}

func (m *mapTx) count(t *testing.T, r trend.Run) {
	t.Helper()
	if err := trend.Count(m, r); err != nil {
		t.Fatal(err)
	}
}

func (m *mapTx) read(t *testing.T, q trend.Query) *trend.Report {
	t.Helper()
	q.Now = m.now
	report, err := trend.Read(m, q)
	if err != nil {
		t.Fatal(err)
	}
	return report
}

func TestRead_periodsAndFilters(t *testing.T) {
	tx := newTx()
	for range 100 {
		tx.now = tx.now.AddDate(0, 0, 1)
		tx.count(t, trend.Run{TenantID: "t", AgentID: "a", Status: run.Failed})
		tx.count(t, trend.Run{TenantID: "t", AgentID: "b", Buyer: "prg_local/c", Status: run.Failed, Copy: true})
	}
	for q, want := range map[trend.Query]int64{
		{TenantID: "t", Days: 1}: 2, {TenantID: "t", Days: 31}: 62, {TenantID: "t", Days: 7, AgentID: "a"}: 7,
		{TenantID: "t", Days: 7, Buyer: "prg_local/c"}: 7, {TenantID: "other", Days: 7}: 0, {Days: 7}: 7,
	} {
		if got := tx.read(t, q).Total.Failed; got != want {
			t.Errorf("%+v: got %d failed runs, want %d", q, got, want)
		}
	}
	if got := tx.read(t, trend.Query{Days: 1}).Series[5].Failed; got != 1 {
		t.Errorf("at 05:00: got %d failed runs, want 1", got)
	}
	if got, want := len(tx.rows), 3*(32+2); got != want {
		t.Errorf("after 100 days: got %d rows, want %d", got, want)
	}
}

func TestRead_latency(t *testing.T) {
	for _, unit := range []int64{1, 37, 1000, 20_000_000} {
		tx := newTx()
		for i := range int64(100) {
			tx.count(t, trend.Run{TenantID: "t", AgentID: "a", Status: run.Completed, TookMS: (i + 1) * unit})
		}
		sum := tx.read(t, trend.Query{Days: 7}).Total
		for want, got := range map[int64]int64{50 * unit: sum.P50MS, 95 * unit: sum.P95MS} {
			if math.Abs(float64(got-want)) > float64(want)/10 {
				t.Errorf("got %d ms, want %d within 10 %%", got, want)
			}
		}
	}
}

func TestCount_damagedRow(t *testing.T) {
	tx := newTx()
	tx.Set("run-trend/day/2026-01-01", []byte{0xff, 0xff})
	tx.count(t, trend.Run{TenantID: "t", AgentID: "a", Status: run.Canceled})
	if got := tx.read(t, trend.Query{Days: 7}).Total.Canceled; got != 1 {
		t.Errorf("got %d canceled runs, want 1", got)
	}
}
