package replica_test

import (
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/replica"
)

// TestStore_RepeatedReads checks that cached lookups and shared snapshots never show an outdated or
// a mixed state: each write changes or removes two keys that readers look up all the time.
func TestStore_RepeatedReads(t *testing.T) {
	reg := storage.NewRegistry()
	valueAt := func(n int) string {
		if n%4 > 1 {
			return ""
		}
		return strconv.Itoa(n)
	}
	write := storage.Define(reg, "write", func(tx storage.Tx, n int) (before string, err error) {
		raw, err := tx.Get("pair/a")
		for _, key := range []string{"pair/a", "pair/b"} {
			switch {
			case valueAt(n) != "":
				tx.Set(key, []byte(valueAt(n)))
			case n%8 > 3:
				tx.Delete(key)
			default:
				tx.DeleteRange(storage.Prefix("pair/"))
			}
		}
		return string(raw), err
	})
	s := mustOpen(t, replica.Options{Dir: t.TempDir(), Bootstrap: true, Registry: reg})
	mustStart(t, s)
	read := func(between func()) (value string) {
		err := s.View(t.Context(), storage.Read{}, func(r storage.Snapshot) error {
			a, err := r.Get("pair/a")
			between()
			if b, _ := r.Get("pair/b"); string(a) != string(b) {
				t.Errorf("one view shows %q and %q", a, b)
			}
			value = string(a)
			return err
		})
		if err != nil {
			t.Error(err)
		}
		return value
	}
	for n := range 64 {
		var readers sync.WaitGroup
		readers.Go(func() {
			for range 50 {
				read(func() {})
			}
		})
		read(func() { // this view is older than the write, and than what others then cache
			if before, _, err := write.Do(t.Context(), s, "", n); err != nil || n > 0 && before != valueAt(n-1) {
				t.Fatalf("write %d found %q, %v", n, before, err)
			}
			for range 3 {
				if got := read(func() {}); got != valueAt(n) {
					t.Errorf("after write %d, a view shows %q", n, got)
				}
			}
		})
		readers.Wait()
	}
}

// TestStore_ReadsBack writes more than the cache holds, so that keys change in both of its halves.
func TestStore_ReadsBack(t *testing.T) {
	reg := storage.NewRegistry()
	write := storage.Define(reg, "write", func(tx storage.Tx, values map[string]string) (int, error) {
		for key, value := range values {
			if tx.Delete(key); value != "" {
				tx.Set(key, []byte(value))
			}
		}
		return 0, nil
	})
	s := mustOpen(t, replica.Options{Dir: t.TempDir(), Bootstrap: true, Registry: reg})
	mustStart(t, s)
	for round := range 60 {
		values := make(map[string]string)
		for i := range 100 {
			key, repeats := fmt.Sprint("key/", round%21, "/", i), []int{0, 1000, 1000, 1000, 1100}[(round+i)%5]
			values[key] = strings.Repeat(fmt.Sprintf("%4d", round), repeats)
		}
		if _, _, err := write.Do(t.Context(), s, "", values); err != nil {
			t.Fatal(err)
		}
		err := s.View(t.Context(), storage.Read{}, func(r storage.Snapshot) error {
			for key := range values {
				if got, err := r.Get(key); err != nil || string(got) != values[key] {
					t.Errorf("round %d: %s is %.8q, %v", round, key, got, err)
				}
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

// TestStore_BusySpans checks that a flush gives a busy prefix a table of its own, and that many
// quiet ones don't make many tables.
func TestStore_BusySpans(t *testing.T) {
	reg := storage.NewRegistry()
	fill := storage.Define(reg, "fill", func(tx storage.Tx, size int) (int, error) {
		for i := range 100 {
			tx.Set(fmt.Sprintf("tenant/%02d/runs/1", i), []byte("quiet"))
		}
		tx.Set("tenant/50/runs/2", []byte(strings.Repeat("x", size)))
		return 0, nil
	})
	s := mustOpen(t, replica.Options{Dir: t.TempDir(), Bootstrap: true, Registry: reg})
	mustStart(t, s)
	for _, step := range []struct{ size, tables int }{{256 << 10, 3}, {1 << 10, 1}} {
		before := s.FlushedTables()
		if _, _, err := fill.Do(t.Context(), s, "", step.size); err != nil {
			t.Fatal(err)
		}
		if err := s.Snapshot(); err != nil {
			t.Fatal(err)
		}
		if got := s.FlushedTables() - before; got != step.tables {
			t.Errorf("%d bytes under one prefix were flushed into %d tables, want %d", step.size, got, step.tables)
		}
	}
}
