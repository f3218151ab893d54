package models

import (
	"context"
	"sync"
	"time"
)

const (
	// probeLife is how long the results of a probe are reused without a new probe.
	probeLife = 5 * time.Second
	// probePatience is how long a request waits for a new probe, if it has results to fall back on.
	probePatience = time.Second
	// probeFallback is how long results can stand in for the results of a probe that is still running.
	probeFallback = 30 * time.Second
)

// recentProbes keeps pages and programs that poll from flooding the model providers, and from waiting for
// a backend that hangs.
type recentProbes struct {
	mu      sync.Mutex
	at      time.Time
	results map[string]error
	slow    bool          // the last probe took longer than probePatience
	running chan struct{} // closed when the running probe ends; nil if there is none
}

// get returns the result for each backend, which the caller must not modify. probe must limit its own
// duration, because a probe outlives a request that doesn't wait for its results.
func (p *recentProbes) get(ctx context.Context, probe func(context.Context) map[string]error) map[string]error {
	p.mu.Lock()
	results, age, slow := p.results, time.Since(p.at), p.slow
	if age >= probeLife && p.running == nil {
		p.running = make(chan struct{})
		go p.run(context.WithoutCancel(ctx), probe)
	}
	running := p.running
	p.mu.Unlock()

	var impatient <-chan time.Time
	switch {
	case age >= probeFallback:
	case age < probeLife || slow:
		return results
	default:
		impatient = time.After(probePatience)
	}

	select {
	case <-running:
	case <-impatient:
	case <-ctx.Done():
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	return p.results
}

func (p *recentProbes) run(ctx context.Context, probe func(context.Context) map[string]error) {
	began := time.Now()
	results := probe(ctx)

	p.mu.Lock()
	defer p.mu.Unlock()

	p.at = time.Now()
	p.results = results
	p.slow = p.at.Sub(began) > probePatience
	close(p.running)
	p.running = nil
}
