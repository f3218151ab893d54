package replica_test

import (
	"fmt"
	"slices"
	"sort"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/replica"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/seed"
)

// recorder notes where scans of the state begin.
type recorder struct {
	*shelf
	scans []string
}

func (r *recorder) Scan(span storage.Range, visit func(string, []byte) bool) error {
	r.scans = append(r.scans, span.From)
	return r.shelf.Scan(span, visit)
}

// A command that takes the first key of a queue must not begin its search at keys that were deleted before: the engine would walk
// over all of them, in the only writer, just when the queue is longest.
func TestScanCache_ScanBehindDeleted(t *testing.T) {
	base := &recorder{shelf: &shelf{rows: map[string]string{}}}
	for i := range 1000 {
		base.rows[fmt.Sprintf("line/%04d", i)] = ""
	}
	cache := replica.NewScanCache(base)
	for i := range 1000 {
		base.scans = nil
		g := storage.NewGroup(cache, time.Unix(0, 0))
		first := ""
		if err := g.Scan(storage.Prefix("line/"), func(key string, _ []byte) bool { first = key; return false }); err != nil {
			t.Fatal(err)
		}
		if want := fmt.Sprintf("line/%04d", i); first != want {
			t.Fatalf("found %q first, want %q", first, want)
		}
		if before := fmt.Sprintf("line/%04d", i-1); i > 0 && slices.ContainsFunc(base.scans, func(from string) bool { return from <= before }) {
			t.Fatalf("looked for key %d from %q on, which was deleted", i, base.scans)
		}
		g.Delete(first)
		base.apply(g)
		cache.Apply(g)
	}
}

// A small range that is scanned by each command, such as the sessions, must be read from the state once, however often its values
// change.
func TestScanCache_ScanSmallRange(t *testing.T) {
	base := &recorder{shelf: &shelf{rows: map[string]string{"session/a": "0", "session/b": "0"}}}
	cache := replica.NewScanCache(base)
	for i := range 100 {
		g := storage.NewGroup(cache, time.Unix(0, 0))
		if got, want := scan(t, g, storage.Prefix("session/"), 9), fmt.Sprintf("session/a=%d session/b=0", i); got != want {
			t.Fatalf("the sessions are %q, want %q", got, want)
		}
		g.Set("session/a", fmt.Append(nil, i+1))
		base.apply(g)
		cache.Apply(g)
	}
	if len(base.scans) != 1 {
		t.Errorf("%d scans of the state for an unchanged range", len(base.scans))
	}
}

// A scan must show exactly what the state holds, whatever was written, deleted or scanned before, or is scanned during it.
func TestScanCache_ScanModel(t *testing.T) {
	rng := seed.Rand(t)
	base := &shelf{rows: map[string]string{}}
	cache := replica.NewScanCache(base)
	key := func() string { return fmt.Sprintf("%c/%03d", 'a'+rng.IntN(3), rng.IntN(400)) }
	span := func() storage.Range {
		if rng.IntN(3) == 0 {
			return storage.Prefix(key()[:2])
		}
		r := storage.Range{From: key(), To: key()}
		if rng.IntN(5) == 0 {
			r.To = ""
		}
		return r
	}
	for round := range form.Pick(500, 1500) {
		g := storage.NewGroup(cache, time.Unix(0, 0))
		for range rng.IntN(8) {
			switch rng.IntN(40) {
			case 0:
				from := key()
				g.DeleteRange(storage.Range{From: from, To: from + "~"})
			case 1, 2:
				g.Set(key(), []byte(strings.Repeat("x", 20_000)))
			case 3, 4, 5, 6, 7, 8, 9, 10, 11:
				g.Delete(key())
			default:
				g.Set(key(), fmt.Append(nil, round))
			}
		}
		if rng.IntN(10) > 0 {
			base.apply(g)
			cache.Apply(g)
		}
		outer, inner, most := span(), span(), 1+rng.IntN(300)
		want := scan(t, base, outer, most)
		var got []string
		err := cache.Scan(outer, func(key string, value []byte) bool {
			got = append(got, fmt.Sprintf("%s=%.10s", key, value))
			if rng.IntN(100) == 0 {
				if got, want := scan(t, cache, inner, most), scan(t, base, inner, most); got != want {
					t.Fatalf("round %d: a scan of %v within one of %v shows\n%s\nwant\n%s", round, inner, outer, got, want)
				}
			}
			return len(got) < most
		})
		if got := strings.Join(got, " "); err != nil || got != want {
			t.Fatalf("round %d: a scan of %v shows\n%s\nwant\n%s (%v)", round, outer, got, want, err)
		}
	}
}

// scan returns the first rows of r, at most the given number.
func scan(t *testing.T, r storage.Reader, span storage.Range, most int) string {
	t.Helper()
	var rows []string
	err := r.Scan(span, func(key string, value []byte) bool {
		rows = append(rows, fmt.Sprintf("%s=%.10s", key, value))
		return len(rows) < most
	})
	if err != nil {
		t.Fatal(err)
	}
	return strings.Join(rows, " ")
}

// shelf is an in-memory state.
type shelf struct{ rows map[string]string }

func (s *shelf) Get(key string) ([]byte, error) {
	if v, ok := s.rows[key]; ok {
		return []byte(v), nil
	}
	return nil, nil
}

func (s *shelf) Scan(r storage.Range, visit func(string, []byte) bool) error {
	var keys []string
	for key := range s.rows {
		if key >= r.From && (r.To == "" || key < r.To) {
			keys = append(keys, key)
		}
	}
	sort.Strings(keys)
	for _, key := range keys {
		if !visit(key, []byte(s.rows[key])) {
			break
		}
	}
	return nil
}

// apply applies the group to the state, as the engine would.
func (s *shelf) apply(g *storage.Group) {
	_ = g.Each(func(op storage.Op) error {
		switch {
		case op.RangeEnd != "":
			for key := range s.rows {
				if key >= op.Key && key < op.RangeEnd {
					delete(s.rows, key)
				}
			}
		case op.Value == nil:
			delete(s.rows, op.Key)
		default:
			s.rows[op.Key] = string(op.Value)
		}
		return nil
	})
}
