package client

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/nexixai/agentos/internal/id"
)

// Text is the text form of a run's input and output.
type Text struct {
	Type      string          `json:"type"` // "text", or "json" for an output by a schema
	Text      string          `json:"text"`
	Artifacts json.RawMessage `json:"artifacts,omitempty"`
	Truncated bool            `json:"truncated,omitempty"`
	// Value is the output itself, if it is JSON by the run's output schema.
	Value json.RawMessage `json:"value,omitempty"`
	// Messages is an input of type "messages"; Text is left out then.
	Messages []InputMessage `json:"messages,omitempty"`
	// Tools, ToolChoice and Parameters are the client's tools and settings in such an input.
	Tools      []ClientTool     `json:"tools,omitempty"`
	ToolChoice string           `json:"tool_choice,omitempty"`
	Parameters *InputParameters `json:"parameters,omitempty"`
	// ToolCalls are the calls of the client's tools with which a run has ended.
	ToolCalls []ClientCall `json:"tool_calls,omitempty"`
}

// ClientTool is a tool that the run's creator executes. A run whose model calls one ends with that call.
type ClientTool struct {
	Name        string          `json:"name"`
	Description string          `json:"description,omitempty"`
	InputSchema json.RawMessage `json:"input_schema,omitempty"`
	Strict      bool            `json:"strict,omitempty"`
}

// InputParameters are the creator's settings for a run's model calls. The agent's own take precedence.
type InputParameters struct {
	Temperature       *float64 `json:"temperature,omitempty"`
	TopP              *float64 `json:"top_p,omitempty"`
	MaxOutputTokens   *int64   `json:"max_output_tokens,omitempty"`
	Stop              []string `json:"stop,omitempty"`
	Seed              *int64   `json:"seed,omitempty"`
	ReasoningEffort   string   `json:"reasoning_effort,omitempty"`
	ParallelToolCalls *bool    `json:"parallel_tool_calls,omitempty"`
}

// ClientCall is a call of a tool that the run's creator executes.
type ClientCall struct {
	ID        string          `json:"tool_call_id"`
	Name      string          `json:"name"`
	Arguments json.RawMessage `json:"arguments"`
}

// InputMessage is one message of an input.
type InputMessage struct {
	Role    string      `json:"role"` // system, user, assistant or tool
	Content []InputPart `json:"content"`
	// ToolCalls are the assistant's. ToolCallID names the one that a tool message answers.
	ToolCalls  []ClientCall `json:"tool_calls,omitempty"`
	ToolCallID string       `json:"tool_call_id,omitempty"`
}

// InputPart is a part of a message.
type InputPart struct {
	Type string `json:"type"` // text, image or file
	Text string `json:"text"`
	// FileID is the id of an uploaded file, for an image or a file.
	FileID string `json:"file_id,omitempty"`
}

// RunCreate is the request for a new run. Only Input is required; the agent's defaults apply to whatever is left out.
type RunCreate struct {
	Input   Text        `json:"input"`
	Context *RunContext `json:"context,omitempty"`
	Tooling *Tooling    `json:"tooling,omitempty"`
	Options *RunOptions `json:"run_options,omitempty"`
	// Conversation makes the run a turn of a conversation; nil stands for a run by itself.
	Conversation *Conversation `json:"conversation,omitempty"`
	// PolicyContext may tighten the key's policy context.
	PolicyContext *PolicyContext `json:"policy_context,omitempty"`
	// OutputSchema is the JSON Schema that the answer has to fit, in place of the agent's.
	OutputSchema json.RawMessage `json:"output_schema,omitempty"`
}

// RunContext is what the caller says about itself.
type RunContext struct {
	Locale    string            `json:"locale,omitempty"`
	Timezone  string            `json:"timezone,omitempty"`
	Channel   string            `json:"channel,omitempty"`
	UserID    string            `json:"user_id,omitempty"`
	SessionID string            `json:"session_id,omitempty"`
	Labels    map[string]string `json:"labels,omitempty"`
	Metadata  map[string]any    `json:"metadata,omitempty"`
}

