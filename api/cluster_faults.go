package api

import (
	"fmt"
	"maps"
	"slices"

	"github.com/nexixai/agentos/storage"
)

// This file adds failing backups and model backends to the warnings of the cluster's status.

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
