package run

import "github.com/nexixai/agentos/internal/fault"

// BacklogLimit is details.limit of a run's refusal for overload.
const BacklogLimit = "backlog"

// Overloaded reports whether a run was refused because it would wait too long for a worker.
func Overloaded(err error) bool {
	return fault.Is(err, fault.RateLimited) && fault.Of(err).Details["limit"] == BacklogLimit
}