// Tooling restricts the tools of one run. A nil Allowlist adds no restriction, an empty one allows no tools.
type Tooling struct {
	Allowlist []string `json:"tool_allowlist,omitzero"`
	Denymap   []string `json:"tool_denymap,omitzero"`
	// RequireApproval names tools whose calls need a person's approval in this run.
	RequireApproval []string `json:"require_approval,omitzero"`
	// ApproveAll says the same of all tools, also of those of child runs.
	ApproveAll bool `json:"approve_all,omitempty"`
}

// RunOptions control how a run is executed.
type RunOptions struct {
	Priority     string `json:"priority,omitempty"` // low, normal or high
	TimeoutMS    int64  `json:"timeout_ms,omitempty"`
	MaxSteps     int    `json:"max_steps,omitempty"`
	StreamEvents *bool  `json:"stream_events,omitempty"` // false leaves deltas out
	MaxWaitMS    int64  `json:"max_wait_ms,omitempty"`   // how much time waiting for calls may add to the time-out
	// MaxParallelCalls is how many tool calls of one answer may go on at a time; 0 means 1.
	MaxParallelCalls int  `json:"max_parallel_calls,omitempty"`
	DryRun           bool `json:"dry_run,omitempty"`
	// MaxHops is how many organisations the run and the runs below it may cross, 0 to 3. With 2 or
	// more, a partner's agent may call further organisations.
	MaxHops *int `json:"max_hops,omitempty"`
	// MaxCostUSD and MaxTokens limit what the run and all runs below it spend, in any organisation.
	MaxCostUSD *float64 `json:"max_cost_usd,omitempty"`
	MaxTokens  *int64   `json:"max_tokens,omitempty"`
	// Explicit names the fields whose zero value is sent, and so replaces the default.
	Explicit RunOptionFields `json:"-"`
}

// PolicyContext restricts where the data of a request may go.
type PolicyContext struct {
	DataClassification string   `json:"data_classification,omitempty"`
	Region             string   `json:"region,omitempty"`
	Purpose            string   `json:"purpose,omitempty"`
	ConsentTags        []string `json:"consent_tags,omitempty"`
}

// Run is the current state of a run.
type Run struct {
	TenantID          string            `json:"tenant_id"`
	AgentID           string            `json:"agent_id"`
	AgentRevision     int64             `json:"agent_revision,omitempty"`
	ID                string            `json:"run_id"`
	Status            string            `json:"status"` // queued, running, completed, failed or canceled
	CreatedAt         time.Time         `json:"created_at"`
	StartedAt         *time.Time        `json:"started_at"`
	CompletedAt       *time.Time        `json:"completed_at"`
	Deadline          time.Time         `json:"deadline"`
	CancelRequestedAt *time.Time        `json:"cancel_requested_at"`
	EventsURL         string            `json:"events_url"`
	Options           RunOptions        `json:"run_options"`
	Labels            map[string]string `json:"labels"`
	// Input and the four below it are not included in lists. These are as in RunCreate, and nil if there is nothing in them; PolicyContext
	// includes what the creator's key said.
	Input         *Text           `json:"input"`
	Context       *RunContext     `json:"context"`
	Tooling       *Tooling        `json:"tooling"`
	OutputSchema  json.RawMessage `json:"output_schema"`
	PolicyContext *PolicyContext  `json:"policy_context"`
	Summary       struct {
		Steps      int `json:"steps_total"`
		ToolCalls  int `json:"tool_calls_total"`
		ModelCalls int `json:"model_calls_total"`
	} `json:"summary"`
	Output    *Text     `json:"output"`
	Error     *RunError `json:"error"`
	Usage     Spent     `json:"usage"`
	Placement Placement `json:"placement"`
	// Waiting says what an unfinished run is waiting for; nil while the run is being worked on.
	Waiting        *Waiting `json:"waiting"`
	ConversationID string   `json:"conversation_id"`
	ParentRunID    string   `json:"parent_run_id"`
	// ReplacedBy is the run that has replaced this one, because its peer was lost. Replaces is the link back.
	ReplacedBy string `json:"replaced_by"`
	Replaces   string `json:"replaces"`
	// Children are the runs that its calls of agents created, with those below them; not included in lists. TotalUsage includes theirs, and is nil
	// if there never were any.
	Children      []ChildRun `json:"children"`
	TotalUsage    *Spent     `json:"total_usage"`
	ReceiptID     string     `json:"receipt_id"`
	CorrelationID string     `json:"correlation_id"`
	// AgentRevisions are all revisions by which the run has worked, in order.
	AgentRevisions []int64 `json:"agent_revisions,omitempty"`
	// Candidate says that the run has its own definition, and ReplayOf names the run that it replays.
	Candidate bool   `json:"candidate,omitempty"`
	ReplayOf  string `json:"replay_of,omitempty"`
	// ResumeOf is the run that this one continues, and ResumedBy the run that continues this one.
	ResumeOf  string `json:"resume_of,omitempty"`
	ResumedBy string `json:"resumed_by,omitempty"`
	// ConversationDeleted is set for the turns in a list. It says whether the run's conversation is gone.
	ConversationDeleted *bool `json:"conversation_deleted,omitempty"`
	// Only lists have InputPreview and Buyer, which is an organisation or prg_local/TENANT.
	InputPreview string `json:"input_preview,omitempty"`
	Buyer        string `json:"buyer,omitempty"`
	// PrincipalID is the run's creator; "" if the caller may not see it.
	PrincipalID string `json:"principal_id,omitempty"`
	// PrincipalName is its name, if it has one. People may choose their names, so show the id beside it.
	PrincipalName string `json:"principal_name,omitempty"`
	// ApproverNames has the names of those who have resolved the run's calls, by principal id; not included in lists.
	ApproverNames map[string]string `json:"approver_names,omitempty"`
	// TriggerID is the trigger whose event has started the run, and RetriedBy the run that does its work again.
	TriggerID string `json:"trigger_id,omitempty"`
	RetriedBy string `json:"retried_by,omitempty"`
	// Acted says that a call which isn't repeatable has reached its tool, so that a retry may repeat its effect.
	Acted bool `json:"acted,omitempty"`

	// Unrestored counts the placeholders that Output has in place of their values.
	Unrestored int `json:"unrestored_placeholders,omitempty"`
}

