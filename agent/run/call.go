package run

import (
	"bytes"
	"encoding/json"
	"time"

	"github.com/nexixai/agentos/agent/caller"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/internal/approval"
	"github.com/nexixai/agentos/internal/fault"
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

// Requester says for whom a call is made: whoever created the topmost run above it in this cluster.
type Requester struct {
	// Organization is the peer that forwarded the run, or this organisation.
	Organization string `json:"organization"`
	// PrincipalID is the run's creator. For a peer's run it ends with "@" and the peer's trust domain.
	PrincipalID string `json:"principal_id"`
	// PrincipalName is the name that the creator's credential gave it. Peers send none.
	PrincipalName string `json:"principal_name,omitempty"`
	// UserID is the user_id of the run's context, which the creator chooses freely.
	UserID string `json:"user_id,omitempty"`
}

// Resolve is the outcome that somebody gives a call: exactly one of Decision, Output and Error.
type Resolve struct {
	Decision string          `json:"decision,omitempty"`
	Reason   string          `json:"reason,omitempty"`
	Output   json.RawMessage `json:"output,omitempty"`
	Error    *CallError      `json:"error,omitempty"`
	// Input replaces the input of a call that is approved.
	Input json.RawMessage `json:"input,omitempty"`
	Attached

	// NamesQuestion says that the caller has checked which question Output answers.
	NamesQuestion bool `json:"-"`
}

// RepeatedAnswer is the reason with which an answer is refused that may have been meant for an earlier question.
const RepeatedAnswer = "repeated_answer"

// RequiredScope returns what somebody must be allowed to do who resolves a call.
func (n Needs) RequiredScope() tenancy.Scope {
	switch n {
	case NeedsApproval:
		return tenancy.CallsApprove
	case NeedsResult:
		return tenancy.ToolsServe
	}
	return tenancy.RunsCreate
}

// Describe says what somebody made of the call, as in "The call was approved".
func (o *Resolution) Describe() string {
	switch {
	case o.Decision == Approve:
		return "approved"
	case o.Decision == Deny:
		return "denied"
	case o.Error != nil:
		return "resolved with an error"
	}
	return "answered"
}

// Matches reports whether r is the outcome that o records.
func (o *Resolution) Matches(r *Resolve) bool {
	sameError := o.Error == nil && r.Error == nil || o.Error != nil && r.Error != nil && *o.Error == *r.Error
	return o.Decision == r.Decision && o.Reason == r.Reason && bytes.Equal(o.Output, r.Output) && sameError &&
		approval.SameInput(o.Input, r.Input)
}

// Attached is what a tool worker sends beside the output or error of a call.
type Attached struct {
	// SessionLost is set if the call was made in a new session, because the run's former one is gone.
	SessionLost bool `json:"session_lost,omitempty"`
	// Images has the images that the output describes, in base64. Invalid ones are left out.
	Images []string `json:"images,omitempty"`
}

// Served says how a tool worker makes a call that needs a result.
type Served struct {
	// Queue is the name under which workers fetch the call.
	Queue string `json:"queue,omitempty"`
	// Name is what the worker's server calls the tool, if it isn't known by its id.
	Name string `json:"name,omitempty"`
	// TimeoutMS is how long the worker may take, from the fetch on.
	TimeoutMS int64 `json:"timeout_ms,omitempty"`
	// Repeatable says that another worker may make the call again if this one is lost.
	Repeatable bool `json:"repeatable,omitempty"`
	// Caller is set if the tool has send_caller.
	Caller *caller.Caller `json:"caller,omitempty"`
}

// CallError is the outcome of a call that somebody lets fail.
type CallError struct {
	Code    string `json:"code,omitempty"`
	Message string `json:"message"`
}

// OutcomeUnknown is the code of an error after which the call may have had its effect all the same.
const OutcomeUnknown = "outcome_unknown"

// checkFirst is what the model is told about a call that may have had its effect.
const checkFirst = " The call may have had its effect: check first whether it did, before you make it again."

// EndedFirst returns the error of a call that has no outcome when its run ends. repeatable is set if the tool recognises a repetition.
func EndedFirst(needs Needs, repeatable bool) *payload.Error {
	f := fault.New(fault.Conflict, "The run ended before the tool call completed.")
	if needs == NeedsResult && !repeatable {
		f = fault.New(fault.Unavailable, "The run ended before the outcome of the tool call was known."+checkFirst).Unknown()
	}
	shown := payload.ErrorOf(f)
	return &shown
}

// ForJournal returns the status of a call that failed with e, and the error that the journal has and the model reads. repeatable is set if the
// tool recognises a repetition.
func (e *CallError) ForJournal(needs Needs, repeatable bool) (status string, out *payload.Error) {
	status = "error"
	f := fault.New(fault.InvalidRequest, "%s", e.Message) // making the same call again would not help
	code := fault.Code(e.Code)
	switch {
	case e.Code == OutcomeUnknown:
		f.Code = fault.Unavailable
	case code == fault.Timeout:
		f.Code, status = code, "timeout"
	case code.Retryable() && needs == NeedsResult, code == fault.RateLimited && needs == NeedsRun: // the run wasn't created
		f.Code = code
	}
	if e.Code != "" {
		f = f.With("code", e.Code)
	}
	if needs == NeedsResult && fault.IsCallNotMade(e.Message) { // also invalid_request, for refused credentials
		f = f.With(payload.DetailUndelivered, true)
	} else if code == fault.InvalidRequest || needs == NeedsAnswer { // a worker's rejection, or the lack of an answer
		f = f.With(payload.DetailCause, payload.CauseInput)
	}
	if uncertain := e.Code == OutcomeUnknown || code == fault.Timeout && needs == NeedsResult; uncertain && !repeatable {
		f.Message += checkFirst
		f = f.Unknown()
	}
	shown := payload.ErrorOf(f)
	return status, &shown
}

// Refusal returns the error for an edited approval that the executor has refused with e.
func (e *CallError) Refusal() error {
	code := fault.Code(e.Code)
	if code == fault.InvalidRequest || code == fault.PayloadTooLarge {
		return fault.New(code, "%s", e.Message).With("field", "resolve.input")
	}
	return fault.New(code, "%s", e.Message)
}

// CancelConfirmed is the detail of a TaskCanceled error that says whether the agent has canceled the task.
const CancelConfirmed = "cancel_confirmed"

// TaskCanceled returns the error of a call whose task was given up, because the run ends or, with
// fault.Timeout, because the call's time is over.
func TaskCanceled(code fault.Code, confirmed bool) *payload.Error {
	why := "The run ended before the remote A2A agent finished its task."
	if code == fault.Timeout {
		why = "The remote A2A agent's task timed out."
	}
	f := fault.New(code, "%s The task was canceled.", why)
	if !confirmed {
		f = fault.New(code, "%s The remote agent did not confirm that it canceled the task.%s", why, checkFirst).Unknown()
	}
	return new(payload.ErrorOf(f.With(CancelConfirmed, confirmed)))
}
