package client

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"time"
)

// OpenCall is a tool call whose outcome comes from outside: somebody approves it or answers, or a time comes.
type OpenCall struct {
	ID          string          `json:"tool_call_id"`
	ToolID      string          `json:"tool_id"`
	Needs       string          `json:"needs"` // approval, answer, timer or run; more may be added
	RunID       string          `json:"run_id"`
	AgentID     string          `json:"agent_id"`
	Input       json.RawMessage `json:"input"`
	RequestedAt time.Time       `json:"requested_at"`
	Until       *time.Time      `json:"until"` // when it ends by itself
	// Deadline is when any outcome comes too late, because the call or its run has ended. Only lists have it.
	Deadline *time.Time `json:"deadline"`
	// ChildRunID is the run that has to end first, if the call needs a run.
	ChildRunID string `json:"child_run_id"`
	// Resolved is the outcome; nil while the call waits.
	Resolved *Resolution `json:"resolved"`
	// RequestedBy says for whom the call is made. Only lists have it.
	RequestedBy *Requester `json:"requested_by"`
	// First is set, in a list filtered by run, on an approval or a question if no call of that kind
	// has had its outcome in that run or below it. So it can't have replaced another one.
	First bool `json:"first"`
	// SeparateApprover says that the requester may not approve the call.
	SeparateApprover bool `json:"separate_approver,omitempty"`
	// Editable says that an approval may replace Input. Only lists have it.
	Editable bool `json:"editable,omitempty"`
	// Refused is why the executor of a forwarded run has refused the last outcome; nil if it hasn't.
	Refused *CallError `json:"refused,omitempty"`
}

// Requester is whoever created a call's run, or the topmost run above it.
type Requester struct {
	Organization string `json:"organization"` // the peer that forwarded the run, or the node's own
	PrincipalID  string `json:"principal_id"`
	UserID       string `json:"user_id"` // from the run's context, as its creator states it; may be ""
	// PrincipalName is the creator's name, if it has one. People may choose their names, so show the id beside it.
	PrincipalName string `json:"principal_name,omitempty"`
}

// Resolution is the outcome that somebody gave a call.
type Resolution struct {
	By string    `json:"by"`
	At time.Time `json:"at"`
	Resolve
}

// Resolve is an outcome for a call. An approval takes a Decision, and an answer either an Output or an Error.
type Resolve struct {
	Decision string          `json:"decision,omitempty"` // approve or deny
	Reason   string          `json:"reason,omitempty"`   // of the decision
	Output   json.RawMessage `json:"output,omitempty"`
	Error    *CallError      `json:"error,omitempty"`
	// Input replaces the whole input of a call that is approved. It has to fit the tool's schema.
	Input json.RawMessage `json:"input,omitempty"`
	// SessionLost is set by a tool worker that made the call in a new session, because the run's former one is gone.
	SessionLost bool `json:"session_lost,omitempty"`
	// Images has the bytes of the images that a tool worker's Output describes.
	Images [][]byte `json:"images,omitempty"`
}

// CallError says why somebody lets a call fail.
type CallError struct {
	Code    string `json:"code,omitempty"`
	Message string `json:"message"`
}

// Error implements error, so that a tool worker can return a CallError.
func (e *CallError) Error() string { return e.Message }

// WaitingCall describes a call that a run waits for.
type WaitingCall struct {
	ID     string     `json:"tool_call_id"`
	ToolID string     `json:"tool_id"`
	Needs  string     `json:"needs"`
	Until  *time.Time `json:"until"`
	// ChildRunID is the run that has to end first, if the call needs a run.
	ChildRunID string `json:"child_run_id"`
	// Peer is the organisation that gives the outcome, if another one does; ResolveCall is of no use then.
	Peer string `json:"peer"`
}

// CallFilter selects calls. Empty fields don't filter.
type CallFilter struct{ Needs, RunID, AgentID string }

// Calls lists the tool calls that wait for an outcome, oldest first.
func (c *Client) Calls(f CallFilter) *List[OpenCall] {
	q := url.Values{}
	set(q, "needs", f.Needs)
	set(q, "run_id", f.RunID)
	set(q, "agent_id", f.AgentID)
	return &List[OpenCall]{c: c, path: "/v1/calls", query: q, plural: "calls"}
}

// ResolveCall gives a call its outcome. Giving the same one again is harmless.
func (c *Client) ResolveCall(ctx context.Context, runID, callID string, r Resolve) (*OpenCall, error) {
	return change[OpenCall](ctx, c, http.MethodPost, "call", "/v1/runs/{run_id}/calls/{tool_call_id}:resolve", map[string]any{"resolve": r}, runID, callID)
}
