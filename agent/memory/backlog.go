package memory

import (
	"context"
	"errors"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/model/ratelimit"
)

const (
	// maxBacklog limits how many of a tenant's new values wait on one node. The leader finds those beyond.
	maxBacklog = 1 << 14
	// maxFailures is after how many failures in a row a node leaves its backlog to the leader. The waits
	// between them outlast a limit per minute.
	maxFailures = 7
)

// stored adds a value to its tenant's backlog.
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
	batch := batchSize

	for done, failures := 0, 0; ; {
		x.mu.Lock()
		waiting := x.backlogs[tenantID][done:]
		if len(waiting) == 0 || failures == maxFailures || ctx.Err() != nil {
			delete(x.backlogs, tenantID)
			x.mu.Unlock()
			return
		}
		x.backlogs[tenantID], done = waiting, min(len(waiting), batch)
		x.mu.Unlock()
		model, err := x.s.Model(ctx, tenantID)
		if err == nil && model != "" {
			err = x.embed(ctx, tenantID, model, waiting[:done])
		}
		if x.report(ctx, tenantID, model, err); err == nil {
			failures = 0
			batch = min(batch+1+batch/4, batchSize)
			continue
		}

		if errors.Is(err, errUnusable) { // each further try would be paid for
			failures = maxFailures
			continue
		}

		asked := min(fault.Of(err).RetryAfter, passEvery)
		retry.Wait(ctx, nil, max(asked, retry.Backoff(time.Second, passEvery, failures)))

		if done > 1 && mayBeTooLarge(err) {
			batch = done / 2
		} else {
			failures++
		}
		done = 0
	}
}

// mayBeTooLarge reports whether a provider has refused a batch at a limit that a smaller one may fit into.
func mayBeTooLarge(err error) bool {
	limit, ok := ratelimit.Of(err)

	return ok && limit.MayCountTokens()
}
