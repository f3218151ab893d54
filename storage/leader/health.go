package leader

import (
	"sync"
	"time"
)

// A pass or an item keeps failing if it has not succeeded for lasting since its first failure. A
// pass hangs if it has run for hung.
const lasting, hung = 30 * time.Second, 10 * time.Minute

// Health describes a task. All but Name is zero while the node doesn't lead.
type Health struct {
	Name string
	// LastSuccess is when the last successful pass of this leadership ended.
	LastSuccess time.Time
	// Stalled says that the passes have failed for 30 seconds, or that one has run for 10 minutes.
	Stalled bool
	// FailingItems is the number of items that have failed for 30 seconds.
	FailingItems int
}

// Health returns the task's health.
func (t *Task) Health() Health {
	t.mu.Lock()
	defer t.mu.Unlock()
	h := Health{Name: t.o.Name, LastSuccess: t.succeeded}
	h.Stalled = t.failed.lasts() || !t.passBegan.IsZero() && time.Since(t.passBegan) >= hung
	for _, f := range t.items {
		if f.lasts() {
			h.FailingItems++
		}
	}
	return h
}

// Monitor collects the tasks of a store. Start registers a task with the Monitor that its
// Options.Store embeds, if any, so that no task can be left out of a node's metrics and status.
type Monitor struct {
	mu    sync.Mutex
	tasks []*Task
}

func (m *Monitor) register(t *Task) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.tasks = append(m.tasks, t)
}

// Tasks returns the health of all tasks, in the order of their registration.
func (m *Monitor) Tasks() []Health {
	m.mu.Lock()
	defer m.mu.Unlock()
	all := make([]Health, len(m.tasks))
	for i, t := range m.tasks {
		all[i] = t.Health()
	}
	return all
}
