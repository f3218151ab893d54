// Package payload describes what the events of a run's journal say. It has one type for each type of event, and the JSON of a value is the
// event's payload, member for member. Package event knows which type belongs to which event. It decodes payloads, and checks those of
// other organisations, by the same types: a member without omitempty has to be there.
//
// Journals are permanent and are shared with other organisations, so members may only be added, with omitempty.
package payload

import (
	"encoding/json"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/money"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/negotiation"
)

// RunCreated is the payload of run.created.
type RunCreated struct {
	Status string `json:"status"` // queued
}

// RunStarted is the payload of run.started. It marks one attempt by one node.
type RunStarted struct {
	Status  string `json:"status"` // running
	StackID string `json:"stack_id"`
	Attempt uint64 `json:"attempt"`
	// Moved says that the former attempt has left a member that couldn't reach the model or a tool.
	Moved bool `json:"moved,omitempty"`
	// AgentRevision is that of the definition by which the attempt works.
	AgentRevision int64 `json:"agent_revision,omitempty"`
	// ToolsOmitted are tools that the agent or the request names and that the run can't call.
	ToolsOmitted []OmittedTool `json:"tools_omitted,omitempty"`
	// HistoryDropped is how many of the oldest runs of the conversation the run's model doesn't get.
	HistoryDropped int64 `json:"history_dropped,omitempty"`
	// Terms are those of the offer under which another organisation executes the run.
	Terms *negotiation.Terms `json:"terms,omitempty"`
}

// OmittedTool is a tool that a run can't call, and why.
type OmittedTool struct {
	ToolID string `json:"tool_id"`
	Reason string `json:"reason"`
}

// StepStarted is the payload of run.step.started.
type StepStarted struct {
	Kind string `json:"step_kind"` // model or tool
	Name string `json:"name"`      // the model reference or the tool id
}

// StepCompleted is the payload of run.step.completed.
type StepCompleted struct {
	Status     string `json:"status"` // ok or error
	DurationMS int64  `json:"duration_ms"`
}

// ModelRequested is the payload of model.requested. It is written, together with the reservation, before the model is called.
type ModelRequested struct {
	ModelRef     string       `json:"model_ref"`
	Operation    string       `json:"operation"` // chat
	Requirements Requirements `json:"requirements"`
	InputSummary InputSummary `json:"input_summary"`
	// Purpose is PurposeSummary for a call that summarises what is left out of the context.
	Purpose string `json:"purpose,omitempty"`
	// Correction is what the model is told about its previous answer, which didn't fit the schema.
	Correction Text `json:"correction,omitempty"`
}

// Requirements are limits on a model call. Runs set none so far.
type Requirements struct {
	MaxLatencyMS *int64   `json:"max_latency_ms"`
	MaxCostUSD   *float64 `json:"max_cost_usd"`
}

// InputSummary describes the size of a model's input without revealing its content.
type InputSummary struct {
	Messages int  `json:"messages"`
	HasTools bool `json:"has_tools"`
}

// ModelDelta is the payload of model.delta, a part of an answer that is never stored.
type ModelDelta struct {
	ModelRef string `json:"model_ref"`
	Text     Text   `json:"text"`
	// Offset is the number of bytes of the model call's text before Text.
	Offset int `json:"offset"`
}

// ModelCompleted is the payload of model.completed. It contains the answer, so that a resumed run need not call the model again.
type ModelCompleted struct {
	ModelRef      string            `json:"model_ref"`
	Operation     string            `json:"operation"` // chat
	Status        string            `json:"status"`    // ok or error
	Usage         Usage             `json:"usage"`
	LatencyMS     int64             `json:"latency_ms"`
	PolicyOutcome *PolicyOutcome    `json:"policy_outcome"`
	Route         *model.RouteTaken `json:"route"`
	// Output and Error are always written, but other organisations may leave them out.
	Output    *ModelOutput `json:"output" payload:"optional"`
	Truncated bool         `json:"truncated,omitempty"`
	Error     *Error       `json:"error" payload:"optional"`
	// RetryInMS is set if the call will be retried, to the delay in milliseconds.
	RetryInMS *int64 `json:"retry_in_ms,omitempty"`
	// Lost is set if the worker that made the call is gone, so that the model's answer is unknown.
	Lost bool `json:"lost,omitempty"`
	// StreamedText is set in a partner's run if the call's deltas had more than white space.
	StreamedText bool `json:"streamed_text,omitempty"`
	// Context says what the model didn't get of the history; nil if it got everything.
	Context *Context `json:"context,omitempty"`
	// Summary replaces Output for a call with PurposeSummary.
	Summary Text `json:"summary,omitempty"`
	// SummaryRestored lists the values that policy has restored in Summary.
	SummaryRestored []model.Restored `json:"summary_restored,omitempty"`
}

