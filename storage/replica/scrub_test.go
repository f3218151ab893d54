package replica_test

import (
	"crypto/rand"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/replica"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// scrubWrite sets a key, deletes it if Value is empty, or deletes all keys that begin with Prefix.
type scrubWrite struct{ Key, Value, Prefix string }

// scrubWorld is a store that scrubs after writes under "erasures/".
type scrubWorld struct {
	*testing.T
	options replica.Options
	store   *replica.Store
	logs    *observer.ObservedLogs
	command storage.Call[scrubWrite, string]
	sweep   storage.Call[int, int]
	kept    string
	doomed  []string
}

func newScrubWorld(t *testing.T) *scrubWorld {
	core, logs := observer.New(zap.InfoLevel)
	reg := storage.NewRegistry()
	w := &scrubWorld{T: t, logs: logs, kept: harness.Marker()}
	w.options = replica.Options{
		Dir: t.TempDir(), Registry: reg, Bootstrap: true, ScrubAfter: []string{"erasures/"}, Logger: zap.New(core),
	}

	w.options.ScrubIgnores = func(_ string, value []byte) bool { return string(value) == "pending" }

	w.sweep = storage.Define(reg, "sweep", storage.SweepAnswers)
	w.command = storage.Define(reg, "write", func(tx storage.Tx, a scrubWrite) (string, error) {
		switch {
		case a.Prefix != "":
			tx.DeleteRange(storage.Prefix(a.Prefix))
		case a.Value == "":
			tx.Delete(a.Key)
		default:
			tx.Set(a.Key, []byte(a.Value))
		}
		return a.Value, nil
	})
	return w
}

func (w *scrubWorld) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *scrubWorld) start() {
	w.store = mustOpen(w.T, w.options)
	mustStart(w.T, w.store)
	w.options.Bootstrap = false
}

func (w *scrubWorld) write(a scrubWrite) {
	w.Helper()
	_, _, err := w.command.Do(w.Context(), w.store, "", a)
	w.must(err)
}

// fill stores three doomed values among so many others that the engine won't compact for their sake.
func (w *scrubWorld) fill() {
	for i := range 100 {
		filler := make([]byte, 2<<10)
		_, _ = rand.Read(filler)
		w.write(scrubWrite{Key: fmt.Sprint("data/", i), Value: fmt.Sprintf("%x", filler)})
	}

	w.write(scrubWrite{Key: "data/kept", Value: w.kept})
	for _, key := range []string{"data/1/deleted", "data/2/replaced", "data/3/range/a"} {
		marker := harness.Marker()
		w.doomed = append(w.doomed, marker)
		w.write(scrubWrite{Key: key, Value: marker})
	}
	w.must(w.store.CompactState())
}

func (w *scrubWorld) erase() {
	w.write(scrubWrite{Key: "data/1/deleted"})
	w.write(scrubWrite{Key: "data/2/replaced", Value: "new"})
	w.write(scrubWrite{Prefix: "data/3/range/"})
	w.write(scrubWrite{Key: "erasures/" + rand.Text(), Value: "done"})
}

// want checks how many doomed values the data has, and that it has the kept one.
func (w *scrubWorld) want(data []byte, doomed int) {
	w.Helper()
	found := 0
	for _, marker := range w.doomed {
		if harness.HasMarker(data, marker) {
			found++
		}
	}

	if kept := harness.HasMarker(data, w.kept); found != doomed || !kept {
		w.Errorf("got %d deleted values and the kept one %t, want %d and true", found, kept, doomed)
	}
}

func (w *scrubWorld) wantAfter(wait time.Duration, doomed, scrubs int) {
	w.Helper()
	time.Sleep(wait)
	w.want(harness.ReadFiles(w.T, w.options.Dir), doomed)

	if got := w.logs.FilterMessageSnippet("removed deleted data").Len(); got != scrubs {
		w.Errorf("got %d scrubs, want %d", got, scrubs)
	}
}

// eraseWhileReading erases, and calls then, while an earlier view is open.
func (w *scrubWorld) eraseWhileReading(then func()) {
	w.must(w.store.View(w.Context(), storage.Read{}, func(r storage.Snapshot) error {
		r.Index()
		w.erase()
		then()
		return nil
	}))
}

func (w *scrubWorld) wantBackup(doomed, warnings int) {
	w.Helper()
	backup, err := w.store.Backup(w.Context(), nil, nil)
	w.must(err)
	defer backup.Close()

	data, err := io.ReadAll(backup)
	w.must(err)
	w.want(data, doomed)

	if got := w.logs.FilterMessageSnippet("backup may contain deleted data").Len(); got != warnings {
		w.Errorf("got %d warnings, want %d", got, warnings)
	}
}

// awaitScrubbed polls until dir has only the kept value. One reading can miss a file that is being compacted.
func (w *scrubWorld) awaitScrubbed(dir string) {
	w.Helper()
	var data []byte
	has := func(marker string) bool { return harness.HasMarker(data, marker) }

	harness.Poll(time.Minute, time.Second, func() bool {
		data = harness.ReadFiles(w.T, dir)
		return has(w.kept) && !slices.ContainsFunc(w.doomed, has)
	})
	w.want(data, 0)
}

