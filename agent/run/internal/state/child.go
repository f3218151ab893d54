package state

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// family is the part of a state that only runs have that were created by a call of an agent, or that have created such runs.
type family struct {
	// ParentID and CallID name the call that created the run; they are empty for a run that somebody created.
	ParentID, CallID string
	Generation       int64 // how many runs are above it
	HasChildren      bool
	// Below is what all runs below this one have spent.
	Below run.Spend
}

// LinkParent makes a new run the child of a call.
func (st *State) LinkParent(tx storage.Tx, parent *State, callID string) error {
	st.ParentID, st.CallID, st.Generation = parent.RunID, callID, parent.Generation+1
	tx.Set(ParentPrefix(st.TenantID, st.ParentID)+st.ListEntry(), nil)
	return st.inheritFirstOrigin(tx, parent)
}

// endCall gives the call that created st its outcome: how st has ended. st's final event has been appended.
func (st *State) endCall(tx storage.Tx) error {
	if st.ParentID == "" {
		return nil
	}
	parent, call, err := st.ParentCall(tx)
	if err != nil || call == nil {
		return err
	}
	last, err := st.LastEvent(tx)
	if err != nil {
		return err
	}
	if st.Status != run.Completed {
		if call.cause, err = st.causeForParent(tx, last.Payload); err != nil {
			return err
		}
	}
	if err := parent.ResolveCall(tx, call, st.resolution(event.Type(last.Type), last.Payload), call.EndID); err != nil {
		return err
	}
	parent.Save(tx)
	siblings, err := parent.openChildren(tx)
	if err != nil {
		return err
	}
	return offerSlot(tx, siblings) // one may have st's slot
}

// ParentCall returns the call that created st, with its run, or nil if the call has ended.
func (st *State) ParentCall(r storage.Reader) (*State, *CallRecord, error) {
	parent, err := ReadState(r, Keys{st.TenantID, st.ParentID})
	if Unreadable(err) || err == nil && parent.Status.Final() {
		return nil, nil, nil
	}
	if err != nil {
		return nil, nil, err
	}
	call, err := parent.ReadCall(r, st.CallID)
	if Unreadable(err) || err == nil && (!call.IsOpen() || call.ChildRunID != st.RunID) {
		return nil, nil, nil
	}
	return parent, call, err
}

// resolution returns the outcome of the call that created st, from st's final event.
func (st *State) resolution(t event.Type, body []byte) run.Resolution {
	r := run.Resolution{By: st.RunID}
	o, err := run.DecodeOutcome(body)
	switch {
	case err == nil && t == event.RunCompleted && o.Output != nil:
		if r.Output = o.Output.Value; r.Output == nil {
			r.Output, err = payload.Encode(childOutput{Text: payload.Text(o.Output.Text), Truncated: o.Output.Truncated, Files: o.Output.Artifacts})
		}
	case err == nil && t == event.RunFailed && o.Error != nil:
		r.Error = &run.CallError{Code: o.Error.Code, Message: "The agent failed: " + o.Error.Message}
		if o.Error.Details["outcome"] == "unknown" || st.ResumeOf != "" && st.StartedMS == 0 { // its source may have had effects
			r.Error.Code = run.OutcomeUnknown
		}
	case t == event.RunCanceled:
		r.Error = &run.CallError{Code: string(fault.Conflict), Message: "The agent's run was canceled."}
	}
	if r.Output == nil && r.Error == nil || err != nil {
		r.Output, r.Error = nil, &run.CallError{Code: string(fault.Internal), Message: "Failed to read the child run's " +
			"result from its journal."}
	}
	return r
}

// childOutput is the output of a call of an agent.
type childOutput struct {
	Text      payload.Text    `json:"text"`
	Truncated bool            `json:"truncated,omitempty"`
	Files     json.RawMessage `json:"files,omitempty"`
}

// abandon lets the leader's task look at the run of a call that has ended without it, and cancel it: a command that ended all runs below would
// be unbounded.
func (c *CallRecord) abandon(tx storage.Tx, tenantID string) {
	if c.IsOpen() && c.ChildRunID != "" {
		ScheduleCheckNow(tx, Keys{tenantID, c.ChildRunID})
	}
}

// openChildren returns the runs that the run waits for.
func (st *State) openChildren(r storage.Reader) (children []Keys, err error) {
	calls, err := st.OpenCalls(r)
	for _, c := range calls {
		if c.ChildRunID != "" {
			children = append(children, Keys{st.TenantID, c.ChildRunID})
		}
	}
	return children, err
}

// TotalSpend returns what the run and all runs below it have spent.
func (st *State) TotalSpend() run.Spend {
	sum := st.Spend().Plus(st.Below)
	if st.Charged {
		sum.CostNUSD = st.ChargeNUSD
	}
	return sum
}

// withTotalUsage returns the payload of a final event with the member total_usage, from which the
// origin of a run learns what its children here have spent.
func (st *State) withTotalUsage(body []byte) ([]byte, error) {
	sum := st.TotalSpend().Usage()
	total, err := payload.Encode(&payload.Usage{
		InputTokens: sum.InputTokens, OutputTokens: sum.OutputTokens, TotalTokens: sum.TotalTokens, CostUSD: payload.USD(sum.CostUSD),
	})
	return slices.Concat(body[:len(body)-1], []byte(`,"total_usage":`), total, []byte("}")), err
}

// AddSpendToAncestors adds what st has spent since before to the sums of the runs above it.
func (st *State) AddSpendToAncestors(tx storage.Tx, before run.Spend) error {
	more := st.TotalSpend().Minus(before)
	more.CostNUSD = st.TotalSpend().CostNUSD - before.CostNUSD // the charge of a priced run may fall
	if more == (run.Spend{}) {
		return nil
	}
	for parentID := st.ParentID; parentID != ""; {
		parent, err := ReadState(tx, Keys{st.TenantID, parentID})
		if Unreadable(err) {
			return nil // the run must not fail because of one that nobody can read
		}
		if err != nil {
			return err
		}
		parent.Below = parent.Below.Plus(more)
		parent.Save(tx)
		parentID = parent.ParentID
	}
	return nil
}

// ChildIDs returns the ids of up to limit runs that calls of the run created, oldest first.
func (k Keys) ChildIDs(r storage.Reader, limit int) (ids []string, err error) {
	if limit <= 0 {
		return nil, nil
	}
	prefix := ParentPrefix(k.TenantID, k.RunID)
	err = r.Scan(storage.Prefix(prefix), func(key string, _ []byte) bool {
		_, runID, _ := strings.Cut(key[len(prefix):], "/")
		ids = append(ids, strings.Clone(runID))
		return len(ids) < limit
	})
	return ids, err
}

// UnfinishedTree returns the run and the runs below it, as far as they are unfinished.
func (k Keys) UnfinishedTree(r storage.Reader) (found []*State, err error) {
	for next := []Keys{k}; len(next) > 0 && len(found) < MaxScanned; next = next[1:] {
		st, err := ReadState(r, next[0])
		if Unreadable(err) || err == nil && st.Status.Final() {
			continue
		}
		if err != nil {
			return nil, err
		}
		children, err := st.openChildren(r)
		if err != nil && !Unreadable(err) {
			return nil, err
		}
		found, next = append(found, st), append(next, children...)
	}
	return found, nil
}
