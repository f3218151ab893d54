package event

import (
	"bytes"
	"slices"

	"github.com/nexixai/agentos/internal/retry"
)

// WatchStops returns a channel that receives a value whenever the run may have ended or begun to wait,
// also if that was before the call. Unlike a Cursor, it has no frames built. release must be called once.
func (h *Hub) WatchStops(tenantID, runID string) (stopped <-chan struct{}, release func()) {
	journal, ch := JournalPrefix(tenantID, runID), make(chan struct{}, 1)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.stops[journal] = append(h.stops[journal], ch)
	t := h.topics[journal]
	if t == nil || len(t.unread) == 0 || t.unread[0].last != 1 || slices.ContainsFunc(t.unread, record.mayStop) {
		retry.Signal(ch)
	}
	return ch, func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.stops[journal] = slices.DeleteFunc(h.stops[journal], func(other chan struct{}) bool { return other == ch })
		if len(h.stops[journal]) == 0 {
			delete(h.stops, journal)
		}
	}
}

// signalStop wakes those who watch a journal's stops. The caller holds h.mu.
func (h *Hub) signalStop(journal string) {
	for _, ch := range h.stops[journal] {
		retry.Signal(ch)
	}
}

// mayStop reports whether the record names the type of a final event, or run.waiting.
func (r record) mayStop() bool {
	return slices.ContainsFunc([]Type{RunCompleted, RunFailed, RunCanceled, RunWaiting}, func(t Type) bool {
		return bytes.Contains(r.value, []byte(t))
	})
}
