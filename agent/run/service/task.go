package service

import (
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/allowance"
	"github.com/nexixai/agentos/agent/run/internal/partnerturn"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy/quota"
)

const (
	firstPoll = 250 * time.Millisecond
	// A task is polled every promptPoll for its first promptPolls times, which last six minutes.
	promptPoll  = 2 * time.Second
	promptPolls = 180
	lastPoll    = time.Minute
	// PollFirst is the time of an entry that precedes all of its tenant's polls.
	PollFirst = 1
	// TaskGrace is how long the end of a run waits for its tasks to be canceled.
	TaskGrace = 15 * time.Second
)

// SchedulePoll schedules the next poll of a call's task, or the end of its wait if that comes first.
func SchedulePoll(tx storage.Tx, st *state.State, c *state.CallRecord) {
	var ms int64
	if c.Needs == run.NeedsRun { // otherwise the task waits for an answer
		pause := retry.Backoff(firstPoll, promptPoll, c.Task.Polls)
		if c.Task.Polls > promptPolls {
			pause = retry.Backoff(promptPoll, lastPoll, c.Task.Polls-promptPolls)
		}
		ms = tx.Now().Add(pause).UnixMilli()
	}
	if c.Until != nil && (ms == 0 || c.Until.UnixMilli() < ms) {
		ms = c.Until.UnixMilli()
	}
	if st.CancelMS != 0 {
		ms = PollFirst
	}
	c.PollAt(tx, st.TenantID, ms)
}

// endingSince returns since when a parked run is due to end, by a cancel or its deadline, or 0.
func endingSince(st *state.State, now time.Time) (ms int64) {
	switch {
	case st.Phase() != state.AwaitingCalls:
		return 0
	case st.CancelMS == 0 && now.UnixMilli() >= st.EndMS():
		return st.EndMS()
	}
	return st.CancelMS
}

// cancelTasks has the leader cancel the run's open tasks, and reports whether the run's end is to wait
// for that. It isn't if the run has children or calls for tool workers, which only its end stops.
func cancelTasks(tx storage.Tx, st *state.State) (waits bool, err error) {
	calls, err := st.OpenCalls(tx)
	for _, c := range calls {
		if err == nil && c.Task != nil && c.Task.Confirmed == nil {
			c.PollAt(tx, st.TenantID, PollFirst)
			waits, err = true, st.SaveCall(tx, c)
		}
	}
	atWork := func(c *state.CallRecord) bool { return c.Needs == run.NeedsResult || c.ChildRunID != "" }
	return waits && !slices.ContainsFunc(calls, atWork), err
}

// awaitTasks delays the end of a parked run until its tasks are canceled, and reports whether it does.
func awaitTasks(tx storage.Tx, st *state.State) (waits bool, err error) {
	since := endingSince(st, tx.Now())
	until := since + TaskGrace.Milliseconds()
	if since == 0 || tx.Now().UnixMilli() >= until {
		return false, nil
	}
	if waits, err = cancelTasks(tx, st); waits {
		st.SetCheckTime(tx, until)
	}
	return waits, err
}

// RecordTaskCancel records an attempt to cancel a task. If the run is about to end, its end journals that.
func RecordTaskCancel(tx storage.Tx, st *state.State, c *state.CallRecord, a *state.PollResult) error {
	if endingSince(st, tx.Now()) != 0 {
		c.Task.Confirmed = a.Confirmed
		st.SetCheckTime(tx, tx.Now().UnixMilli())
		return st.SaveCall(tx, c)
	}
	if a.Error = run.TaskCanceled(fault.Timeout, *a.Confirmed); st.CancelMS != 0 {
		a.Error = run.TaskCanceled(fault.Conflict, *a.Confirmed)
	}
	return st.ResolveTask(tx, c, a)
}

// TaskUpdates is what an append records about calls of outside agents, beside events and open calls.
type TaskUpdates struct {
	// Reserve is the price of the call that the events announce.
	Reserve *Charge `json:"reserve,omitempty"`
	// Settle says, by the ids of calls, whether their prices are due. A price is settled only once.
	Settle map[string]bool `json:"settle,omitempty"`
	// Contexts has what later turns of the run's conversation pass to the tools, by their ids.
	Contexts map[string]json.RawMessage `json:"contexts,omitempty"`
	// Recipient is the outside agent of the call that the events announce.
	Recipient *Recipient `json:"recipient,omitempty"`
}