// ChildRun is a run that a call of an agent created.
type ChildRun struct {
	ID           string     `json:"run_id"`
	AgentID      string     `json:"agent_id"`
	Status       string     `json:"status"`
	Organization string     `json:"organization"` // that executes it
	Usage        Spent      `json:"usage"`        // its own
	Waiting      *Waiting   `json:"waiting"`      // as in Run
	Children     []ChildRun `json:"children"`
	CreatedAt    time.Time  `json:"created_at,omitzero"`
	CompletedAt  *time.Time `json:"completed_at,omitempty"`
}

// Waiting says what a run is waiting for.
type Waiting struct {
	For    string     `json:"for"`    // worker, quota, model, peer, call or conversation; more may be added
	Limit  string     `json:"limit"`  // the quota
	Region string     `json:"region"` // for a worker: the region whose nodes alone may take the run
	Peer   string     `json:"peer"`   // the organisation
	Until  *time.Time `json:"until"`  // the time of the next attempt, if known
	RunID  string     `json:"run_id"` // for a conversation: its unfinished run
	// Calls are the tool calls that have no outcome yet.
	Calls []WaitingCall `json:"calls"`
	// Deadline is when a run that waits for calls ends at the latest; nil if that isn't known.
	Deadline *time.Time `json:"deadline"`
}

// Final reports whether the run has ended.
func (r *Run) Final() bool {
	return r.Status == "completed" || r.Status == "failed" || r.Status == "canceled"
}

// RunError is why a run failed.
type RunError struct {
	Code      Code           `json:"code"`
	Message   string         `json:"message"`
	Retryable bool           `json:"retryable"`
	Details   map[string]any `json:"details"`
}

// Spent is what model calls cost.
type Spent struct {
	InputTokens  int64   `json:"input_tokens"`
	OutputTokens int64   `json:"output_tokens"`
	TotalTokens  int64   `json:"total_tokens"`
	CostUSD      float64 `json:"cost_usd"`
	// CachedInputTokens and CacheWriteTokens are the parts of the input that a backend read from and wrote to its cache, and ReasoningTokens
	// is the part of the output that the model thought. Only single calls of models have them.
	CachedInputTokens int64 `json:"cached_input_tokens,omitempty"`
	CacheWriteTokens  int64 `json:"cache_write_tokens,omitempty"`
	ReasoningTokens   int64 `json:"reasoning_tokens,omitempty"`
	Estimated         bool  `json:"estimated,omitempty"`
}

