package replica_test

import (
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tests/form"
)

// scopeByValue makes each record's value the prefix that is compacted for it, or "all". The result
// returns the values that were asked for since its last call.
func (w *scrubWorld) scopeByValue() (asked func() []string) {
	var mu sync.Mutex
	var values []string
	w.options.ScrubScope = func(_ storage.Reader, _ string, value []byte) ([]storage.Range, error) {
		mu.Lock()
		defer mu.Unlock()

		values = append(values, string(value))
		if string(value) == "all" {
			return nil, nil
		}
		return []storage.Range{storage.Prefix(string(value))}, nil
	}

	return func() []string {
		mu.Lock()
		defer mu.Unlock()

		taken := values
		values = nil
		return taken
	}
}

// A scrub compacts the scopes of the records that have changed, and of no others. Without it, one old
// erasure would make every later deletion rewrite the whole store, or a deletion would be missed.
func TestScrub_Scope(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		w := newScrubWorld(t)
		asked := w.scopeByValue()
		w.options.ScrubUnfinished = func(key string, _ []byte) bool { return strings.HasSuffix(key, "unfinished") }
		want := func(when string, scopes ...string) {
			t.Helper()
			if got := asked(); !slices.Equal(got, scopes) {
				t.Errorf("%s: got the scopes %q, want %q", when, got, scopes)
			}
		}

		w.start()
		w.fill()
		w.write(scrubWrite{Key: "erasures/old", Value: "all"})
		w.wantAfter(15*time.Minute, 3, 2)
		want("an erasure and its repetition", "all")

		w.must(w.store.ForgetScrubbedRecords())
		mustClose(t, w.store)
		w.start()
		w.wantAfter(time.Minute, 3, 2)
		want("the store of an earlier release")

		w.write(scrubWrite{Prefix: "data/1/"})
		w.write(scrubWrite{Key: "data/2/replaced", Value: "new"})
		w.write(scrubWrite{Prefix: "data/3/"})
		w.write(scrubWrite{Key: "erasures/1", Value: "data/1/"})
		w.write(scrubWrite{Key: "erasures/2", Value: "data/2/"})
		w.write(scrubWrite{Key: "erasures/3-unfinished", Value: "data/3/"})
		mustClose(t, w.store)
		w.start()
		w.wantAfter(2*time.Minute, 0, 3)
		want("three deletions before a restart", "data/1/", "data/2/", "data/3/")

		w.wantAfter(15*time.Minute, 0, 4)
		want("their repetition", "data/3/")
	})
}

// Deleting a small tenant among many active ones must rewrite a small part of the store.
func TestScrub_RewritesLittle(t *testing.T) {
	form.RequireLong(t)
	const tenants, valuesEach = 200, 6

	inVirtualTime(t, func(t *testing.T) {
		w := newScrubWorld(t)
		w.scopeByValue()
		w.start()

		filler := make([]byte, 256<<10)
		for i := range tenants * valuesEach {
			_, _ = rand.Read(filler)
			w.write(scrubWrite{Key: fmt.Sprintf("tenant/%03d/runs/%d", i/valuesEach, i), Value: fmt.Sprintf("%x", filler)})
		}
		w.write(scrubWrite{Key: "tenant/100-small/runs/1", Value: "small"})
		w.must(w.store.CompactState())

		rewritten := func(scope string) uint64 {
			for i := range tenants {
				w.write(scrubWrite{Key: fmt.Sprintf("tenant/%03d/runs/new", i), Value: scope})
			}
			before := w.store.CompactedBytes()
			w.write(scrubWrite{Prefix: "tenant/100-small/"})
			w.write(scrubWrite{Key: "erasures/" + scope, Value: scope})
			if !w.store.AwaitScrub(t.Context(), time.Hour) {
				t.Fatal("got no scrub")
			}
			return w.store.CompactedBytes() - before
		}

		part, whole := rewritten("tenant/100-small/"), rewritten("all")
		t.Logf("a scrub of one tenant rewrites %d MB, and one of all keys %d MB", part>>20, whole>>20)
		if part > whole/5 {
			t.Errorf("got %d rewritten bytes, want at most a fifth of %d", part, whole)
		}
	})
}
