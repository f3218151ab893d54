package api

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// This file adds failing backups and model backends to the warnings of the cluster's status.

const (
	// probePatience is how long the status waits for the backends, and probeLife how long it reuses their answers.
	probePatience, probeLife = time.Second, 5 * time.Second
)

// recentProbes keeps programs that poll the status from flooding the model providers.
type recentProbes struct {
	mu      sync.Mutex
	at      time.Time
	results map[string]error
}

// get returns the result for each backend. A backend that is slow to answer counts as healthy.
func (p *recentProbes) get(ctx context.Context, probe func(context.Context) map[string]error) map[string]error {
	p.mu.Lock()
	results, recent := p.results, time.Since(p.at) < probeLife
	p.mu.Unlock()
	if recent {
		return results
	}

	ctx, cancel := context.WithTimeout(ctx, probePatience)
	defer cancel()

	results = probe(ctx)
	for name, err := range results {
		cutShort := errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) || fault.Is(err, fault.Timeout)
		if cutShort && ctx.Err() != nil {
			results[name] = nil
		}
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	p.at = time.Now()
	p.results = results
	return results
}

// clusterFaults returns a warning for each backup target that fails, and each backend that is unhealthy.
func (c *call) clusterFaults() (found []string) {
	if c.s.o.Drill != nil { // it may reach neither
		return nil
	}

	targets, _, _ := c.s.o.Backups.List(c.ctx(), storage.Read{Consistency: storage.Stale}) // a warning is no reason to fail
	for _, t := range targets {
		if t.LastFailure != nil && !t.Paused {
			found = append(found, fmt.Sprintf("Backups to %s fail: %s", t.Name, t.LastFailure.Reason))
		}
	}

	probed := c.s.probes.get(c.ctx(), c.s.o.Models.Health)
	outcomes, members := c.s.backendOutcomes(c.ctx(), false)
	for _, name := range slices.Sorted(maps.Keys(probed)) {
		facts := backendFacts{name: name, probed: probed[name], last: outcomes[name], inCluster: members > 1}
		if healthy, reason := c.judgeBackend(facts); !healthy {
			found = append(found, fmt.Sprintf("The model backend %s is unhealthy: %s", name, reason))
		}
	}
	return found
}
