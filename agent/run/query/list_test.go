package query_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/seed"
)

const tenantID, agentID = "tnt_demo", "agt_echo"

// rows is a state that counts what is read of it.
type rows struct {
	*storage.Group
	read int
}

func newRows() *rows { return &rows{Group: storage.NewGroup(nothing{}, time.Unix(0, 0))} }

func (r *rows) Get(key string) ([]byte, error) {
	r.read++
	return r.Group.Get(key)
}

func (r *rows) Scan(span storage.Range, visit func(string, []byte) bool) error {
	return r.Group.Scan(span, func(key string, value []byte) bool {
		r.read++
		return visit(key, value)
	})
}

type nothing struct{}

func (nothing) Get(string) ([]byte, error)                          { return nil, nil }
func (nothing) Scan(storage.Range, func(string, []byte) bool) error { return nil }

var team = map[string]string{"team": "a"}

// The few running runs with a label must be found at once, however many that have ended carry the same label, and vice versa.
func TestFilter_Few(t *testing.T) {
	for name, c := range map[string]struct{ few, many query.Filter }{
		"few by status": {query.Filter{Status: run.Running}, query.Filter{Labels: team}},
		"few by label":  {query.Filter{Labels: team}, query.Filter{Status: run.Completed}},
		"few by agent":  {query.Filter{AgentID: agentID}, query.Filter{Labels: team}},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRows()
			both := query.Filter{AgentID: c.few.AgentID, Status: c.few.Status + c.many.Status, Labels: team}
			entries := form.Pick(5_000, 25_000)
			for i := range entries {
				entry := fmt.Sprintf("%013d/run_x", i)
				r.Set(c.many.IndexKeys(tenantID, entry)[0], nil)
				if i%(entries/5) == 1 {
					r.Set(c.few.IndexKeys(tenantID, entry)[0], nil)
				}
			}
			got, more, err := both.Find(r, tenantID, "", 50)
			if err != nil || len(got) != 5 || more != "" {
				t.Errorf("found %v on the first page (more %q, %v), want 5 entries and no other page", got, more, err)
			}
			if r.read > 500 {
				t.Errorf("%d rows were read for 5 entries", r.read)
			}
		})
	}
}

// Whatever the indexes have in common, the pages together must be exactly that, newest first.
func TestFilter_Model(t *testing.T) {
	rng := seed.Rand(t)
	f := query.Filter{AgentID: agentID, Status: run.Failed, Labels: map[string]string{"team": "a", "site": "b"}}
	for round := range form.Pick(10, 100) {
		r := newRows()
		share := []int{1 + rng.IntN(100), 1 + rng.IntN(100), 1 + rng.IntN(100), 1 + rng.IntN(100)}
		var want []string
		from, to := rng.IntN(200), 100+rng.IntN(250)
		if round%2 == 0 {
			from, to = 0, 300
			f.From, f.To = time.Time{}, time.Time{}
		} else {
			f.From, f.To = time.UnixMilli(int64(from)), time.UnixMilli(int64(to))
		}
		for i := range 600 {
			entry := fmt.Sprintf("%013d/run_%d", i/2, i%2)
			all := i/2 >= from && i/2 < to
			for j, key := range f.IndexKeys(tenantID, entry) {
				if on := rng.IntN(100) < share[j]; on {
					r.Set(key, nil)
				} else {
					all = false
				}
			}
			if all {
				want = append(want, entry)
			}
		}
		slices.Reverse(want)
		var got []string
		limit, before := 1+rng.IntN(20), ""
		for {
			page, more, err := f.Find(r, tenantID, before, limit)
			if err != nil || len(page) > limit {
				t.Fatalf("round %d: %d entries on a page of %d (%v)", round, len(page), limit, err)
			}
			got = append(got, page...)
			if before = more; more == "" {
				break
			}
		}
		if strings.Join(got, " ") != strings.Join(want, " ") {
			t.Fatalf("round %d: shares %v, pages of %d: got\n%v\nwant\n%v", round, share, limit, got, want)
		}
	}
}

// A label is the same in composed and in decomposed letters, also where an old run is listed under one spelling alone.
func TestFilter_Spellings(t *testing.T) {
	const composed, decomposed = "k\u00f6ln", "ko\u0308ln"
	r := newRows()
	for i := range 300 {
		entry := fmt.Sprintf("%013d/run_x", i)
		if i%3 != 0 {
			r.Set(state.LabelPrefix(tenantID, "city", composed)+entry, nil)
		}
		if i%3 != 1 {
			r.Set(state.LabelPrefix(tenantID, "city", decomposed)+entry, nil)
		}
	}
	for _, word := range []string{composed, decomposed} {
		f := query.Filter{Labels: map[string]string{"city": word}}
		seen, before := 0, ""
		for {
			page, more, err := f.Find(r, tenantID, before, 7)
			if err != nil {
				t.Fatal(err)
			}
			for _, entry := range page {
				if want := fmt.Sprintf("%013d/run_x", 299-seen); entry != want {
					t.Fatalf("%+q: entry %s, want %s", word, entry, want)
				}
				seen++
			}
			if before = more; more == "" {
				break
			}
		}
		if seen != 300 {
			t.Errorf("%+q: %d of 300 runs", word, seen)
		}
	}
}
