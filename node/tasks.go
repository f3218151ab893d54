package node

import (
	"fmt"

	"github.com/nexixai/agentos/internal/metric"
	"github.com/nexixai/agentos/storage/leader"
)

// monitoredStore is the node's store. It collects the leader tasks that are started with it.
type monitoredStore struct {
	serviceStore
	leader.Monitor
}

// taskMetrics reports the health of the leader's tasks.
func taskMetrics(tasks []leader.Health, set metric.Set) {
	for _, h := range tasks {
		set("leader_task_stalled", "1 while a background task of the leader keeps failing, or hangs.",
			oneIf(h.Stalled), "task", h.Name)
		set("leader_task_failing_items", "Items of a background task that keep failing, and are retried alone.",
			float64(h.FailingItems), "task", h.Name)
		if !h.LastSuccess.IsZero() {
			set("leader_task_last_success_timestamp_seconds", "Unix time of a background task's last successful pass.",
				float64(h.LastSuccess.Unix()), "task", h.Name)
		}
	}
}

// taskWarnings returns a warning for each task that is stalled or has failing items. Errors may name
// tenants and addresses, so they are left to the log.
func taskWarnings(tasks []leader.Health) (warnings []string) {
	for _, h := range tasks {
		switch {
		case h.Stalled:
			warnings = append(warnings, fmt.Sprintf("The leader's task %s is stalled; the leader's log says why.", h.Name))
		case h.FailingItems > 0:
			warnings = append(warnings, fmt.Sprintf("The leader's task %s keeps failing for %d of its items; the leader's log names them.", h.Name, h.FailingItems))
		}
	}
	return warnings
}