// Erased values must leave all files of a quiet store, at the cost of one compaction for many erasures.
func TestScrub(t *testing.T) {
	for name, scenario := range map[string]func(*scrubWorld){
		"many erasures": func(w *scrubWorld) {
			w.wantAfter(65*time.Second, 3, 0)
			for range 20 {
				w.erase()
			}
			w.wantAfter(2*time.Minute, 0, 1)
		},
		"restarts": func(w *scrubWorld) {
			w.erase()
			for range 2 {
				mustClose(w.T, w.store)
				w.start()
				w.wantAfter(2*time.Minute, 0, 1)
			}
		},
		"a reader makes a compaction keep the values": func(w *scrubWorld) {
			w.must(w.store.View(w.Context(), storage.Read{}, func(r storage.Snapshot) error {
				r.Index()
				w.erase()
				w.must(w.store.CompactState())
				w.wantAfter(time.Minute, 3, 0)
				return nil
			}))
			w.wantAfter(time.Minute, 0, 1)
		},
		"a backup right afterwards": func(w *scrubWorld) {
			w.erase()
			w.wantBackup(0, 0)
		},
		"a backup overtakes the scrub": func(w *scrubWorld) {
			w.eraseWhileReading(func() { w.wantBackup(3, 1) })
		},
		"a backup waits longer": func(w *scrubWorld) {
			scrubbed := make(chan bool)
			w.eraseWhileReading(func() {
				go func() { scrubbed <- w.store.AwaitScrub(w.Context(), time.Minute) }()
				time.Sleep(30 * time.Second)
			})

			if !<-scrubbed {
				w.Error("got no scrub, want one after the reader has ended")
			}
			w.wantBackup(0, 0)
		},
		"waiting for a reader doesn't lengthen the rest": func(w *scrubWorld) {
			w.eraseWhileReading(func() { time.Sleep(2 * time.Minute) })
			time.Sleep(time.Second)
			w.erase()
			w.wantAfter(time.Minute, 0, 2)
		},
		"an erasure that has deleted nothing yet": func(w *scrubWorld) {
			w.write(scrubWrite{Key: "erasures/a", Value: "pending"})
			w.wantBackup(3, 0)
			w.wantAfter(time.Minute, 3, 0)
		},
		"a saved result": func(w *scrubWorld) {
			_, _, err := w.command.Do(w.Context(), w.store, "cmd_1", scrubWrite{Key: "data/1/deleted", Value: w.doomed[0]})
			w.must(err)
			w.erase()
			w.wantAfter(storage.AnswerTTL+2*time.Second, 1, 1)

			_, _, err = w.sweep.Do(w.Context(), w.store, "", 10)
			w.must(err)
			w.wantAfter(3*time.Minute, 0, 2)
			w.wantAfter(15*time.Minute, 0, 2)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				w := newScrubWorld(t)
				w.start()
				w.fill()
				scenario(w)
			})
		})
	}
}

// Members keep their logs for one that lags, and then all remove the erased values.
func TestScrub_LaggingMember(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := newScrubWorld(t)
		var applied atomic.Uint64
		var dirs []string
		c := mustCluster(t, 3, w.options.Registry, func(_ int, o *replica.Options) {
			o.ScrubAfter = w.options.ScrubAfter
			o.LeastApplied = applied.Load
			o.SnapshotInterval = time.Second
			o.FS = nil
			o.Dir = t.TempDir()
			dirs = append(dirs, o.Dir)
		})

		leader, others := c.leader(t)
		w.store = leader.store
		w.fill()
		c.mustStop(t, others[0])
		w.erase()

		time.Sleep(5 * time.Second)
		if first, _ := w.store.LogBounds(); first != 1 {
			t.Errorf("the log begins at %d while a member is down, want 1", first)
		}

		c.mustStart(t, others[0])
		c.mustAgree(t)
		applied.Store(w.store.LastIndex())

		for _, dir := range dirs {
			w.awaitScrubbed(dir)
		}
		c.mustAgree(t)
	})
}

// Scrubs that overlap with writes, range deletions and readers must change no live record.
func TestScrub_UnderLoad(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		w := newScrubWorld(t)
		w.options.SnapshotInterval = 100 * time.Millisecond
		w.options.MemTableBytes = 512 << 10
		w.start()
		w.fill()

		want := map[string]string{}
		burst := func(round int) {
			prefix := fmt.Sprintf("tenant/%d/runs/", round%5)
			w.write(scrubWrite{Prefix: prefix + "1"})
			maps.DeleteFunc(want, func(key, _ string) bool { return strings.HasPrefix(key, prefix+"1") })

			for i := range 30 {
				key := fmt.Sprint(prefix, (i*7+round)%101)
				want[key] = strings.Repeat(rand.Text(), 400)
				w.write(scrubWrite{Key: key, Value: want[key]})
				time.Sleep(5 * time.Millisecond)
			}
			w.erase()
		}

		for round := range form.Pick(20, 200) {
			w.must(w.store.View(t.Context(), storage.Read{}, func(r storage.Snapshot) error {
				before := maps.Clone(want)
				r.Index()
				burst(round)

				got := map[string]string{}
				err := r.Scan(storage.Prefix("tenant/"), func(key string, value []byte) bool {
					got[strings.Clone(key)] = string(value)
					return true
				})
				if !maps.Equal(got, before) {
					t.Fatalf("round %d: got %d records that differ from the %d written ones", round, len(got), len(before))
				}
				return err
			}))
		}

		w.awaitScrubbed(w.options.Dir)
	})
}
