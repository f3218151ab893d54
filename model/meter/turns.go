package meter

import (
	"slices"
	"sync"
)

// turns limits how many goroutines tokenize long texts at once. Waiting tenants are served in turn.
type turns struct {
	mu      sync.Mutex
	free    int
	order   []string // the tenants that wait, the next one first
	waiting map[string][]chan struct{}
}

func newTurns(slots int) *turns { return &turns{free: slots, waiting: map[string][]chan struct{}{}} }

// acquire waits for a slot, and returns false if done is closed first. A slot is held only for one
// piece of a text.
func (t *turns) acquire(tenantID string, done <-chan struct{}) bool {
	select {
	case <-done:
		return false
	default:
	}

	t.mu.Lock()
	if t.free > 0 {
		t.free--
		t.mu.Unlock()
		return true
	}

	if len(t.waiting[tenantID]) == 0 {
		t.order = append(t.order, tenantID)
	}
	granted := make(chan struct{})
	t.waiting[tenantID] = append(t.waiting[tenantID], granted)
	t.mu.Unlock()

	select {
	case <-granted:
		return true
	case <-done:
		return !t.leave(tenantID, granted)
	}
}

// leave removes a waiter from its tenant's line. It returns false if the waiter has got a slot meanwhile.
func (t *turns) leave(tenantID string, granted chan struct{}) bool {
	t.mu.Lock()
	defer t.mu.Unlock()

	line := t.waiting[tenantID]
	at := slices.Index(line, granted)
	if at < 0 {
		return false
	}

	if len(line) > 1 {
		t.waiting[tenantID] = slices.Delete(line, at, at+1)
		return true
	}
	delete(t.waiting, tenantID)
	t.order = slices.DeleteFunc(t.order, func(waiting string) bool { return waiting == tenantID })
	return true
}

// release passes a slot on to the next tenant.
func (t *turns) release() {
	t.mu.Lock()
	defer t.mu.Unlock()

	if len(t.order) == 0 {
		t.free++
		return
	}

	tenantID := t.order[0]
	t.order = t.order[1:]
	line := t.waiting[tenantID]
	close(line[0])

	if len(line) == 1 {
		delete(t.waiting, tenantID)
		return
	}
	t.waiting[tenantID] = line[1:]
	t.order = append(t.order, tenantID)
}
