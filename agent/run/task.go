package run

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
)

// A call of an outside agent waits for that agent's task. The leader polls the task (task_poller.go)
// and gives the call its outcome, or turns it into a question. Before a parked run ends by a cancel or
// its deadline, the leader cancels its tasks, so that the journal can say whether the agents confirmed
// that. A task whose call ends in any other way is canceled afterwards.

// TaskPolls has an entry {run}/{call} for the next poll of a task, and {run}/{call}/cancel, with an
// abandonedTask as its value, for a task whose call has ended.
const taskPollKeys = "task-poll/"

// TaskPolls is the time index of the polls of outside agents' tasks.
var TaskPolls = leader.Index{Prefix: taskPollKeys}

const (
	firstPoll = 250 * time.Millisecond
	lastPoll  = time.Minute
	// PollFirst is the time of an entry that precedes all of its tenant's polls.
	PollFirst = 1
	// TaskGrace is how long the end of a run waits for its tasks to be canceled.
	TaskGrace = 15 * time.Second
)

// Task is the part of a call that waits for an outside agent.
type Task struct {
	// State is defined by the tool, and has the task's id.
	State json.RawMessage `json:"state"`
	// PollMS is the call's entry in TaskPolls, or 0. Polls counts those since the last message.
	PollMS int64 `json:"poll_ms,omitempty"`
	Polls  int   `json:"polls,omitempty"`
	// Confirmed is set once the agent was asked to cancel the task, and says whether it did.
	Confirmed *bool `json:"confirmed,omitempty"`
}

