package state

import (
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/allowance"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/storage/leader"
	"github.com/nexixai/agentos/tenancy/quota"
)

// A call of an outside agent waits for that agent's task. The leader polls the task (package reconcile)
// and gives the call its outcome, or turns it into a question. Before a parked run ends by a cancel or
// its deadline, the leader cancels its tasks, so that the journal can say whether the agents confirmed
// that. A task whose call ends in any other way is canceled afterwards, and so is one whose
// cancellation has not reached its agent.

// taskPollKeys has an entry {run}/{call} for the next poll of a task, and {run}/{call}/cancel, with an
// AbandonedTask as its value, for a task whose call has ended.
const taskPollKeys = "task-poll/"

// TaskPolls is the time index of the polls of outside agents' tasks.
var TaskPolls = leader.Index{Prefix: taskPollKeys}

// Task is the part of a call that waits for an outside agent.
type Task struct {
	// State is defined by the tool, and has the task's id.
	State json.RawMessage `json:"state"`
	// PollMS is the call's entry in TaskPolls, or 0. Polls counts those since the last message.
	PollMS int64 `json:"poll_ms,omitempty"`
	Polls  int   `json:"polls,omitempty"`
	// Confirmed is set once the agent was asked to cancel the task, and says whether it did.
	Confirmed *bool `json:"confirmed,omitempty"`
	// Unreachable says that the agent has not answered the latest poll.
	Unreachable bool `json:"unreachable,omitempty"`
}

// AbandonedTask is what is kept of a call that has ended before its task, to cancel the task.
type AbandonedTask struct {
	ToolID string          `json:"tool_id"`
	State  json.RawMessage `json:"state"`
	// Attempts counts the cancellations that have failed.
	Attempts int `json:"attempts,omitempty"`
}

// CancelAt has the leader cancel the task at the given time.
func (t AbandonedTask) CancelAt(tx storage.Tx, at time.Time, tenantID, runID, callID string) error {
	raw, err := storage.Encode(t)
	tx.Set(TaskPolls.Key(at.UnixMilli(), tenantID, runID, callID, "cancel"), raw)
	return err
}

// PollAt moves the call's entry in TaskPolls to ms; 0 removes it. The call has to be saved.
func (c *CallRecord) PollAt(tx storage.Tx, tenantID string, ms int64) {
	if c == nil || c.Task == nil {
		return
	}
	if c.Task.PollMS != 0 {
		tx.Delete(TaskPolls.Key(c.Task.PollMS, tenantID, c.RunID, c.ID))
	}
	if c.Task.PollMS = ms; ms != 0 {
		tx.Set(TaskPolls.Key(ms, tenantID, c.RunID, c.ID), nil)
	}
}

// abandonTask has the leader cancel the task of a call that is over, unless that was tried already.
func (c *CallRecord) abandonTask(tx storage.Tx, tenantID string) error {
	if c.Task == nil || c.Task.Confirmed != nil {
		return nil
	}
	c.PollAt(tx, tenantID, 0)
	abandoned := AbandonedTask{ToolID: c.ToolID, State: c.Task.State}
	c.Task = nil
	return abandoned.CancelAt(tx, tx.Now(), tenantID, c.RunID, c.ID)
}

// canceled reports whether the agent has confirmed a cancel.
func (t *Task) canceled() bool { return t.Confirmed != nil && *t.Confirmed }

// endedFirst returns the error of a call that has no outcome when its run ends.
func (c *CallRecord) endedFirst() *payload.Error {
	if c.Task != nil {
		return run.TaskCanceled(fault.Conflict, c.Task.canceled())
	}
	if c.Needs == run.NeedsResult && c.WorkerID == "" && c.Elsewhere == "" && !c.Repeatable { // no worker has fetched it
		return run.EndedFirst(c.Needs, true).With(payload.DetailUndelivered, true)
	}
	return run.EndedFirst(c.Needs, c.Repeatable)
}

