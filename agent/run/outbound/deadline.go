package outbound

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
)

// A run without a timeout may adopt that of its executor's agent. The executor reports it in the
// journal when it accepts the run. It thereby reaches every organisation on the path, survives the
// loss of a relay, and also covers a run that waits in the executor's queue.

// deadlineRule says how a run's deadline binds its current target.
type deadlineRule struct {
	isDefault bool  // no buyer has chosen the deadline
	latestMS  int64 // the latest deadline that the run adopts, or 0 if it adopts none
}

func readDeadlineRule(r storage.Reader, st *state.State, f *run.Forwarding) (rule deadlineRule, err error) {
	if !f.Target().TimeLimits {
		return rule, nil
	}

	_, in, err := st.InboundRoot(r)
	if err != nil {
		return rule, err
	}

	omitted := f.Given&run.GivenTimeout == 0 // a child run always has a timeout
	limit := run.TimeLimit{DefaultDeadline: omitted, MaxTimeoutMS: agent.MaxTimeoutMS}
	if in != nil {
		limit = in.Onward
	} else if st.ParentID != "" {
		limit.DefaultDeadline, err = inheritsDefault(r, st)
		if err != nil && !state.Unreadable(err) {
			return rule, err
		}
	}
	rule.isDefault = limit.DefaultDeadline

	switch {
	case !rule.isDefault:
	case f.KeepsDeadline:
		rule.latestMS = st.DeadlineMS
	case omitted && f.Target().AdoptTimeout && limit.MaxTimeoutMS > 0:
		rule.latestMS = st.CreatedMS + st.WaitedMS + limit.MaxTimeoutMS
	}
	return rule, nil
}

// upstreamWait returns Forward.UpstreamWait.
func upstreamWait(r storage.Reader, st *state.State) (time.Duration, error) {
	if !st.Remote.FromPeer() {
		return 0, nil
	}

	in, err := state.ReadInbound(r, st.Keys)
	if err != nil {
		return 0, err
	}
	return time.Duration(in.CapacityWait.UpstreamMS) * time.Millisecond, nil
}

// inheritsDefault reports whether a child of this organisation's own run has what is left of the
// platform's default timeout.
func inheritsDefault(r storage.Reader, st *state.State) (_ bool, err error) {
	root := st
	for root.ParentID != "" {
		if root, err = state.ReadState(r, state.KeysOf(st.TenantID, root.ParentID)); err != nil {
			return false, err
		}
	}

	sources, err := root.LimitSources(r)
	if err != nil || sources.Time != run.SetByAgent {
		return false, err
	}

	record, err := state.ReadRecord(r, root.Keys)
	if err != nil {
		return false, err
	}
	return record.Options.TimeoutMS == run.DefaultTimeoutMS, nil
}

// TimeLimit returns what the executor is told about the deadline of a run that is sent at now.
func (f *Forward) TimeLimit(now time.Time) run.TimeLimit {
	limit := run.TimeLimit{DefaultDeadline: f.deadlineRule.isDefault}
	if f.deadlineRule.latestMS > 0 {
		limit.MaxTimeoutMS = max(state.TimeOf(f.deadlineRule.latestMS).Sub(now).Milliseconds(), 1)
	}
	return limit
}

// ReportDeadline tells the origin of a run that this organisation gives it more time than it came with.
func ReportDeadline(tx storage.Tx, st *state.State, eventID string) error {
	body, err := payload.Encode(&payload.RunExtended{TimeoutMS: st.DeadlineMS - tx.Now().UnixMilli()})
	if err != nil {
		return fmt.Errorf("run: failed to encode run.extended event: %w", err)
	}

	return st.Append(tx, &event.Draft{ID: id.Derive(id.Event, eventID, 1), Type: event.RunExtended, Payload: body})
}

// adoptDeadline applies an executor's run.extended event, once, before the run starts, and only as far as
// the run allows it.
// The timeout counts from now, because the executor's clock may differ. The leader finds the new
// deadline when it checks the run at the old one. f is saved.
func adoptDeadline(tx storage.Tx, st *state.State, f *run.Forwarding, body []byte) error {
	var reported payload.RunExtended
	if json.Unmarshal(body, &reported) != nil || f.AdoptedMS > 0 || st.StartedMS != 0 {
		return nil //nolint:nilerr // the run keeps its deadline
	}

	rule, err := readDeadlineRule(tx, st, f)
	if err != nil {
		return err
	}

	nowMS := tx.Now().UnixMilli()
	timeoutMS := min(reported.TimeoutMS, rule.latestMS-nowMS)
	if timeoutMS <= 0 || nowMS+timeoutMS <= st.DeadlineMS {
		return nil
	}

	st.DeadlineMS = nowMS + timeoutMS
	f.AdoptedMS = timeoutMS
	return st.SaveForwarding(tx, f)
}

// fallbackTimeoutMS returns the timeout of a partner's run that no supplier has taken, and that this
// organisation executes itself. ownMS is the timeout that the run would have as a local one.
func fallbackTimeoutMS(r storage.Reader, st *state.State, ownMS int64) (int64, error) {
	in, err := state.ReadInbound(r, st.Keys)
	if err != nil {
		return 0, err
	}

	allowedMS := st.DeadlineMS - st.CreatedMS
	if ownMS > run.DefaultTimeoutMS {
		allowedMS = max(allowedMS, in.Onward.MaxTimeoutMS)
	}
	return min(ownMS, allowedMS), nil
}

// latestEnd returns when a run that is about to be offered to t ends at the latest.
func latestEnd(st *state.State, t *run.Target) time.Time {
	endMS := st.HardDeadline()
	if t.AdoptTimeout {
		endMS += agent.MaxTimeoutMS
	}
	return state.TimeOf(endMS)
}