// Recipient is the outside agent to which a call is about to send a message.
type Recipient = state.Recipient

// Charge is the price of a call. It is reserved in the run's limits and the tenant's budget until it
// is known whether the agent got the message.
type Charge struct {
	CallID        string `json:"tool_call_id"`
	ToolID        string `json:"tool_id"`
	ReservationID string `json:"reservation_id"`
	CostNUSD      int64  `json:"cost_nusd"`
}

// maxContexts limits the outside agents whose contexts a conversation keeps.
const maxContexts = 128

func updateTasks(tx storage.Tx, st *state.State, u *TaskUpdates) error {
	if len(u.Settle) > 0 {
		if err := st.SettleCharges(tx, u.Settle); err != nil {
			return err
		}
	}
	if u.Reserve != nil {
		if err := reserveCharge(tx, st, u.Reserve); err != nil {
			return err
		}
	}
	if err := st.AuditRecipient(tx, u.Recipient); err != nil {
		return err
	}
	if len(u.Contexts) == 0 {
		return nil
	}
	if st.ConversationID == "" {
		turn, err := partnerturn.Read(tx, st)
		if turn == nil {
			return err
		}
		turn.ToolContexts = withContexts(turn.ToolContexts, u.Contexts)
		return turn.Save(tx, st.Keys)
	}
	c, err := state.ReadConversation(tx, st.TenantID, st.ConversationID)
	if c == nil || c.LastRunID != st.RunID {
		return err
	}
	c.ToolContexts = withContexts(c.ToolContexts, u.Contexts)
	return c.Save(tx, st.TenantID, st.ConversationID)
}

// withContexts returns stored, which may be nil, with as many of the updates as there is room for.
func withContexts(stored, updates map[string]json.RawMessage) map[string]json.RawMessage {
	if stored == nil {
		stored = make(map[string]json.RawMessage)
	}
	for _, toolID := range slices.Sorted(maps.Keys(updates)) {
		if stored[toolID] != nil || len(stored) < maxContexts {
			stored[toolID] = updates[toolID]
		}
	}
	return stored
}

// toolContexts returns the contexts of the run's conversation, which may be a partner's. It is nil for
// a run without one.
func toolContexts(r storage.Reader, st *state.State) (map[string]json.RawMessage, error) {
	if st.ConversationID == "" {
		turn, err := partnerturn.Read(r, st)
		if turn == nil {
			return nil, err
		}
		return withContexts(nil, turn.ToolContexts), nil
	}
	c, err := state.ReadConversation(r, st.TenantID, st.ConversationID)
	if c == nil {
		return withContexts(nil, nil), err
	}
	return withContexts(nil, c.ToolContexts), nil
}

// reserveCharge returns fault.QuotaExceeded if the price doesn't fit, and fault.RateLimited if other
// reservations are in the way.
func reserveCharge(tx storage.Tx, st *state.State, charge *Charge) error {
	a, err := st.ReadAccount(tx)
	if err != nil {
		return err
	}
	counters, err := st.ReadCounters(tx, a)
	if err != nil {
		return err
	}
	need := allowance.Amount{allowance.Cost: charge.CostNUSD}
	for _, c := range counters {
		if c.Limit[allowance.Cost] != allowance.Unlimited && need[allowance.Cost] > c.Left(allowance.Cost) {
			return c.Exceeded(allowance.Cost, "the price of the next tool call")
		}
	}
	if err := allowance.CheckFree(counters, need); err != nil {
		return err
	}
	if err := st.WithCharge(tx, a, need, func() error { return st.Reserve(tx, a, counters, need) }); err != nil {
		return err
	}
	r, err := st.ReservePrice(tx, quota.Reservation{
		ID: charge.ReservationID, CostNUSD: charge.CostNUSD, Expires: state.TimeOf(st.LatestDeadline()).Add(ReservationGrace),
		Model: "a2a/" + charge.ToolID,
	})
	if err != nil {
		return err
	}
	held := state.Charges{}
	if _, err := jsonkv.Get(tx, st.ChargesKey(), &held); err != nil {
		return err
	}
	held[charge.CallID] = *r
	return jsonkv.Set(tx, st.ChargesKey(), held)
}
