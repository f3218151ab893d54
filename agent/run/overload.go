package run

import (
	"strings"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/tenancy/budget"
)

// BacklogLimit is details.limit of a run's refusal for overload.
const BacklogLimit = "backlog"

// WaitShare says that a run should wait for capacity for at most 1/WaitShare of its timeout. The rest
// is for its work, which an overloaded node does slowly too.
const WaitShare = 4

// Overloaded reports whether a run was refused because it would wait too long for a worker.
func Overloaded(err error) bool {
	return fault.Is(err, fault.RateLimited) && fault.Of(err).Details["limit"] == BacklogLimit
}

// BacklogAccount returns against whom the queued runs of a party count: a buyer, or "" for the tenant.
func BacklogAccount(party string) string {
	if strings.HasPrefix(party, budget.Buyer+".") {
		return party
	}
	return ""
}

// CapacityWait says how a partner's run has waited for its executor's capacity.
type CapacityWait struct {
	// UpstreamMS is how much of its time the run had spent waiting before it arrived.
	UpstreamMS int64 `json:"upstream_ms,omitempty"`
	// QueuedAtMS is when the run arrived, if it found no free worker, and otherwise 0.
	QueuedAtMS int64 `json:"queued_at_ms,omitempty"`
	// ShareMS is 1/WaitShare of the time that the run had before it began to wait.
	ShareMS int64 `json:"share_ms,omitempty"`
}

// Long reports whether a run that starts at startMS has waited for more than its share of the time.
func (w CapacityWait) Long(startMS int64) bool {
	waitedMS := w.UpstreamMS
	if w.QueuedAtMS != 0 {
		waitedMS += startMS - w.QueuedAtMS
	}
	return waitedMS > w.ShareMS
}