// PollResult is the result of handling an entry of TaskPolls. At most one of Output, Error, Question
// and Confirmed is set.
type PollResult struct {
	Key       string          `json:"key"`
	EventID   string          `json:"event_id"`
	Output    json.RawMessage `json:"output,omitempty"`
	Truncated bool            `json:"truncated,omitempty"`
	Error     *payload.Error  `json:"error,omitempty"`
	Question  json.RawMessage `json:"question,omitempty"`
	State     json.RawMessage `json:"state,omitempty"`
	Confirmed *bool           `json:"confirmed,omitempty"`
	// Unreachable says that the agent has not answered a poll.
	Unreachable bool `json:"unreachable,omitempty"`
	// CancelAgain says that a cancellation has failed, and the task may still be open.
	CancelAgain bool `json:"cancel_again,omitempty"`
}

// ResolveTask ends a call with the outcome of its task.
func (st *State) ResolveTask(tx storage.Tx, c *CallRecord, a *PollResult) error {
	o := run.Resolution{Output: a.Output}
	if a.Error != nil {
		o.Error = &run.CallError{Code: string(a.Error.Code), Message: string(a.Error.Message)}
	}
	c.Task, c.polled = nil, a
	return st.ResolveCall(tx, c, o, a.EventID)
}

// complete adds to the payload of a call's end what a Resolution can't express. a may be nil.
func (a *PollResult) complete(p *payload.ToolCallCompleted) {
	if a != nil {
		p.Error, p.Truncated = a.Error, a.Truncated
	}
}

// ChargesKey has a run's reserved prices, by the ids of their calls.
func (k Keys) ChargesKey() string { return k.join("/runs/", "/charges") }

// Charges are a run's reserved prices, by the ids of their calls.
type Charges = map[string]quota.Reservation

// WithCharge calls do, which reserves or settles in the run's counters, as if the account held only n.
func (st *State) WithCharge(tx storage.Tx, a *Account, n allowance.Amount, do func() error) error {
	if len(a.Shares) == 0 {
		return nil
	}
	former := a.Held
	a.Held = n
	if err := do(); err != nil {
		return err
	}
	a.Held = former
	return st.SaveAccount(tx, a)
}

// SettleCharges settles the prices of the calls in due. If due is nil, the run ends, and all count.
func (st *State) SettleCharges(tx storage.Tx, due map[string]bool) error {
	if st.Summary.ToolCalls == 0 || st.Remote.ToPeer() {
		return nil
	}
	var held Charges
	if found, err := jsonkv.Get(tx, st.ChargesKey(), &held); !found || err != nil {
		return err
	}
	a, err := st.ReadAccount(tx)
	if err != nil {
		return err
	}
	before := st.TotalSpend()
	for _, callID := range slices.Sorted(maps.Keys(held)) {
		counts, named := due[callID]
		if !named && due != nil {
			continue
		}
		r, used := held[callID], allowance.Amount{}
		settlement := quota.Settlement{ReservationID: r.ID}
		if counts || !named {
			used[allowance.Cost], settlement.Usage = r.CostNUSD, &quota.Usage{
				PrincipalID: r.PrincipalID, AgentID: r.AgentID, RunID: st.RunID, Model: r.Model, Operation: quota.BoughtRun,
				Requests: 1, CostNUSD: r.CostNUSD,
			}
			st.HasChildren = true // the price counts like the cost of a run below this one
			st.Below.CostNUSD += r.CostNUSD
		}
		if err := quota.Settle(tx, st.TenantID, settlement); err != nil {
			return err
		}
		if err := st.WithCharge(tx, a, allowance.Amount{allowance.Cost: r.CostNUSD}, func() error { return st.Settle(tx, a, used) }); err != nil {
			return err
		}
		delete(held, callID)
	}
	if len(held) == 0 {
		tx.Delete(st.ChargesKey())
	} else if err := jsonkv.Set(tx, st.ChargesKey(), held); err != nil {
		return err
	}
	return st.AddSpendToAncestors(tx, before)
}
