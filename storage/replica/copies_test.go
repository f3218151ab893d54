package replica_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/replica"
)

// The benchmark (tests/bench) uses this test binary to fill the store of a stopped node with copies of what is there: a million
// runs that differ in nothing but their ids and times. It writes them as tables, which takes a fraction of the time of creating
// them.

// copyOrder says which store to fill, and with what.
type copyOrder struct {
	Dir, ServerID, ClusterID string
	Copies                   []copies
}

// copies makes Count copies of all rows whose key contains the first of the texts to replace.
type copies struct {
	Count   int
	Replace []replacement
}

// replacement replaces Old by New, a format for one integer: First for the first copy, and Step more for each later one. The
// results must be of the same length and in order.
type replacement struct {
	Old, New    string
	First, Step int64
}

func childCopy() error {
	var o copyOrder
	if err := json.NewDecoder(os.Stdin).Decode(&o); err != nil {
		return err
	}
	s, err := replica.Open(replica.Options{Dir: o.Dir, ServerID: o.ServerID, ClusterID: o.ClusterID, Registry: storage.NewRegistry()})
	if err != nil {
		return err
	}
	for _, c := range o.Copies {
		if err := c.write(s); err != nil {
			return errors.Join(err, s.Close())
		}
	}
	return s.Close()
}

func (c *copies) write(s *replica.Store) error {
	// Rows that differ only behind the replaced text are written together, so that the tables are sorted.
	groups := map[string][][2]string{}
	err := s.View(context.Background(), storage.Read{Consistency: storage.Stale}, func(v storage.Snapshot) error {
		return v.Scan(storage.Range{}, func(key string, value []byte) bool {
			if strings.Contains(key, c.Replace[0].Old) {
				at := len(key)
				for _, r := range c.Replace {
					if i := strings.Index(key, r.Old); i >= 0 {
						at = min(at, i)
					}
				}
				groups[key[:at]] = append(groups[key[:at]], [2]string{key, string(value)})
			}
			return true
		})
	})
	if err == nil && len(groups) == 0 {
		err = fmt.Errorf("nothing contains %q", c.Replace[0].Old)
	}
	for _, prefix := range slices.Sorted(maps.Keys(groups)) {
		err = errors.Join(err, s.Ingest(c.rows(groups[prefix])))
	}
	return err
}

func (c *copies) rows(originals [][2]string) iter.Seq2[string, []byte] {
	return func(yield func(string, []byte) bool) {
		for i := range int64(c.Count) {
			rows := slices.Clone(originals)
			for _, r := range c.Replace {
				next := fmt.Sprintf(r.New, r.First+i*r.Step)
				for j := range rows {
					rows[j][0], rows[j][1] = strings.ReplaceAll(rows[j][0], r.Old, next), strings.ReplaceAll(rows[j][1], r.Old, next)
				}
			}
			for _, row := range rows {
				if !yield(row[0], []byte(row[1])) {
					return
				}
			}
		}
	}
}

// The copies must be where a reader looks for them, beside the original.
func TestCopies(t *testing.T) {
	reg := storage.NewRegistry()
	set := storage.Define(reg, "put", func(tx storage.Tx, a putArgs) (struct{}, error) {
		tx.Set(a.Key, []byte(a.Value))
		return struct{}{}, nil
	})
	s, err := replica.Open(replica.Options{
		Dir: t.TempDir(), ServerID: "one", ClusterID: "x", Registry: reg, Bootstrap: true, RequestTimeout: time.Minute,
	})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	}()
	if err := s.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	for key, value := range map[string]string{"runs/run_x": "run_x at 100", "runs/run_x/state": "s", "list/100/run_x": "", "runs/other": "run_x"} {
		if _, _, err := set.Do(t.Context(), s, "", putArgs{key, value}); err != nil {
			t.Fatal(err)
		}
	}
	c := copies{Count: 2, Replace: []replacement{{Old: "run_x", New: "run_%d", First: 5, Step: 1}, {Old: "100", New: "%d", First: 200, Step: 10}}}
	if err := c.write(s); err != nil {
		t.Fatal(err)
	}
	err = s.View(t.Context(), storage.Read{}, func(v storage.Snapshot) error {
		want := "list/100/run_x= list/200/run_5= list/210/run_6= " +
			"runs/other=run_x runs/run_5=run_5 at 2 runs/run_5/state=s runs/run_6=run_6 at 2 runs/run_6/state=s runs/run_x=run_x at 1 runs/run_x/state=s"
		if got := scan(t, v, storage.Range{}, 99); got != want {
			t.Errorf("the store holds\n%s\nwant\n%s", got, want)
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}
}