// AbandonedTask is what is kept of a call that has ended before its task, to cancel the task.
type AbandonedTask struct {
	ToolID string          `json:"tool_id"`
	State  json.RawMessage `json:"state"`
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

// SchedulePoll schedules the next poll of a call's task, or the end of its wait if that comes first.
func SchedulePoll(tx storage.Tx, st *State, c *CallRecord) {
	var ms int64
	if c.Needs == NeedsRun { // otherwise the task waits for an answer
		ms = tx.Now().Add(min(firstPoll<<min(c.Task.Polls, 10), lastPoll)).UnixMilli()
	}
	if c.Until != nil && (ms == 0 || c.Until.UnixMilli() < ms) {
		ms = c.Until.UnixMilli()
	}
	if st.CancelMS != 0 {
		ms = PollFirst
	}
	c.PollAt(tx, st.TenantID, ms)
}

// abandonTask has the leader cancel the task of a call that is over, unless that was tried already.
func (c *CallRecord) abandonTask(tx storage.Tx, tenantID string) error {
	if c.Task == nil || c.Task.Confirmed != nil {
		return nil
	}
	c.PollAt(tx, tenantID, 0)
	raw, err := storage.Encode(AbandonedTask{ToolID: c.ToolID, State: c.Task.State})
	tx.Set(TaskPolls.Key(tx.Now().UnixMilli(), tenantID, c.RunID, c.ID, "cancel"), raw)
	c.Task = nil
	return err
}

// endingSince returns since when a parked run is due to end, by a cancel or its deadline, or 0.
func endingSince(st *State, now time.Time) (ms int64) {
	switch {
	case st.Phase() != AwaitingCalls:
		return 0
	case st.CancelMS == 0 && now.UnixMilli() >= st.EndMS():
		return st.EndMS()
	}
	return st.CancelMS
}

// cancelTasks has the leader cancel the run's open tasks, and reports whether the run's end is to wait
// for that. It isn't if the run has children or calls for tool workers, which only its end stops.
func cancelTasks(tx storage.Tx, st *State) (waits bool, err error) {
	calls, err := st.OpenCalls(tx)
	for _, c := range calls {
		if err == nil && c.Task != nil && c.Task.Confirmed == nil {
			c.PollAt(tx, st.TenantID, PollFirst)
			waits, err = true, st.SaveCall(tx, c)
		}
	}
	atWork := func(c *CallRecord) bool { return c.Needs == NeedsResult || c.ChildRunID != "" }
	return waits && !slices.ContainsFunc(calls, atWork), err
}

// awaitTasks delays the end of a parked run until its tasks are canceled, and reports whether it does.
func awaitTasks(tx storage.Tx, st *State) (waits bool, err error) {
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

// CancelConfirmed is the detail of a TaskCanceled error that says whether the agent has canceled the task.
const CancelConfirmed = "cancel_confirmed"

// TaskCanceled returns the error of a call whose task was given up, because the run ends or, with
// fault.Timeout, because the call's time is over.
func TaskCanceled(code fault.Code, confirmed bool) *payload.Error {
	why := "The run ended before the agent's task did."
	if code == fault.Timeout {
		why = "The agent's task did not end in time."
	}
	f := fault.New(code, "%s The agent has canceled it.", why)
	if !confirmed {
		f = fault.New(code, "%s The agent has not confirmed a cancel.%s", why, checkFirst).Unknown()
	}
	return new(payload.ErrorOf(f.With(CancelConfirmed, confirmed)))
}

// canceled reports whether the agent has confirmed a cancel.
func (t *Task) canceled() bool { return t.Confirmed != nil && *t.Confirmed }

// endedFirst returns the error of a call that has no outcome when its run ends.
func (c *CallRecord) endedFirst() *payload.Error {
	if c.Task != nil {
		return TaskCanceled(fault.Conflict, c.Task.canceled())
	}
	return EndedFirst(c.Needs, c.Repeatable)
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
}

// polledCall returns the open call that an entry of TaskPolls is for, and its run. The call is nil if
// the entry is outdated or belongs to an abandoned task.
func polledCall(r storage.Reader, e leader.Entry) (st *State, c *CallRecord, err error) {
	runID, callID, _ := strings.Cut(e.ID, "/")
	k := KeysOf(e.TenantID, runID)
	if c, err = FindRecord[CallRecord](r, k.CallKey(callID)); c != nil && c.IsOpen() && c.Task != nil && c.Task.PollMS == e.MS {
		if st, err = ReadState(r, k); err == nil {
			return st, c, nil
		}
	}
	if Unreadable(err) {
		err = nil
	}
	return nil, nil, err
}

func evalPolled(tx storage.Tx, a PollResult) (none struct{}, err error) {
	e, _ := TaskPolls.Parse(a.Key)
	tx.Delete(a.Key)
	st, c, err := polledCall(tx, e)
	if c == nil {
		return none, err
	}
	c.Task.PollMS = 0
	switch {
	case a.Confirmed != nil:
		err = RecordTaskCancel(tx, st, c, &a)
	case a.Output != nil || a.Error != nil:
		err = st.ResolveTask(tx, c, &a)
	case a.Question != nil && st.Phase() == AwaitingCalls: // a worker wouldn't learn of it, so it waits
		err = askForTask(tx, st, c, &a)
	default:
		c.Task.Polls++
		SchedulePoll(tx, st, c)
		err = st.SaveCall(tx, c)
	}
	st.Save(tx)
	return none, err
}

// ResolveTask ends a call with the outcome of its task.
func (st *State) ResolveTask(tx storage.Tx, c *CallRecord, a *PollResult) error {
	o := Resolution{Output: a.Output}
	if a.Error != nil {
		o.Error = &CallError{Code: string(a.Error.Code), Message: string(a.Error.Message)}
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

// RecordTaskCancel records an attempt to cancel a task. If the run is about to end, its end journals that.
func RecordTaskCancel(tx storage.Tx, st *State, c *CallRecord, a *PollResult) error {
	if endingSince(st, tx.Now()) != 0 {
		c.Task.Confirmed = a.Confirmed
		st.SetCheckTime(tx, tx.Now().UnixMilli())
		return st.SaveCall(tx, c)
	}
	if a.Error = TaskCanceled(fault.Timeout, *a.Confirmed); st.CancelMS != 0 {
		a.Error = TaskCanceled(fault.Conflict, *a.Confirmed)
	}
	return st.ResolveTask(tx, c, a)
}

// askForTask makes a parked run's call wait for the answer to its task's question, and journals that.
func askForTask(tx storage.Tx, st *State, c *CallRecord, a *PollResult) (err error) {
	c.Needs, c.Input, c.Question = NeedsAnswer, a.Question, a.State
	if c.Elsewhere, err = st.AnsweredAt(tx); err != nil {
		return err
	}
	SchedulePoll(tx, st, c)
	if err := st.SaveCall(tx, c); err != nil {
		return err
	}
	open, err := st.OpenCalls(tx)
	if err != nil {
		return err
	}
	var w payload.RunWaiting
	for _, o := range open { // earlier events have the inputs of the others
		waits := payload.WaitingCall{
			CallID: o.ID, ToolID: o.ToolID, Needs: string(o.Needs), Until: o.Until, ChildRunID: o.ChildRunID,
			SeparateApprover: o.SeparateApprover,
		}
		if o.Task != nil && o.Needs == NeedsAnswer {
			waits.Input = o.Input
		}
		w.Calls = append(w.Calls, waits)
	}
	body, err := payload.Encode(&w)
	if err != nil {
		return fmt.Errorf("run: encode wait: %w", err)
	}
	return st.Append(tx, &event.Draft{ID: a.EventID, Type: event.RunWaiting, Payload: body})
}