// Placement is where a run is executed.
type Placement struct {
	StackID       string `json:"stack_id"`
	Organization  string `json:"organization"`
	ForwardedFrom string `json:"forwarded_from"`
	RouteID       string `json:"route_id"`
	// LateResult is how the run ended at a peer that had already been given up as lost. It does not count.
	LateResult *LateResult `json:"late_result"`
	// Superseded means that the origin of a run forwarded to this cluster has not accepted the result that the run has here.
	Superseded bool `json:"superseded"`
	// Phase is the state of the forwarding: held (no peer has the run), offered (a peer has been asked) or accepted; "" for a run
	// that stays in its cluster. LastRefusal is why the last peer that was asked did not take it.
	Phase       string   `json:"phase"`
	LastRefusal *Refusal `json:"last_refusal"`
	// PassedOver is set if the run has passed over or left targets of its route. It is a pointer so that
	// Placement stays comparable.
	PassedOver *[]PassedTarget `json:"passed_over"`
	// Priced says that the run has an offer's price, which is then its cost.
	Priced bool `json:"priced"`
	// Path is set for a run that a partner passes on. It is a pointer so that Placement stays comparable.
	Path *Path `json:"path"`
	// RedactedBy is the ruleset that redacted what the peer was sent, or "" if it was sent
	// unredacted. It is nil unless the phase is offered or accepted.
	RedactedBy *string `json:"redacted_by"`
}

// Path lists the organisations that a run passes through; the last one executes it.
type Path []Stop

// Stop is one organisation on a run's path, and the node that was asked there.
type Stop struct {
	Organization string `json:"organization"`
	StackID      string `json:"stack_id"`
}

// LateResult is how a run ended at a peer that had been given up as lost.
type LateResult struct {
	Status      string    `json:"status"`
	CompletedAt time.Time `json:"completed_at"`
	RemoteRunID string    `json:"remote_run_id"`
}

// Refusal is why a peer did not take a run.
type Refusal struct {
	Organization string `json:"organization"`
	StackID      string `json:"stack_id"`
	Code         string `json:"code"`
	Message      string `json:"message"`
	Permanent    bool   `json:"permanent"`
	// Reason is the peer's details.reason, if that is about its file quota or an offer's price.
	Reason string `json:"reason,omitempty"`
	// ResetsAt is when the grant's budget has room again, if that is why.
	ResetsAt *time.Time `json:"resets_at,omitempty"`
	// Unsent says that the peer has certainly got no byte of the run.
	Unsent bool `json:"unsent,omitempty"`
}

// CreateRun creates a run of an agent. It can be retried safely: without Call.IdempotencyKey, it generates a key.
func (c *Client) CreateRun(ctx context.Context, agentID string, req RunCreate) (*Run, error) {
	req.Input.Type = cmp.Or(req.Input.Type, "text")
	return change[Run](ctx, c.keyed(), http.MethodPost, "run", "/v1/agents/{agent_id}/runs", req, agentID)
}

// keyed returns c with an idempotency key, which it generates if c has none.
func (c *Client) keyed() *Client {
	keyed := *c
	keyed.call.IdempotencyKey = cmp.Or(c.call.IdempotencyKey, id.New(id.Idempotency))
	return &keyed
}

// DryRun is what creating a run would result in.
type DryRun struct {
	Decision struct {
		Target  string  `json:"target"`
		RouteID *string `json:"route_id"`
	} `json:"decision"`
	// Redact is the ruleset that redacts what is sent to another organisation, or "" for none.
	Redact        string         `json:"redact,omitempty"`
	Candidates    []Candidate    `json:"candidates"`
	PolicyOutcome *PolicyOutcome `json:"policy_outcome"`
	Quotas        []struct {
		Name  string   `json:"name"`
		Limit *float64 `json:"limit"` // nil: unlimited
		Used  float64  `json:"used"`
		OK    bool     `json:"ok"`
	} `json:"quotas"`
}

// Candidate is one place where a run could go, with the reasons for or against it.
type Candidate struct {
	StackID      string   `json:"stack_id"`
	Organization string   `json:"organization"`
	Chosen       bool     `json:"chosen"`
	Reasons      []Reason `json:"reasons"`
	// Verdict is set for the places to which the run's route or selector leads.
	Verdict *TargetVerdict `json:"verdict,omitempty"`
}