// Usage is what a model call has used.
type Usage struct {
	InputTokens       int64 `json:"input_tokens"`
	OutputTokens      int64 `json:"output_tokens"`
	TotalTokens       int64 `json:"total_tokens"`
	CostUSD           USD   `json:"cost_usd"`
	CachedInputTokens int64 `json:"cached_input_tokens,omitempty"`
	CacheWriteTokens  int64 `json:"cache_write_tokens,omitempty"`
	ReasoningTokens   int64 `json:"reasoning_tokens,omitempty"`
	Estimated         bool  `json:"estimated,omitempty"`
}

// UsageOf returns u as journals have it.
func UsageOf(u model.Usage) Usage {
	return Usage{
		InputTokens: u.InputTokens, OutputTokens: u.OutputTokens, TotalTokens: u.TotalTokens, CostUSD: USD(money.USD(u.CostNUSD)),
		CachedInputTokens: u.CachedInputTokens, CacheWriteTokens: u.CacheWriteTokens, ReasoningTokens: u.ReasoningTokens, Estimated: u.Estimated,
	}
}

// PolicyOutcome is what the tenant's policy decided about a model call.
type PolicyOutcome struct {
	Decision   string                `json:"decision"`
	Reasons    List[string]          `json:"reasons"`
	Redactions List[model.Redaction] `json:"redactions"`
	// Unrestored counts the placeholders that the answer's text has in place of their values.
	Unrestored int `json:"unrestored_placeholders,omitempty"`
}

// ModelOutput is a model's answer in the canonical format of the model gateway (Stack B).
type ModelOutput struct {
	Type      string        `json:"type"` // chat
	Message   OutputMessage `json:"message"`
	ToolCalls []ToolCall    `json:"tool_calls"` // not nil
}

// OutputMessage is the text of an answer.
type OutputMessage struct {
	Role    string `json:"role"`
	Content Text   `json:"content"`
	// Restored lists the values that policy has restored in Content, as many as the event has room for.
	Restored []model.Restored `json:"restored,omitempty"`
	// Placeholder is set if Content still has a placeholder.
	Placeholder *model.KeptPlaceholder `json:"placeholder,omitempty"`
}

// ToolCall is a tool call that a model requested. CallID is generated by the worker; it is also the effect id that is passed to the tool.
type ToolCall struct {
	CallID    string          `json:"tool_call_id"`
	ToolID    string          `json:"tool_id"`
	Name      Text            `json:"name"`
	Arguments json.RawMessage `json:"arguments"`
	// Unfit says why the arguments can't be used; in that case they were replaced by an empty object.
	Unfit string `json:"unfit,omitempty"`
	// Restored lists the values that policy has restored in Arguments.
	Restored []model.Restored `json:"restored,omitempty"`
	// Placeholder is set if Arguments still have a placeholder.
	Placeholder *model.KeptPlaceholder `json:"placeholder,omitempty"`
}

// ToolCallRequested is the payload of tool.call.requested. It is written before the tool is called.
type ToolCallRequested struct {
	CallID    string          `json:"tool_call_id"`
	ToolID    string          `json:"tool_id"`
	Input     json.RawMessage `json:"input"`
	TimeoutMS int64           `json:"timeout_ms"`
	// ChildRunID is the run that the call creates, if the tool is an agent.
	ChildRunID string `json:"child_run_id,omitempty"`
	// AutoApproved says that the tool's rule has approved the call in place of a person.
	AutoApproved bool `json:"auto_approved,omitempty"`
	// CallsAgent stands for ChildRunID in a withheld journal.
	CallsAgent bool `json:"calls_agent,omitempty"`
	// PriceUSD is reserved for the call of an outside agent that has a price.
	PriceUSD USD `json:"price_usd,omitempty"`
}

