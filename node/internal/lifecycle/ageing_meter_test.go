//go:build simulation

package lifecycle_test

import (
	"context"
	"sync"

	"github.com/nexixai/agentos/storage/leader"
)

// reads is what a task has read from the store, in its views and in its commands.
type reads struct{ keys, bytes int }

// readMeter counts the reads of each leader task.
type readMeter struct {
	mu     sync.Mutex
	byTask map[string]reads
}

func (m *readMeter) observe(ctx context.Context, bytes int) {
	task := leader.NameOf(ctx)
	if task == "" {
		return
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	sum := m.byTask[task]
	put(&m.byTask, task, reads{sum.keys + 1, sum.bytes + bytes})
}

// take returns the reads since its last call.
func (m *readMeter) take() map[string]reads {
	m.mu.Lock()
	defer m.mu.Unlock()

	taken := m.byTask
	m.byTask = nil
	return taken
}
