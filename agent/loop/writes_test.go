package loop_test

import (
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/feature"
	"github.com/nexixai/agentos/storage"
)

// writeCounts describes the commits that changed a run's journal.
type writeCounts struct{ commits, keys, journalKeys, journalBytes int }

// writeCounter is a storage.Watcher that counts them.
type writeCounter struct {
	mu sync.Mutex
	writeCounts
}

func (*writeCounter) Jumped(uint64) {}

func (w *writeCounter) Applied(_ uint64, changes []storage.Change) {
	w.mu.Lock()
	defer w.mu.Unlock()
	before := w.journalKeys
	for _, c := range changes {
		if strings.Contains(c.Key, "/events/") {
			w.journalKeys++
			w.journalBytes += len(c.Key) + len(c.Value)
		}
	}
	if w.journalKeys > before {
		w.commits++
		w.keys += len(changes)
	}
}

func evalSetVersion(tx storage.Tx, version feature.Feature) (struct{}, error) {
	tx.Set(feature.VersionKey, strconv.AppendInt(nil, int64(version), 10))
	return struct{}{}, nil
}

// TestRuntime_Writes counts the commits and keys of a run with the steps model, tool, model. It
// fails if runs start to write more, or write packs that an earlier release in the cluster can't read.
func TestRuntime_Writes(t *testing.T) {
	const events, commits = 15, 5
	measure := func(version feature.Feature) writeCounts {
		n := newNode(t, `{"models":{"token_budget":{"window":"day","max_tokens":1000000}}}`)
		if _, _, err := n.setVersion.Do(t.Context(), n.store, "", version); err != nil {
			t.Fatal(err)
		}
		_, stopWork := n.work(t, "stk_a", nil)
		n.follow(t, n.create(t, "hello", run.RunOptions{}).ID) // after this one, the session is open
		before := n.commands.count("run.create") + n.commands.count("run.append")
		var w writeCounter
		stop := n.store.Watch("", &w)
		_, r := n.follow(t, n.create(t, "/call tool.echo {}", run.RunOptions{}).ID)
		stopWork()
		stop()
		sent := n.commands.count("run.create") + n.commands.count("run.append") - before
		if r.Status != run.Completed || sent != commits || w.commits != commits || n.commands.count("run.settle") > 0 {
			t.Errorf("version %d: the run is %s after %d commits; commands: %v", version, r.Status, w.commits, n.commands.kinds)
		}
		return w.writeCounts
	}
	before, packed := measure(feature.PackedJournals-1), measure(feature.PackedJournals)
	t.Logf("%+v without packs, %+v with them", before, packed)
	if before.journalKeys != events || packed.journalKeys != commits {
		t.Errorf("the journal has %d keys without packs and %d with them", before.journalKeys, packed.journalKeys)
	}
	const maxKeys = 42
	if packed.keys > maxKeys || packed.journalBytes > before.journalBytes*2/3 {
		t.Errorf("a run writes %+v, and %+v without packs", packed, before)
	}
}