// ToolCallCompleted is the payload of tool.call.completed.
type ToolCallCompleted struct {
	CallID     string          `json:"tool_call_id"`
	ToolID     string          `json:"tool_id"`
	Status     string          `json:"status"` // ok, error, timeout or denied
	Output     json.RawMessage `json:"output"`
	Truncated  bool            `json:"truncated,omitempty"`
	DurationMS int64           `json:"duration_ms"`
	Error      *Error          `json:"error"`
	// By is the principal who gave the outcome, if it came from outside.
	By Text `json:"by,omitempty"`
	// Acted says that the call isn't repeatable, and has reached its tool.
	Acted bool `json:"acted,omitempty"`
	Attachments
}

// Reached reports whether the call may have reached its tool.
func (p *ToolCallCompleted) Reached() bool {
	undelivered := p.Error != nil && p.Error.Undelivered()

	return !undelivered && p.Status != "denied"
}

// ToolCallDecided is the payload of tool.call.decided. It comes before tool.call.requested, because the call may have no effect before.
type ToolCallDecided struct {
	CallID   string `json:"tool_call_id"`
	Decision string `json:"decision"` // approve or deny
	By       Text   `json:"by"`       // a principal id
	Reason   *Text  `json:"reason"`
	// Input replaces the input of the call, if the approver has edited it.
	Input json.RawMessage `json:"input,omitempty"`
}

// ToolCallAnswered is the payload of tool.call.answered. The call goes on with the answer, for which its tool has asked.
type ToolCallAnswered struct {
	CallID string          `json:"tool_call_id"`
	By     Text            `json:"by"` // a principal id
	Output json.RawMessage `json:"output"`
}

// RunWaiting is the payload of run.waiting. The run has no worker until its calls have their outcomes.
type RunWaiting struct {
	Calls []WaitingCall `json:"calls"`
	// Unrestored counts the placeholders that the inputs of Calls have in place of their values.
	Unrestored int `json:"unrestored_placeholders,omitempty"`
	// Deadline is when a run from another organisation ends at the latest.
	Deadline *time.Time `json:"deadline,omitempty"`
}

// WaitingCall is a tool call that a run waits for.
type WaitingCall struct {
	CallID string     `json:"tool_call_id"`
	ToolID string     `json:"tool_id"`
	Needs  string     `json:"needs"`           // approval, answer or timer
	Until  *time.Time `json:"until,omitempty"` // when the call ends by itself
	// ChildRunID is the run that has to end first, if the call needs a run.
	ChildRunID string `json:"child_run_id,omitempty"`
	// ParentCallID is set for a call of a run below this one, and names the call that leads there.
	ParentCallID string `json:"parent_call_id,omitempty"`
	// Input is what the tool asks, if it has asked something by itself, or the input of a call below.
	Input json.RawMessage `json:"input,omitempty"`
	// SeparateApprover says that the requester of the call may not approve it.
	SeparateApprover bool `json:"separate_approver,omitempty"`
}

// RunExtended is the payload of run.extended, with which an executor reports its agent's time limit.
type RunExtended struct {
	// TimeoutMS is how long the run may take, from this event on.
	TimeoutMS int64 `json:"timeout_ms"`
}

// RunForwarded is the payload of run.forwarded.
type RunForwarded struct {
	StackID      string `json:"stack_id"`
	Organization string `json:"organization"`
	RouteID      string `json:"route_id"`
	RemoteRunID  string `json:"remote_run_id"`
	// Hop says which border a run from another organisation crosses, counted from 1.
	Hop int `json:"hop,omitempty"`
	// ApprovalsElsewhere is set with Hop if the grant for this border lacks calls:approve.
	ApprovalsElsewhere bool `json:"approvals_elsewhere,omitempty"`
	// RedactedBy is the ruleset that redacted the request, or "" if it was sent unredacted. It is nil
	// if that is withheld or wasn't recorded.
	RedactedBy *string `json:"redacted_by,omitempty"`
	// Moved says that the run's conversation leaves the executor that its route would have kept it at.
	Moved bool `json:"moved,omitempty"`
}

// CancelRequested is the payload of run.cancel_requested.
type CancelRequested struct {
	By *Text `json:"by"` // a principal id
}

// RunCompleted is the payload of run.completed.
type RunCompleted struct {
	Status string `json:"status"` // completed
	Output Output `json:"output"`
	// Unrestored counts the placeholders that Output has in place of their values.
	Unrestored int `json:"unrestored_placeholders,omitempty"`
}

