package run

import (
	"time"

	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/model/limiter"
)

// RateLimit is the Waiting.Limit of a run that is queued for a model backend.
const RateLimit = "backend.rate_limit"

// LimiterCaller returns what determines the run's place in the queue of a limited backend or peer.
// A run that keeps being refused may itself be the cause, so its age then counts from refusedAt.
func (a *Assignment) LimiterCaller(refusals int, refusedAt time.Time) limiter.Caller {
	priority, ok := queue.ParsePriority(a.Request.Options.Priority)
	if !ok {
		priority = queue.Normal
	}
	since := a.CreatedAt
	if refusals >= 3 {
		since = refusedAt
	}
	return limiter.Caller{
		Priority: int(priority), TenantID: a.TenantID, Party: a.Party().Key(), Since: since, ID: a.RunID, Refusals: refusals,
	}
}
