package outputlimit

import (
	"maps"
	"sync"
	"time"
)

// lifetime is how long a reduction lasts after the latest refusal: the period of providers' limits.
const lifetime = time.Minute

// Memory has the current reductions, by model id. The zero value is ready, and safe for concurrent use.
type Memory struct {
	mu      sync.Mutex
	byModel map[string]entry
}

type entry struct {
	reduction    Reduction
	since, until time.Time
}

// Get returns a model's reduction and when it began, or zero values.
func (m *Memory) Get(model string, now time.Time) (r Reduction, since time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()

	e := m.byModel[model]
	if !now.Before(e.until) {
		return Reduction{}, time.Time{}
	}
	return e.reduction, e.since
}

// Put begins or extends a model's reduction.
func (m *Memory) Put(model string, r Reduction, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()

	if m.byModel == nil {
		m.byModel = make(map[string]entry)
	}
	maps.DeleteFunc(m.byModel, func(_ string, e entry) bool { return !now.Before(e.until) })

	since := now
	if e, ok := m.byModel[model]; ok {
		since = e.since
	}
	m.byModel[model] = entry{reduction: r, since: since, until: now.Add(lifetime)}
}
