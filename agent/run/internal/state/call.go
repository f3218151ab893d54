package state

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// CallRecord is a Call as stored. It is at runs/{run}/calls/{call} while it is open or has to be
// continued, and then at runs/{run}/ended-calls/{call} until its run ends, so that an outcome can
// be repeated. Commands scan only the former, so their cost doesn't grow with the run.
type CallRecord struct {
	run.Call
	// StepID and SpanID are those of the event that ends the call; empty for a call that has not begun.
	StepID string `json:"step_id,omitempty"`
	SpanID string `json:"span_id,omitempty"`
	// Digest identifies the input and the definition of the tool that an approval is asked for.
	Digest string `json:"digest,omitempty"`
	// Approved is the approval that the call had before it was made, if somebody else than a worker of the cluster makes it.
	Approved *run.Resolution `json:"approved,omitempty"`
	// EffectID is what a tool recognises a repetition by, if it isn't the call's own id.
	EffectID string `json:"effect_id,omitempty"`
	run.Served
	// WorkerID is the tool worker that has the call, StopsMS is when its result is no longer waited for, in Unix milliseconds.
	WorkerID string `json:"worker_id,omitempty"`
	StopsMS  int64  `json:"stops_ms,omitempty"`
	// StartID is the Fetch.StartID of the program that has the call.
	StartID string `json:"start_id,omitempty"`
	// ReservedFor is the only tool worker that may fetch the call, if one holds its run's session.
	ReservedFor string `json:"reserved_for,omitempty"`
	// Attachments go into the event that ends a call which needs a result.
	Attachments payload.Attachments `json:"attachments,omitzero"`
	// EndID is the id of the event that ends a call which needs a run.
	EndID string `json:"end_id,omitempty"`
	// Elsewhere is the organisation that gives the call its outcome, if another one does. Journaled is set once its events say how such a call
	// ended.
	Elsewhere string `json:"elsewhere,omitempty"`
	Journaled bool   `json:"journaled,omitempty"`
	// ParentCallID is set for a call that the executor has lifted from a run below this one.
	ParentCallID string `json:"parent_call_id,omitempty"`
	// Question is what the tool wants back with the answer, if the call goes on with that.
	Question json.RawMessage `json:"question,omitempty"`
	// OutputHash stands for Resolved.Output in an ended call. The journal has the output itself.
	OutputHash string `json:"output_hash,omitempty"`
	// Task is set while an outside agent may have an open task for the call.
	Task *Task `json:"task,omitempty"`

	polled *PollResult     // the poll that ends the call
	cause  payload.Details // from the child run that ends the call
}

// Answered reports whether the call goes on because of its outcome, which is the answer to a question of its tool.
func (c *CallRecord) Answered() bool {
	return c.Question != nil && c.Resolved != nil && c.Resolved.Output != nil
}

// Expects returns what r is an answer to: what the call needs, or the approval that it has had.
func (c *CallRecord) Expects(r *run.Resolve) (run.Needs, *run.Resolution) {
	if r.Decision != "" && c.Approved != nil {
		return run.NeedsApproval, c.Approved
	}
	return c.Needs, c.Resolved
}

// IsOpen reports whether the call still waits.
func (c *CallRecord) IsOpen() bool { return c.Resolved == nil }

// DueMS returns when the call ends by itself, in Unix milliseconds. It is positive for any time,
// because 0 means that a run isn't in the deadline index.
func (c *CallRecord) DueMS() int64 {
	switch {
	case c.Task != nil: // see SchedulePoll
	case c.Until != nil:
		return max(c.Until.UnixMilli(), 1)
	case c.Needs == run.NeedsTimer: // until the zero time
		return 1
	}
	return Never
}

// ListKey returns the call's key in the list of calls that wait.
func (c *CallRecord) ListKey(tenantID string) string {
	return CallListPrefix(tenantID) + SortableMS(c.RequestedAt.UnixMilli()) + "/" + c.RunID + "/" + c.ID
}