// Reason is one check and its result.
type Reason struct {
	Check  string `json:"check"`
	OK     bool   `json:"ok"`
	Detail string `json:"detail"`
}

// DryRun returns what CreateRun would do, without creating a run.
func (c *Client) DryRun(ctx context.Context, agentID string, req RunCreate) (*DryRun, error) {
	var options RunOptions
	if req.Options != nil {
		options = *req.Options
	}
	options.DryRun = true
	req.Options, req.Input.Type = &options, cmp.Or(req.Input.Type, "text")
	return change[DryRun](ctx, c, http.MethodPost, "dry_run", "/v1/agents/{agent_id}/runs", req, agentID)
}

// GetRun returns one run, with its input.
func (c *Client) GetRun(ctx context.Context, runID string) (*Run, error) {
	return get[Run](ctx, c, "run", "/v1/runs/{run_id}", runID)
}

// RunFilter selects runs; zero fields don't filter.
type RunFilter struct {
	AgentID string
	Status  string // also waiting: the running ones that wait for something before they go on
	// UserID is that of the run's context.
	UserID         string
	ConversationID string
	// Labels must all be present on the run.
	Labels map[string]string
	// ParentRunID selects the runs that calls of this run created.
	ParentRunID string
	From, To    time.Time // From ≤ Run.CreatedAt < To
	// FailedCalls selects the runs with a tool call that has failed, timed out or been denied.
	FailedCalls bool
	// ForwardedFrom selects the runs that this organisation has forwarded here.
	ForwardedFrom string
	// Search selects the runs with all of its words, and Partner those of a buyer or at a seller. With
	// either, a page may be empty although more follow.
	Search, Partner string
	// PrincipalID selects the runs that this principal has created.
	PrincipalID string
}

// Runs lists runs, newest first.
func (c *Client) Runs(f RunFilter) *List[Run] {
	q := url.Values{}
	set(q, "agent_id", f.AgentID)
	set(q, "status", f.Status)
	set(q, "user_id", f.UserID)
	set(q, "conversation_id", f.ConversationID)
	set(q, "parent_run_id", f.ParentRunID)
	set(q, "forwarded_from", f.ForwardedFrom)
	set(q, "search", f.Search)
	set(q, "partner", f.Partner)
	set(q, "principal_id", f.PrincipalID)
	set(q, "from", stamp(f.From))
	set(q, "to", stamp(f.To))
	if f.FailedCalls {
		q.Set("failed_calls", "true")
	}
	for key, value := range f.Labels {
		q.Add("label", key+":"+value)
	}
	slices.Sort(q["label"])
	return &List[Run]{c: c, path: "/v1/runs", plural: "runs", query: q}
}

// set adds a query parameter unless it is empty.
func set(q url.Values, name, v string) {
	if v != "" {
		q.Set(name, v)
	}
}

// CancelRun requests that a run be canceled. If the run has already ended, the error is fault.Conflict.
// If it was replaced, its replacement is canceled and returned.
func (c *Client) CancelRun(ctx context.Context, runID string) (*Run, error) {
	return change[Run](ctx, c, http.MethodPost, "run", "/v1/runs/{run_id}:cancel", nil, runID)
}

// State returns the run's status as people see it: a running run is "waiting" while it waits for
// something, or while a run below it waits for a person.
func (r *Run) State() string { return state(r.Status, r.Waiting, r.Children) }

// State is like Run.State.
func (c *ChildRun) State() string { return state(c.Status, c.Waiting, c.Children) }

// CallsForPeople returns the run's own calls that wait for an approval or an answer.
func (c *ChildRun) CallsForPeople() []WaitingCall {
	if c.Waiting == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(c.Waiting.Calls), func(w WaitingCall) bool {
		return w.Needs != "approval" && w.Needs != "answer"
	})
}

func state(status string, w *Waiting, children []ChildRun) string {
	if status == "running" && (w != nil || awaitPeople(children)) {
		return "waiting"
	}
	return status
}

func awaitPeople(runs []ChildRun) bool {
	return slices.ContainsFunc(runs, func(c ChildRun) bool {
		return len(c.CallsForPeople()) > 0 || awaitPeople(c.Children)
	})
}