// Output is the result of a run.
type Output struct {
	Type      string `json:"type"` // text or json
	Text      Text   `json:"text"`
	Truncated bool   `json:"truncated,omitempty"`
	// Value is what Text says, if it is JSON by the run's output schema.
	Value json.RawMessage `json:"value,omitempty"`
	// ToolCalls are the calls of the client's tools with which the run ends.
	ToolCalls []ClientCall `json:"tool_calls,omitempty"`
	// Artifacts describes the files that the run has produced.
	Artifacts json.RawMessage `json:"artifacts,omitempty"`
}

// ClientCall is a call of a tool that the run's creator executes.
type ClientCall struct {
	ID        string          `json:"tool_call_id"`
	Name      string          `json:"name"`
	Arguments json.RawMessage `json:"arguments"`
}

// RunFailed is the payload of run.failed.
type RunFailed struct {
	Status string `json:"status"` // failed
	Error  Error  `json:"error"`
}

// RunCanceled is the payload of run.canceled.
type RunCanceled struct {
	Status string `json:"status"` // canceled
	By     *Text  `json:"by"`     // a principal id
}

// Error says why something failed.
type Error struct {
	Code      fault.Code `json:"code"`
	Message   Text       `json:"message"`
	Retryable bool       `json:"retryable"`
	Details   Details    `json:"details"`
}

// ErrorOf returns the parts of err that tenants may see.
func ErrorOf(err *fault.Error) Error {
	return Error{Code: err.Code, Message: Text(err.Message), Retryable: err.Retryable(), Details: err.Details}
}

// Uncertain reports whether what failed may have had its effect.
func (e *Error) Uncertain() bool { return e != nil && e.Details["outcome"] == "unknown" }

// PurposeSummary marks a model call that summarises what is left out of the context.
const PurposeSummary = "summary"

// Position identifies a message of a conversation. Both indexes count from 0.
type Position struct {
	Run     int64 `json:"run"`
	Message int   `json:"message"`
}

// Context says what a model call left out of its history, or shortened. It is a model.Cut in
// positions, which stay valid when a later run loads another part of the conversation.
type Context struct {
	Turns       Position `json:"turns,omitzero"`
	Steps       Position `json:"steps,omitzero"`
	Results     Position `json:"results,omitzero"`
	Texts       Position `json:"texts,omitzero"`
	TextBytes   int      `json:"text_bytes,omitempty"`
	NewestBytes int      `json:"newest_bytes,omitempty"`
	Temporary   bool     `json:"temporary,omitempty"`
	Room        int64    `json:"room_tokens,omitempty"`
	// Suspects is the position before which files and unanswered messages are replaced by notes,
	// because a call with them was refused.
	Suspects Position `json:"suspects,omitzero"`
	// Summarized is the position up to which the latest summary covers the history. It is nil unless
	// the agent summarises, or a summary exists.
	Summarized *Position `json:"summarized,omitempty"`
}

// ReasonNotSetUp is the reason of the error that a partner gets for an agent that can't run.
const ReasonNotSetUp = "not_set_up"

// ReasonRedactedArgument is the reason of the error for a tool call that was refused because an
// argument is a redaction mark or a placeholder.
const ReasonRedactedArgument = "redacted_argument"

// DetailRedactedType is the detail of such an error that has the value's built-in type, if that is known.
const DetailRedactedType = "redacted_type"

// RedactedArgumentAdvice tells a buyer what to do about ReasonRedactedArgument. typ may be "".
func RedactedArgumentAdvice(typ string) string {
	value := "a value"
	if typ != "" {
		value += " of the type " + typ
	}

	return "The tool needs " + value + ", which was redacted. To send it, use the offer or set the route with --ruleset, " +
		"and name a ruleset whose list \"redact\" lacks that type; --no-redact would send all types. " +
		"If the route sends the value already, the seller's ruleset has hidden it."
}

// RedactedType returns the error's DetailRedactedType. A supplier may have written it, so it must be a short word.
func (e *Error) RedactedType() string {
	const longest = len("secret")
	typ, _ := e.Details[DetailRedactedType].(string)
	if len(typ) > longest || strings.Trim(typ, "abcdefghijklmnopqrstuvwxyz") != "" {
		return ""
	}
	return typ
}

// LacksSetup reports whether the error says that the agent's model or ruleset doesn't exist.
func (e *Error) LacksSetup() bool {
	return e.Code == fault.NotFound && (e.Details["param"] == "model" || e.Details["policy_id"] != nil)
}
