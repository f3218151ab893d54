package main

import (
	"fmt"
	"net/http"
	"sync"
	"time"
)

// firstWave is how long after the last run's creation refusals still belong to the first wave.
const firstWave = time.Second

// limitedModel is a model server with a token bucket of one second, or with a limit on concurrent calls.
type limitedModel struct {
	rate, slots float64 // 0 means no such limit
	call        time.Duration
	models      http.Handler

	mu                      sync.Mutex
	used                    float64
	filled                  time.Time
	active, served, refused float64
}

func (m *limitedModel) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodPost {
		if !m.take(w.Header()) {
			http.Error(w, `{"error":{"message":"Too many requests"}}`, http.StatusTooManyRequests)
			return
		}
		select {
		case <-time.After(m.call):
		case <-r.Context().Done():
		}
		m.mu.Lock()
		m.active--
		m.mu.Unlock()
	}
	m.models.ServeHTTP(w, r)
}

func (m *limitedModel) take(h http.Header) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	ok := m.slots == 0 || m.active < m.slots
	if m.rate > 0 {
		m.used, m.filled = max(m.used-time.Since(m.filled).Seconds()*m.rate, 0), time.Now()
		if ok = m.used+1 <= m.rate; ok {
			m.used++
		} else {
			h.Set("Retry-After", "1")
		}
		h.Set("X-Ratelimit-Limit-Requests", fmt.Sprint(m.rate))
		h.Set("X-Ratelimit-Remaining-Requests", fmt.Sprint(int(m.rate-m.used)))
		h.Set("X-Ratelimit-Reset-Requests", fmt.Sprintf("%.0fms", 1000*m.used/m.rate))
	}
	if ok {
		m.active++
		m.served++
	} else {
		m.refused++
	}
	return ok
}

func (m *limitedModel) counts() (served, refused float64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.served, m.refused
}

// allowed returns the calls per second that the limit allows.
func (m *limitedModel) allowed() float64 { return m.rate + m.slots/m.call.Seconds() }

func (m *limitedModel) double() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.rate, m.slots = 2*m.rate, 2*m.slots
}
