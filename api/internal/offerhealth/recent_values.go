package offerhealth

import (
	"maps"
	"sync"
	"time"
)

// recentValues is a map whose values expire. The zero value is ready for concurrent use.
type recentValues[K comparable, V any] struct {
	mu      sync.Mutex
	values  map[K]expiring[V]
	sweptAt time.Time
}

type expiring[V any] struct {
	value V
	until time.Time
}

func (r *recentValues[K, V]) get(key K) (value V, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if e := r.values[key]; time.Now().Before(e.until) {
		return e.value, true
	}
	return value, false
}

func (r *recentValues[K, V]) put(key K, value V, lifetime time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()

	now := time.Now()
	if now.Sub(r.sweptAt) > lifetime {
		maps.DeleteFunc(r.values, func(_ K, e expiring[V]) bool { return now.After(e.until) })
		r.sweptAt = now
	}

	if r.values == nil {
		r.values = make(map[K]expiring[V])
	}
	r.values[key] = expiring[V]{value, now.Add(lifetime)}
}
