package trigger

import (
	"maps"
	"sync"
	"time"

	"github.com/nexixai/agentos/internal/fault"
)

// Limiter counts the runs and the skips of each trigger on this node. The zero value is ready for
// concurrent use.
type Limiter struct {
	mu       sync.Mutex
	triggers map[string]*usage
	swept    time.Time
}

// usage is what one trigger has done in the last hour.
type usage struct {
	started  []time.Time    // the oldest first
	pending  map[string]int // the deliveries in progress, by event
	lastSkip time.Time
}

// Reserve takes one of the trigger's runs of the hour, or returns fault.RateLimited. Concurrent
// deliveries of one event share a reservation. The caller must call settle, with false for a
// duplicate or a failure, which then doesn't count.
func (l *Limiter) Reserve(trigger, eventKey string, perHour int) (settle func(started bool), err error) {
	l.mu.Lock()
	defer l.mu.Unlock()

	u := l.usageOf(trigger)
	if u.pending[eventKey] == 0 && len(u.started)+len(u.pending) >= perHour {
		wait := time.Second
		if len(u.started) >= perHour {
			wait = time.Until(u.started[len(u.started)-perHour].Add(time.Hour))
		}
		return nil, fault.New(fault.RateLimited, "The trigger has reached its max_per_hour of %d.", perHour).After(wait)
	}

	u.pending[eventKey]++
	return func(started bool) { l.settle(u, eventKey, started) }, nil
}

func (l *Limiter) settle(u *usage, eventKey string, started bool) {
	l.mu.Lock()
	defer l.mu.Unlock()

	u.pending[eventKey]--
	if started || u.pending[eventKey] <= 0 {
		delete(u.pending, eventKey)
	}
	if started {
		u.started = append(u.started, time.Now())
	}
}

// AllowSkip reports whether a skip may be recorded now. It allows one a second for each trigger.
func (l *Limiter) AllowSkip(trigger string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()

	u := l.usageOf(trigger)
	if time.Since(u.lastSkip) < time.Second {
		return false
	}

	u.lastSkip = time.Now()
	return true
}

// usageOf returns a trigger's current usage. Once an hour it forgets idle and deleted triggers.
func (l *Limiter) usageOf(trigger string) *usage {
	if time.Since(l.swept) > time.Hour {
		l.swept = time.Now()
		maps.DeleteFunc(l.triggers, func(_ string, u *usage) bool {
			u.expire()
			return len(u.started) == 0 && len(u.pending) == 0 && time.Since(u.lastSkip) > time.Second
		})
	}

	if l.triggers == nil {
		l.triggers = map[string]*usage{}
	}
	if l.triggers[trigger] == nil {
		l.triggers[trigger] = &usage{pending: map[string]int{}}
	}

	u := l.triggers[trigger]
	u.expire()
	return u
}

func (u *usage) expire() {
	for len(u.started) > 0 && time.Since(u.started[0]) >= time.Hour {
		u.started = u.started[1:]
	}
}
