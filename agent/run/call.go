package run

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Needs says what a call waits for, and so who can give it its outcome.
type Needs string

const (
	// NeedsApproval: somebody has to decide before the tool is called.
	NeedsApproval Needs = "approval"
	// NeedsAnswer: a person answers.
	NeedsAnswer Needs = "answer"
	// NeedsTimer: nobody resolves it, it ends at a certain time.
	NeedsTimer Needs = "timer"
	// NeedsResult: a tool worker makes the call.
	NeedsResult Needs = "result"
	// NeedsRun: a child run, or the task of an outside agent, does what the call asks for.
	NeedsRun Needs = "run"
)

// Call is a tool call whose outcome comes from outside the cluster's workers.
type Call struct {
	ID          string          `json:"tool_call_id"`
	ToolID      string          `json:"tool_id"`
	Needs       Needs           `json:"needs"`
	RunID       string          `json:"run_id"`
	AgentID     string          `json:"agent_id"`
	Input       json.RawMessage `json:"input"`
	RequestedAt time.Time       `json:"requested_at"`
	// Until is when the call ends by itself, or nil.
	Until *time.Time `json:"until,omitempty"`
	// Deadline is when any outcome comes too late: at Until, or when the run ends at the latest. Only lists have it.
	Deadline *time.Time `json:"deadline,omitempty"`
	// RequestedBy says for whom the call is made. Only lists have it.
	RequestedBy *Requester `json:"requested_by,omitempty"`
	// First is set, in the list of one run's calls, on an approval or a question if no call of that
	// kind has had its outcome in that run or below it.
	First bool `json:"first,omitempty"`
	// ChildRunID is the run that has to end first, if the call needs one.
	ChildRunID string `json:"child_run_id,omitempty"`
	// SeparateApprover says that the requester may not approve the call.
	SeparateApprover bool `json:"separate_approver,omitempty"`
	// Editable says that an approval may replace Input. Only lists have it.
	Editable bool `json:"editable,omitempty"`
	// Refused is why the executor of a forwarded run has refused the last outcome that was given here.
	Refused *CallError `json:"refused,omitempty"`
	// Resolved is nil while the call waits.
	Resolved *Resolution `json:"resolved,omitempty"`
}

// Resolution is the outcome that somebody gave a call. Exactly one of Decision, Output and Error is set.
type Resolution struct {
	By       string          `json:"by"`
	At       time.Time       `json:"at"`
	Decision string          `json:"decision,omitempty"` // approve or deny
	Reason   string          `json:"reason,omitempty"`   // of the decision
	Output   json.RawMessage `json:"output,omitempty"`
	Error    *CallError      `json:"error,omitempty"`
	Input    json.RawMessage `json:"input,omitempty"` // as the approver has edited it
}

// The decisions on a call that needs an approval.
const (
	Approve = "approve"
	Deny    = "deny"
)

// WaitingCall describes a call that a run waits for.
type WaitingCall struct {
	ID     string     `json:"tool_call_id"`
	ToolID string     `json:"tool_id"`
	Needs  Needs      `json:"needs"`
	Until  *time.Time `json:"until,omitempty"`
	// ChildRunID is the run that has to end first, if the call needs one.
	ChildRunID string `json:"child_run_id,omitempty"`
	// Peer is the organisation that gives the call its outcome, if another one does.
	Peer string `json:"peer,omitempty"`
	// Input is what the tool asks, if it has asked something by itself. Readers find it in the list of calls.
	Input json.RawMessage `json:"-"`
	// Task is set if an outside agent has a task for the call.
	Task bool `json:"-"`
}

// CallRecord is a Call as stored. It is at runs/{run}/calls/{call} while it is open or has to be
// continued, and then at runs/{run}/ended-calls/{call} until its run ends, so that an outcome can
// be repeated. Commands scan only the former, so their cost doesn't grow with the run.
type CallRecord struct {
	Call
	// StepID and SpanID are those of the event that ends the call; empty for a call that has not begun.
	StepID string `json:"step_id,omitempty"`
	SpanID string `json:"span_id,omitempty"`
	// Digest identifies the input and the definition of the tool that an approval is asked for.
	Digest string `json:"digest,omitempty"`
	// Approved is the approval that the call had before it was made, if somebody else than a worker of the cluster makes it.
	Approved *Resolution `json:"approved,omitempty"`
	// EffectID is what a tool recognises a repetition by, if it isn't the call's own id.
	EffectID string `json:"effect_id,omitempty"`
	Served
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

	polled *PollResult // the poll that ends the call
}

// Answered reports whether the call goes on because of its outcome, which is the answer to a question of its tool.
func (c *CallRecord) Answered() bool {
	return c.Question != nil && c.Resolved != nil && c.Resolved.Output != nil
}

// Expects returns what r is an answer to: what the call needs, or the approval that it has had.
func (c *CallRecord) Expects(r *Resolve) (Needs, *Resolution) {
	if r.Decision != "" && c.Approved != nil {
		return NeedsApproval, c.Approved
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
	case c.Needs == NeedsTimer: // until the zero time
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
	return fault.New(fault.NotFound, "There is no such call that waits; see GET /v1/calls for those there are.")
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
func (st *State) WaitingCalls(r storage.Reader) (waiting []WaitingCall, err error) {
	calls, err := st.OpenCalls(r)
	for _, c := range calls {
		waiting = append(waiting, c.Waiting())
	}
	return waiting, err
}

// HasUncertainCall reports whether a tool worker or an outside agent has a call of the run that must not be made again.
func (st *State) HasUncertainCall(r storage.Reader) (bool, error) {
	calls, err := st.OpenCalls(r)
	return slices.ContainsFunc(calls, func(c *CallRecord) bool {
		return c.WorkerID != "" && !c.Repeatable || c.Task != nil && !c.Task.canceled()
	}), err
}

// Waiting returns the call as run.waiting lists it.
func (c *CallRecord) Waiting() WaitingCall {
	w := WaitingCall{ID: c.ID, ToolID: c.ToolID, Needs: c.Needs, Until: c.Until, ChildRunID: c.ChildRunID, Peer: c.Elsewhere}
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
		ended.OutputHash, o.Output = Hash(string(o.Output)), nil
	}
	if c.Needs == NeedsRun || o.By == tenancy.NodePrincipal || c.Question != nil {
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
		if err == nil && room > 0 && !c.IsOpen() && (c.Resolved.Decision == Approve || c.Answered()) {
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
		tx.Set(c.ListKey(k.TenantID), nil)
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
