package webhook

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/nexixai/agentos/internal/metric"
	"github.com/nexixai/agentos/storage"
)

// totals count what this node has sent since it started.
type totals struct{ delivered, failed, dropped atomic.Int64 }

// record counts an attempt for d, which is as it was before.
func (t *totals) record(a *Attempt, d *storedDelivery) {
	switch {
	case a.delivered():
		t.delivered.Add(1)
		return
	case a.StatusCode == gone || d.Tries >= len(pauses):
		t.dropped.Add(1)
	}
	t.failed.Add(1)
}

// delivered reports whether the receiver has accepted the delivery.
func (a *Attempt) delivered() bool { return a.StatusCode/100 == 2 }

// Figures returns what this node has sent to webhooks, and how long the delivery that is due first has been due, for metrics. The backlog is left
// to Open, since it is counted by tenant.
func (s *Service) Figures() metric.Delivery {
	f := metric.Delivery{Delivered: s.sent.delivered.Load(), Failed: s.sent.failed.Load(), Dropped: s.sent.dropped.Load()}
	_ = s.o.Store.View(context.Background(), storage.Read{Consistency: storage.Stale}, func(r storage.Snapshot) error {
		return r.Scan(storage.Prefix(dueKeys), func(key string, _ []byte) bool {
			if e, ok := dueIndex().Parse(key); ok {
				f.Oldest = max(time.Since(time.UnixMilli(e.MS)), 0)
			}
			return false
		})
	}) // a store that can't be read has metrics of its own
	return f
}