// CallListPrefix returns the prefix of the index of a tenant's waiting calls.
func CallListPrefix(tenantID string) string { return tenancy.TenantKey(tenantID, "run-call", "") }

// CallKey returns the key of a call that is open or has to be continued.
func (k Keys) CallKey(callID string) string { return k.join("/runs/", "/calls/"+callID) }

// EndedCallKey returns the key of an archived call.
func (k Keys) EndedCallKey(callID string) string { return k.join("/runs/", "/ended-calls/"+callID) }

// ErrNoCall returns the error for a call that doesn't exist or doesn't wait.
func ErrNoCall() error {
	return fault.New(fault.NotFound, "There is no such call pending; see GET /v1/calls for the pending tool calls.")
}

// ReadCall reads one call of a run, or returns fault.NotFound.
func (k Keys) ReadCall(r storage.Reader, callID string) (*CallRecord, error) {
	for _, key := range [...]string{k.CallKey(callID), k.EndedCallKey(callID)} {
		if c, err := FindRecord[CallRecord](r, key); err != nil || c != nil {
			return c, err
		}
	}
	return nil, ErrNoCall()
}

// ReadCalls returns the run's calls that are not archived, in no particular order.
func (st *State) ReadCalls(r storage.Reader) (calls []*CallRecord, err error) {
	if !st.HasCalls {
		return nil, nil
	}
	var damaged error
	err = r.Scan(storage.Prefix(st.CallKey("")), func(_ string, raw []byte) bool {
		c := new(CallRecord)
		if err := json.Unmarshal(raw, c); err != nil {
			damaged = ErrDamaged("call", st.Keys, err)
			return false
		}
		calls = append(calls, c)
		return true
	})
	return calls, cmp.Or(err, damaged)
}

// OpenCalls returns the run's calls that have no outcome yet.
func (st *State) OpenCalls(r storage.Reader) ([]*CallRecord, error) {
	calls, err := st.ReadCalls(r)
	return slices.DeleteFunc(calls, func(c *CallRecord) bool { return !c.IsOpen() }), err
}

// WaitingCalls describes the run's calls that have no outcome yet.
func (st *State) WaitingCalls(r storage.Reader) (waiting []run.WaitingCall, err error) {
	calls, err := st.OpenCalls(r)
	for _, c := range calls {
		waiting = append(waiting, c.Waiting())
	}
	return waiting, err
}

// Waiting returns the call as run.waiting lists it.
func (c *CallRecord) Waiting() run.WaitingCall {
	w := run.WaitingCall{ID: c.ID, ToolID: c.ToolID, Needs: c.Needs, Until: c.Until, ChildRunID: c.ChildRunID, Peer: c.Elsewhere}
	if w.Task = c.Task != nil; c.Question != nil {
		w.Input = c.Input
	}
	return w
}

// SaveCall stores a call that is open or has to be continued.
func (k Keys) SaveCall(tx storage.Tx, c *CallRecord) error {
	return k.writeCall(tx, k.CallKey(c.ID), c)
}

// ArchiveCall stores a call that is over, with a hash of its output. It keeps the input only if
// somebody may repeat the outcome, whose response shows it.
func (k Keys) ArchiveCall(tx storage.Tx, c *CallRecord) error {
	if err := c.abandonTask(tx, k.TenantID); err != nil {
		return err
	}
	ended, o := *c, *c.Resolved
	if o.Output != nil {
		ended.OutputHash, o.Output = run.Hash(string(o.Output)), nil
	}
	if c.Needs == run.NeedsRun || o.By == tenancy.NodePrincipal || c.Question != nil {
		ended.Input = json.RawMessage("{}")
	}
	ended.Resolved, ended.Question = &o, nil
	tx.Delete(k.CallKey(c.ID))
	return k.writeCall(tx, k.EndedCallKey(c.ID), &ended)
}

