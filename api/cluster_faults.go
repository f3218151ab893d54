package api

import (
	"fmt"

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

	return append(found, c.backendWarnings()...)
}
