package loop_test

import (
	"strings"
	"sync"
	"testing"

	"github.com/nexixai/agentos/agent/run"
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

// TestRuntime_Writes counts the commits and keys of a run with the steps model, tool, model. It
// fails if runs start to write more.
func TestRuntime_Writes(t *testing.T) {
	const commits, maxKeys = 5, 43
	n := newNode(t, `{"models":{"token_budget":{"window":"day","max_tokens":1000000}}}`)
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
		t.Errorf("the run is %s after %d commits; commands: %v", r.Status, w.commits, n.commands.kinds)
	}
	if w.journalKeys != commits || w.keys > maxKeys {
		t.Errorf("got %+v, want %d keys in the journal and at most %d in all", w.writeCounts, commits, maxKeys)
	}
}
