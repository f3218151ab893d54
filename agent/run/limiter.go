package run

import (
	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/internal/limiter"
)

// RateLimit is the Waiting.Limit of a run that is queued for a model backend.
const RateLimit = "backend.rate_limit"

// LimiterCaller returns what determines the run's place in the queue of a limited backend or peer.
func (a *Assignment) LimiterCaller() limiter.Caller {
	priority, ok := queue.ParsePriority(a.Request.Options.Priority)
	if !ok {
		priority = queue.Normal
	}
	return limiter.Caller{Priority: int(priority), TenantID: a.TenantID, Since: a.CreatedAt}
}
