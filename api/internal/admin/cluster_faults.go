package admin

import (
	"fmt"

	"github.com/nexixai/agentos/storage"
)

// This file adds failing backups and model backends to the warnings of the cluster's status.

// clusterFaults returns a warning for each backup target that fails, and each backend that is
// unhealthy.
func (h Handler) clusterFaults() (found []string) {
	if h.services.Drill != nil { // a drill may reach neither backup targets nor backends
		return nil
	}

	// The error is ignored, because a warning is no reason to fail.
	targets, _, _ := h.services.Backups.List(h.Context(), storage.Read{Consistency: storage.Stale})
	for _, t := range targets {
		if t.LastFailure != nil && !t.Paused {
			found = append(found, fmt.Sprintf("Backups to %s fail: %s", t.Name, t.LastFailure.Reason))
		}
	}

	return append(found, h.services.BackendWarnings(h.Call)...)
}
