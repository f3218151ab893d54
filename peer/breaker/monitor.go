package breaker

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/retry"
)

const (
	// A run is read after a quarter of its age, within these bounds. A quick failure is thus noticed
	// quickly, and a run that waits for days costs little.
	minInterval = 50 * time.Millisecond
	maxInterval = 5 * time.Second
	// createdWithin is how long after its placement a run must exist. Its request may have been refused.
	createdWithin = time.Minute
)

// Runs reads runs from this node's copy of the store.
type Runs interface {
	// ReadStanding returns fault.NotFound if there is no such run.
	ReadStanding(ctx context.Context, tenantID, runID string, after uint64) (run.Standing, error)
}

// Watch names a run that has been placed.
type Watch struct {
	TenantID, AgentID, RunID string
	// SlowAfter is the time after which the run counts as a failure; 0 means never.
	SlowAfter time.Duration
}

// watched is a run that has not ended.
type watched struct {
	Watch
	placedAt, readAt, dueAt time.Time

	last    run.Standing
	worked  time.Duration // at its present target
	counted bool          // as a failure; each run counts once
}

// Monitor reports the results of runs to a Set. It reads their journals, so it makes no difference
// which member executes or relays a run. It is safe for concurrent use.
type Monitor struct {
	circuits *Set

	mu    sync.Mutex
	added []*watched
	wake  chan struct{}

	stop    context.CancelFunc
	running sync.WaitGroup
}

// NewMonitor returns a Monitor, which reads no run until Start is called.
func NewMonitor(circuits *Set) *Monitor {
	return &Monitor{circuits: circuits, wake: make(chan struct{}, 1)}
}

// Start begins to read the watched runs, until Close. It must be called only once.
func (m *Monitor) Start(runs Runs) {
	ctx, stop := context.WithCancel(context.Background())
	m.stop = stop
	m.running.Go(func() { m.follow(ctx, runs) })
}

// Close stops a Monitor that was started.
func (m *Monitor) Close() {
	m.stop()
	m.running.Wait()
}

// Watch follows a run and its replacements until they have ended. The run need not exist yet.
func (m *Monitor) Watch(w Watch) {
	now := time.Now()

	m.mu.Lock()
	m.added = append(m.added, &watched{Watch: w, placedAt: now, readAt: now})
	m.mu.Unlock()

	retry.Signal(m.wake)
}

func (m *Monitor) follow(ctx context.Context, runs Runs) {
	var list []*watched // in the order of their placement, so that "in a row" means that order
	listed := make(map[Watch]bool)

	for {
		if len(list) == 0 {
			select {
			case <-m.wake:
			case <-ctx.Done():
				return
			}
		}
		if !retry.Wait(ctx, nil, minInterval) {
			return
		}

		for _, w := range m.takeAdded() {
			if !listed[w.Watch] { // a run can be placed more than once
				listed[w.Watch] = true
				list = append(list, w)
			}
		}

		now := time.Now()
		list = slices.DeleteFunc(list, func(w *watched) bool {
			done := !now.Before(w.dueAt) && m.read(ctx, runs, w)
			if done {
				delete(listed, w.Watch)
			}
			return done
		})
	}
}

func (m *Monitor) takeAdded() []*watched {
	m.mu.Lock()
	defer m.mu.Unlock()

	added := m.added
	m.added = nil
	return added
}

// read counts what has happened to a run since it was last read, and reports whether that was all.
func (m *Monitor) read(ctx context.Context, runs Runs, w *watched) (done bool) {
	now := time.Now()
	age := now.Sub(w.placedAt)
	w.dueAt = now.Add(min(age/4, maxInterval))

	standing, err := runs.ReadStanding(ctx, w.TenantID, w.RunID, w.last.Sequence)
	if err != nil {
		deleted := fault.Is(err, fault.NotFound) && w.last.Sequence > 0
		return deleted || age > createdWithin
	}
	w.advance(standing, now)

	key := Key{TenantID: w.TenantID, AgentID: w.AgentID, PeeringID: standing.PeeringID}
	slow := w.SlowAfter > 0 && w.worked >= w.SlowAfter
	switch {
	case w.counted:
	case standing.Failed || slow:
		w.counted = true
		m.circuits.Fail(key)
	case standing.Status == run.Completed:
		m.circuits.Succeed(key)
	}

	if standing.ReplacedBy != "" {
		replacement := w.Watch
		replacement.RunID = standing.ReplacedBy
		m.Watch(replacement)
	}
	return standing.Status.Final()
}

// advance adds the time since the last reading if the target was at work at both readings. The run's
// own timestamps are of no use for that, because they come from the clocks of other organisations.
func (w *watched) advance(standing run.Standing, now time.Time) {
	first := w.last.Sequence == 0
	wasWorking := first || w.last.Working

	switch {
	case !first && standing.PeeringID != w.last.PeeringID:
		w.worked = 0
	case standing.Working && wasWorking:
		w.worked += now.Sub(w.readAt)
	}

	w.last = standing
	w.readAt = now

	if left := w.SlowAfter - w.worked; left > 0 && standing.Working && now.Add(left).Before(w.dueAt) {
		w.dueAt = now.Add(left)
	}
}
