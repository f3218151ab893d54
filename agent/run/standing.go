package run

import (
	"encoding/json"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model/outputlimit"
)

// Standing is what a run says about the target that has it.
type Standing struct {
	Status Status
	// Sequence is that of the last event that was read.
	Sequence uint64
	// PeeringID is the target's peering, or "" if the run is executed by its own tenant.
	PeeringID string
	// Working says that the target has the run, which waits neither for a person, nor for a timer, nor
	// for a limit of its own tenant.
	Working bool
	// Failed says that a model call or the run has failed on the executor's side, in the events that were read.
	Failed bool
	// ReplacedBy is the run that has replaced this one, or "".
	ReplacedBy string
}

// Blame tells an executor's failures from those that a run's request has caused.
type Blame struct {
	// Local says that the run's own tenant executes it, so that all budgets are its own.
	Local bool
	// TimeoutBelowMS makes a timeout of the run the executor's failure if its limit was below this.
	TimeoutBelowMS int64
}

// OnExecutor reports whether an event is a model call or a run that has failed on the executor's side.
// The payload may come from another organisation; one that can't be decoded is no failure.
func (b Blame) OnExecutor(t event.Type, body []byte) bool {
	if t != event.ModelCompleted && t != event.RunFailed {
		return false
	}

	var p struct {
		Error       *payload.Error `json:"error"`
		Unreachable bool           `json:"unreachable"`
		Lost        bool           `json:"lost"`
		RetryInMS   *int64         `json:"retry_in_ms"`
	}
	if json.Unmarshal(body, &p) != nil || p.Error == nil {
		return false
	}

	// The node has stopped, or repeats the call at another member or in another form. If that doesn't
	// help, the next call or the run fails. After a rate limit, the call waits in the limiter instead.
	repeatedAtOnce := p.RetryInMS != nil && *p.RetryInMS == 0 && p.Error.Code != fault.RateLimited
	ofNode := p.Lost || repeatedAtOnce
	if t == event.ModelCompleted && ofNode {
		return false
	}

	if p.Error.RunTimedOut() { // a model call that the deadline has stopped is judged with its run
		limitMS, _ := p.Error.Details["timeout_ms"].(float64)
		executors := limitMS < float64(b.TimeoutBelowMS) || p.Unreachable
		return t == event.RunFailed && executors
	}
	return b.ofExecutor(p.Error)
}

func (b Blame) ofExecutor(e *payload.Error) bool {
	reason := e.Details["reason"]
	unusableAnswer := reason == "output_schema" || reason == outputlimit.ReasonDiscarded
	if e.Cause() != "" || event.CallersLimit(e.Details) || e.ApprovalExpired() || unusableAnswer {
		return false
	}

	switch e.Code {
	case fault.Unavailable, fault.Timeout, fault.Internal:
		return true
	case fault.RateLimited:
		return !b.Local || !e.OfHostsLimit()
	case fault.QuotaExceeded:
		return !b.Local
	}
	return e.LacksSetup() || e.OfTool()
}