// ArchiveContinued archives the calls that were approved or answered. They are over once the model
// is called again. Release 7bed3b09 leaves any number of them, so what doesn't fit stays until then.
func (st *State) ArchiveContinued(tx storage.Tx) error {
	calls, err := st.ReadCalls(tx)
	room := MaxPayload
	for _, c := range calls {
		if err == nil && room > 0 && !c.IsOpen() && (c.Resolved.Decision == run.Approve || c.Answered()) {
			room -= len(c.Input) + len(c.Resolved.Input) + len(c.Resolved.Reason) + 1<<10
			err = st.ArchiveCall(tx, c)
		}
	}
	return err
}

func (k Keys) writeCall(tx storage.Tx, key string, c *CallRecord) error {
	raw, err := storage.Encode(c)
	if err != nil {
		return err
	}
	tx.Set(key, raw)
	c.assign(tx, k.TenantID, false)
	if c.IsOpen() && c.Elsewhere == "" {
		tx.Set(c.ListKey(k.TenantID), []byte(c.Needs)) // so that a list of other calls needn't read this one
	} else {
		tx.Delete(c.ListKey(k.TenantID))
	}
	return nil
}

// forgetCalls deletes the calls of a run that has ended.
func (st *State) forgetCalls(tx storage.Tx) error {
	calls, err := st.ReadCalls(tx)
	if err != nil || !st.HasCalls {
		return err
	}
	for _, c := range calls {
		if err := c.abandonTask(tx, st.TenantID); err != nil {
			return err
		}
		c.abandon(tx, st.TenantID)
		tx.Delete(st.CallKey(c.ID))
		tx.Delete(c.ListKey(st.TenantID))
		c.assign(tx, st.TenantID, true)
	}
	// A range keeps the command small, but costs the engine more than a few keys.
	var ended []string
	span := storage.Prefix(st.EndedCallKey(""))
	err = tx.Scan(span, func(key string, _ []byte) bool {
		ended = append(ended, strings.Clone(key))
		return len(ended) <= BatchSize
	})
	if len(ended) > BatchSize {
		tx.DeleteRange(span)
		return err
	}
	for _, key := range ended {
		tx.Delete(key)
	}
	return err
}

// CheckEditable returns fault.UnsupportedCapability if the run's next organisation would ignore an
// edited input.
func (k Keys) CheckEditable(r storage.Reader) (forwarded bool, err error) {
	st, err := ReadState(r, k)
	if err != nil || !st.Remote.ToPeer() {
		return false, err
	}
	f, err := ReadForwarding(r, k)
	if err != nil || f.Target().EditedApprovals {
		return true, err
	}
	return true, fault.New(fault.UnsupportedCapability,
		"The peer that executes this run doesn't support editing a tool call's input; approve the tool call unchanged, or deny it.",
	).With("missing", []string{"edited_approvals"})
}

// Suspend ends the lease of a run that only waits for outcomes from outside or, if pause isn't 0,
// for its model. It gives the worker the next run.
func (st *State) Suspend(tx storage.Tx, pause time.Duration) error {
	if pause > 0 {
		st.Park(AwaitingModel, tx.Now().Add(pause))
	} else if open, err := st.OpenCalls(tx); err != nil {
		return err
	} else if len(open) == 0 {
		return fault.Invalid("park", "Cannot suspend the run: it has no pending tool calls to wait for.")
	} else {
		st.Park(AwaitingCalls, tx.Now())
	}
	if err := st.ScheduleCheck(tx); err != nil {
		return err
	}
	if err := st.yieldSlot(tx, false); err != nil {
		return err
	}
	return st.freeWorker(tx)
}

// ExpireWait ends a call whose time has come, and wakes a run whose wait for its model or for a slot may
// be over.
func (st *State) ExpireWait(tx storage.Tx, eventID string) error {
	calls, err := st.OpenCalls(tx)
	if err != nil {
		return err
	}
	now, before := tx.Now().UnixMilli(), st.Phase()
	// There is one event id. Further calls are due at once.
	if i := slices.IndexFunc(calls, func(c *CallRecord) bool { return c.DueMS() <= now }); i >= 0 {
		if err := st.ResolveCall(tx, calls[i], calls[i].timedOut(), eventID); err != nil {
			return err
		}
	}
	if before == AwaitingSlot || before == AwaitingModel && st.ModelRetryMS() <= now {
		return st.Wake(tx)
	}
	return st.ScheduleCheck(tx)
}

