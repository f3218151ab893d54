package memory

import (
	"context"
	"time"

	"github.com/nexixai/agentos/internal/retry"
)

const (
	// maxBacklog limits how many of a tenant's new values wait on one node. The leader finds those beyond.
	maxBacklog = 1 << 14
	// maxFailures is after how many failures in a row a node leaves its backlog to the leader.
	maxFailures = 6
)

// stored adds a new value to its tenant's backlog.
func (s *Store) stored(p place) {
	x := s.indexing
	if x == nil || !s.connected.Any() {
		return
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	waiting, draining := x.backlogs[p.tenantID]
	if len(waiting) < maxBacklog {
		x.backlogs[p.tenantID] = append(waiting, p)
	}
	if !draining {
		x.startDrain(p.tenantID)
	}
}

// drain embeds a tenant's backlog. Each tenant has its own goroutine, so a slow model delays no other.
func (x *indexing) drain(ctx context.Context, tenantID string) {
	for done, failures := 0, 0; ; {
		x.mu.Lock()
		waiting := x.backlogs[tenantID][done:]
		if len(waiting) == 0 || failures == maxFailures || ctx.Err() != nil {
			delete(x.backlogs, tenantID)
			x.mu.Unlock()
			return
		}
		x.backlogs[tenantID], done = waiting, min(len(waiting), batchSize)
		x.mu.Unlock()
		model, err := x.s.Model(ctx, tenantID)
		if err == nil && model != "" {
			err = x.embed(ctx, tenantID, model, waiting[:done])
		}
		if x.report(ctx, tenantID, err); err == nil {
			failures = 0
			continue
		}
		retry.Wait(ctx, nil, retry.Backoff(time.Second, passEvery, failures))
		done, failures = 0, failures+1
	}
}