// timedOut returns the outcome of a call whose time has come.
func (c *CallRecord) timedOut() run.Resolution {
	switch c.Needs {
	case run.NeedsTimer:
		return run.Resolution{Output: json.RawMessage("{}")}
	case run.NeedsApproval:
		return run.Resolution{Decision: run.Deny, Reason: "The approval request expired."}
	}
	return run.Resolution{Error: &run.CallError{Code: string(fault.Timeout), Message: "Timed out waiting for an answer."}}
}

// ResolveCall gives an open call its outcome and writes that to the journal, whoever it comes from; without a principal in o.By, it is the node's.
// A parked run is queued again if it has something to do: a call can start or go on, or nothing is missing any more.
func (st *State) ResolveCall(tx storage.Tx, c *CallRecord, o run.Resolution, eventID string) error {
	o.By, o.At = cmp.Or(o.By, tenancy.NodePrincipal), tx.Now().UTC()
	if o.By != c.ChildRunID {
		c.abandon(tx, st.TenantID)
	}
	c.Resolved = &o
	continues, save := o.Decision == run.Approve || c.Answered(), st.ArchiveCall
	if continues {
		save = st.SaveCall
	}
	if err := save(tx, c); err != nil {
		return err
	}
	d := event.Draft{ID: eventID, Type: event.ToolCallCompleted, StepID: c.StepID, SpanID: c.SpanID}
	var err error
	switch {
	case c.Needs == run.NeedsApproval:
		d.Type = event.ToolCallDecided
		d.Payload, err = payload.Encode(c.decided())
	case c.Answered():
		d.Type = event.ToolCallAnswered
		d.Payload, err = payload.Encode(&payload.ToolCallAnswered{CallID: c.ID, By: payload.Text(o.By), Output: o.Output})
	default:
		d.Payload, err = payload.Encode(c.completed())
	}
	if err != nil {
		return err
	}
	if err := st.Append(tx, &d); err != nil || st.Phase() != AwaitingCalls {
		return err
	}
	open, err := st.OpenCalls(tx)
	if err != nil {
		return err
	}
	if len(open) > 0 && !continues {
		return st.FollowPersonWait(tx)
	}
	return st.Wake(tx)
}

func (c *CallRecord) decided() *payload.ToolCallDecided {
	p := &payload.ToolCallDecided{CallID: c.ID, Decision: c.Resolved.Decision, By: payload.Text(c.Resolved.By), Input: c.Resolved.Input}
	if c.Resolved.Reason != "" {
		p.Reason = new(payload.Text(c.Resolved.Reason))
	}
	return p
}

func (c *CallRecord) completed() *payload.ToolCallCompleted {
	o := c.Resolved
	p := &payload.ToolCallCompleted{
		CallID: c.ID, ToolID: c.ToolID, Status: "ok", Output: o.Output, By: payload.Text(o.By), DurationMS: o.At.Sub(c.RequestedAt).Milliseconds(),
		Attachments: c.Attachments,
	}
	if o.Error != nil {
		p.Status, p.Error = o.Error.ForJournal(c.Needs, c.Repeatable)
		if c.cause != nil {
			delete(p.Error.Details, payload.DetailCause) // the child's code proves nothing
		}
		for key, value := range c.cause {
			p.Error = p.Error.With(key, value)
		}
		p.Error.Retryable = p.Error.Retryable && !p.Error.Acted()
		unfetched := c.Needs == run.NeedsResult && c.WorkerID == "" && o.By == tenancy.NodePrincipal
		if unfetched || c.Needs == run.NeedsRun && c.ChildRunID == "" { // or its child was never created
			p.Error = p.Error.With(payload.DetailUndelivered, true)
		}
	}
	c.polled.complete(p)

	atTool := c.Needs == run.NeedsResult || c.polled != nil
	p.Acted = atTool && !c.Repeatable && p.Reached()
	return p
}
