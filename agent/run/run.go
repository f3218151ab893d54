package run

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"io"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Status is the state of a run.
type Status string

const (
	Queued    Status = "queued"
	Running   Status = "running"
	Completed Status = "completed"
	Failed    Status = "failed"
	Canceled  Status = "canceled"
)

// StatusWaiting selects, in a Filter, the running runs that wait for something before they go on. No run has it as its status.
const StatusWaiting Status = "waiting"

// Final reports whether s never changes again.
func (s Status) Final() bool { return s == Completed || s == Failed || s == Canceled }

// Context is what the caller says about itself.
type Context struct {
	Locale    string            `json:"locale,omitempty"`
	Timezone  string            `json:"timezone,omitempty"`
	Channel   string            `json:"channel,omitempty"`
	UserID    string            `json:"user_id,omitempty"`
	SessionID string            `json:"session_id,omitempty"`
	Labels    map[string]string `json:"labels,omitempty"`
	Metadata  map[string]any    `json:"metadata,omitempty"`
}

// UnmarshalJSON implements json.Unmarshaler. It rounds no number of the metadata.
func (c *Context) UnmarshalJSON(text []byte) error {
	type plain Context
	return strictjson.UnmarshalExact(text, (*plain)(c))
}

// Tooling restricts the tools of one run. A nil allowlist adds no restriction, an empty one allows no tools.
type Tooling struct {
	Allowlist []string `json:"tool_allowlist"`
	Denymap   []string `json:"tool_denymap"`
	// RequireApproval names tools whose calls need an approval in this run.
	RequireApproval []string `json:"require_approval,omitempty"`
	// ApproveAll says the same of all tools.
	ApproveAll bool `json:"approve_all,omitempty"`
}

// Empty reports whether t leaves the agent's tools as they are.
func (t *Tooling) Empty() bool {
	return t.Allowlist == nil && len(t.Denymap)+len(t.RequireApproval) == 0 && !t.ApproveAll
}

// RunOptions control how a run is executed. Create fills in the ones that are left out.
type RunOptions struct {
	Priority     string `json:"priority"` // low, normal or high
	TimeoutMS    int64  `json:"timeout_ms"`
	MaxSteps     int    `json:"max_steps"`
	StreamEvents bool   `json:"stream_events"`
	// MaxWaitMS is how much time waiting for calls may add to TimeoutMS.
	MaxWaitMS int64 `json:"max_wait_ms,omitempty"`
	// MaxParallelCalls is how many tool calls of one answer may be open at a time; 0 means 1.
	MaxParallelCalls int `json:"max_parallel_calls,omitempty"`
	// MaxHops is how many organisations the run and the runs below it may cross. Setting it is the
	// consent to subcontracting within that limit.
	MaxHops *int `json:"max_hops,omitempty"`
	// MaxCostUSD and MaxTokens limit what the run and all runs below it spend; nil means no limit.
	MaxCostUSD *float64 `json:"max_cost_usd,omitempty"`
	MaxTokens  *int64   `json:"max_tokens,omitempty"`

	DryRun bool `json:"dry_run"`
}

// Request is the body of a create, decoded and defaulted.
type Request struct {
	Input          Input                  `json:"input"`
	Context        Context                `json:"context"`
	Tooling        Tooling                `json:"tooling"`
	Options        RunOptions             `json:"run_options"`
	Conversation   *Conversation          `json:"conversation,omitempty"`
	IdempotencyKey string                 `json:"idempotency_key,omitempty"`
	PolicyContext  *tenancy.PolicyContext `json:"policy_context,omitempty"`
	// OutputSchema is the JSON Schema of the answer. It takes precedence over the agent's.
	OutputSchema json.RawMessage `json:"output_schema,omitempty"`

	// Given says which options the body contained.
	Given GivenOptions `json:"-"`
	// Call is set if a tool that names an organisation has created the run.
	Call *ToolCall `json:"-"`
}

// ToolCall describes the tool whose call has created a run.
type ToolCall struct {
	ToolID string `json:"tool_id"`
	// Accepted is set if the tool has its output schema from an offer, or the route has bound the call.
	Accepted *agent.AcceptedSchema `json:"accepted_schema,omitempty"`
}

// Run is a run's record, computed from its journal.
type Run struct {
	TenantID          string            `json:"tenant_id"`
	AgentID           string            `json:"agent_id"`
	AgentRevision     int64             `json:"agent_revision,omitempty"` // by which the latest attempt works
	ID                string            `json:"run_id"`
	Status            Status            `json:"status"`
	CreatedAt         time.Time         `json:"created_at"`
	StartedAt         *time.Time        `json:"started_at"`
	CompletedAt       *time.Time        `json:"completed_at"`
	Deadline          time.Time         `json:"deadline"`
	CancelRequestedAt *time.Time        `json:"cancel_requested_at"`
	EventsURL         string            `json:"events_url"`
	Options           RunOptions        `json:"run_options"`
	Labels            map[string]string `json:"labels"`
	Input             *Input            `json:"input,omitempty"` // set by Get only, as are the Bounds
	Bounds
	Summary        Summary   `json:"summary"`
	Output         *Output   `json:"output"`
	Error          *Error    `json:"error"`
	Usage          Usage     `json:"usage"`
	Placement      Placement `json:"placement"`
	Waiting        *Waiting  `json:"waiting,omitempty"`
	ConversationID string    `json:"conversation_id,omitempty"`
	ParentRunID    string    `json:"parent_run_id,omitempty"`
	// ReplacedBy is the run that has replaced this one, because its peer was lost. Replaces is the link back.
	ReplacedBy string `json:"replaced_by,omitempty"`
	Replaces   string `json:"replaces,omitempty"`
	// Children are the runs below this one, set by Get only. TotalUsage includes theirs. Both are nil if there never were any.
	Children      []ChildRun `json:"children,omitempty"`
	TotalUsage    *Usage     `json:"total_usage,omitempty"`
	ReceiptID     string     `json:"receipt_id,omitempty"`
	CorrelationID string     `json:"correlation_id"`
	// AgentRevisions are all revisions by which the run has worked, in order.
	AgentRevisions []int64 `json:"agent_revisions,omitempty"`
	// Candidate says that the run has its own definition, and ReplayOf names the run that it replays.
	Candidate bool   `json:"candidate,omitempty"`
	ReplayOf  string `json:"replay_of,omitempty"`
	// ResumeOf is the run that this one continues, and ResumedBy the run that continues this one.
	ResumeOf  string `json:"resume_of,omitempty"`
	ResumedBy string `json:"resumed_by,omitempty"`
	// Only lists have InputPreview and Buyer, which is an organisation or prg_local/TENANT.
	InputPreview string `json:"input_preview,omitempty"`
	Buyer        string `json:"buyer,omitempty"`
	// PrincipalID is the creator of the run, or of the run above it.
	PrincipalID string `json:"principal_id,omitempty"`
	// PrincipalName is the name that its credential gave it then.
	PrincipalName string `json:"principal_name,omitempty"`
	// ApproverNames has the names of those who have resolved the run's calls, by principal id. Set by Get only.
	ApproverNames map[string]string `json:"approver_names,omitempty"`
	// TriggerID is the trigger whose event has started the run, and RetriedBy the run that does its work again.
	TriggerID string `json:"trigger_id,omitempty"`
	RetriedBy string `json:"retried_by,omitempty"`
	// Acted says that a call which isn't repeatable has reached its tool, so that a retry may repeat its effect.
	Acted bool `json:"acted,omitempty"`
	// ConversationDeleted is set for the turns in a list. It says whether the run's conversation is gone.
	ConversationDeleted *bool `json:"conversation_deleted,omitempty"`
	// ConversationName is the id in the request. For a tenant member, ConversationID is derived from it.
	ConversationName string `json:"-"`

	// Unrestored counts the placeholders that Output has in place of their values.
	Unrestored int `json:"unrestored_placeholders,omitempty"`
}

// Bounds are what a run was created with beyond its input and options, so that another one can be bound alike.
type Bounds struct {
	Context      Context         `json:"context,omitzero"`
	Tooling      Tooling         `json:"tooling,omitzero"`
	OutputSchema json.RawMessage `json:"output_schema,omitempty"`
	// PolicyContext includes what the creator's credential said.
	PolicyContext tenancy.PolicyContext `json:"policy_context,omitzero"`
}

// Bounds returns what the request binds its run to, with the policy context that came of it and of the credential.
func (r *Request) Bounds(p tenancy.PolicyContext) Bounds {
	b := Bounds{Context: r.Context, Tooling: r.Tooling, PolicyContext: p}
	if string(r.OutputSchema) != "null" {
		b.OutputSchema = r.OutputSchema
	}
	return b
}

// Summary counts what a run did.
type Summary struct {
	Steps      int `json:"steps_total"`
	ToolCalls  int `json:"tool_calls_total"`
	ModelCalls int `json:"model_calls_total"`
}

// Output is the result of a completed run.
type Output struct {
	Type      string          `json:"type"`
	Text      string          `json:"text"`
	Artifacts json.RawMessage `json:"artifacts,omitempty"`
	Truncated bool            `json:"truncated,omitempty"`
	Value     json.RawMessage `json:"value,omitempty"` // of an output of type json
	// ToolCalls are the calls of the client's tools with which the run has ended.
	ToolCalls []payload.ClientCall `json:"tool_calls,omitempty"`
}

// Error says why a run failed.
type Error struct {
	Code      string         `json:"code"`
	Message   string         `json:"message"`
	Retryable bool           `json:"retryable"`
	Details   map[string]any `json:"details"`
}

// Usage is what a run spent on models. In JSON the cost is in USD, with at most nine decimals.
type Usage struct {
	InputTokens  int64   `json:"input_tokens"`
	OutputTokens int64   `json:"output_tokens"`
	TotalTokens  int64   `json:"total_tokens"`
	CostUSD      float64 `json:"cost_usd"`
}

// Placement says where a run is executed.
type Placement struct {
	StackID       string `json:"stack_id"`
	Organization  string `json:"organization"`
	ForwardedFrom string `json:"forwarded_from,omitempty"`
	RouteID       string `json:"route_id,omitempty"`
	// Path lists the organisations of a run that is passed on; the last one executes it.
	Path []Stop `json:"path,omitempty"`
	// Phase is the state of the forwarding, for a run that another organisation executes. LastRefusal says why the target that
	// was asked last did not take the run.
	Phase       Phase    `json:"phase,omitempty"`
	LastRefusal *Refusal `json:"last_refusal,omitempty"`
	// PassedOver are the targets of the route that were passed over or left. Only the run's own tenant sees them.
	PassedOver []PassedTarget `json:"passed_over,omitempty"`
	// RedactedBy is the ruleset that redacted what the peer was sent, or "" if it was sent
	// unredacted. It is nil unless the phase is offered or accepted.
	RedactedBy *string `json:"redacted_by,omitempty"`
	// Priced says that the run has an offer's price, which is then its cost.
	Priced bool `json:"priced,omitempty"`
	// LateResult is the peer's result for a run that was given up because the peer was lost. It does not count.
	LateResult *LateResult `json:"late_result,omitempty"`
	// Superseded is set on a run from another organisation if its origin has not accepted the end that it has here.
	Superseded bool `json:"superseded,omitempty"`
}

// LateResult says how a run ended at a peer that had been given up.
type LateResult struct {
	Status      Status    `json:"status"`
	CompletedAt time.Time `json:"completed_at"`
	RemoteRunID string    `json:"remote_run_id"`
}

// Outcome is the part of a final event's payload that says how the run ended.
type Outcome struct {
	Output *Output `json:"output"`
	Error  *Error  `json:"error"`
	// Unrestored counts the placeholders that Output has in place of their values.
	Unrestored int `json:"unrestored_placeholders,omitempty"`
}

// DecodeOutcome decodes the output or the error in the payload of a final event.
func DecodeOutcome(payload []byte) (Outcome, error) {
	var o Outcome
	if err := json.Unmarshal(payload, &o); err != nil {
		return Outcome{}, err
	}
	return o, nil
}

// WaitsFor is the kind of thing that a run waits for.
type WaitsFor string

const (
	// ForWorker: all nodes that may execute the run are busy, or there is none.
	ForWorker WaitsFor = "worker"
	// ForQuota: the next step would exceed a tenant limit that frees up over time.
	ForQuota WaitsFor = "quota"
	// ForModel: the model's backend failed or is overloaded, and the call will be retried.
	ForModel WaitsFor = "model"
	// ForCall: tool calls get their outcomes from outside. The run has no worker meanwhile.
	ForCall WaitsFor = "call"
	// ForConversation: the run before in the same conversation has not ended.
	ForConversation WaitsFor = "conversation"
	// ForPeer: another organisation is to execute the run, but has not begun or does not answer.
	ForPeer WaitsFor = "peer"
)

// Waiting says what an unfinished run waits for before it can continue. Waiting for a step in progress (a model's answer, a
// tool's result) doesn't count; the journal shows that.
type Waiting struct {
	For WaitsFor `json:"for"`
	// Limit is the name of the quota, such as tool_calls_per_minute.
	Limit string `json:"limit,omitempty"`
	// Region is the only region whose nodes may take the run, if it waits for a worker.
	Region string `json:"region,omitempty"`
	// Peer is the organisation. The run's Placement has the state of the forwarding.
	Peer string `json:"peer,omitempty"`
	// RunID is the unfinished run of the conversation.
	RunID string `json:"run_id,omitempty"`
	// Calls are those that have no outcome yet.
	Calls []WaitingCall `json:"calls,omitempty"`
	// Deadline is when a run that waits for calls ends at the latest, if that is known.
	Deadline *time.Time `json:"deadline,omitempty"`
	// Until is the time of the next attempt, if it is known and in the future.
	Until *time.Time `json:"until,omitempty"`
}

// Conversation makes a run a turn of a conversation. Its model gets the messages of the runs before it.
type Conversation struct {
	ID     string `json:"id"`
	IfBusy IfBusy `json:"if_busy,omitempty"`
}

// IfBusy says what happens to a new run whose conversation has an unfinished one.
type IfBusy string

const (
	// Reject refuses the new run. It is the default.
	Reject IfBusy = "reject"
	// Enqueue lets the new run wait for its turn.
	Enqueue IfBusy = "enqueue"
	// CancelBusy cancels the unfinished run, after which it is the new run's turn.
	CancelBusy IfBusy = "cancel"
)

func (c *Conversation) validate() error {
	switch {
	case c == nil:
		return nil
	case !id.Valid(c.ID):
		return fault.Invalid("conversation.id", "conversation.id must be 1 to %d letters, digits, '.', '_' and '-'.", id.MaxLen)
	case c.IfBusy != Reject && c.IfBusy != Enqueue && c.IfBusy != CancelBusy:
		return fault.Invalid("conversation.if_busy", "if_busy must be reject, enqueue or cancel.")
	}
	return nil
}

// KeyRange returns the range of a tenant's keys that holds its runs, and the indexes of them.
func KeyRange(tenantID string) storage.Range {
	return storage.Range{From: "tenant/" + tenantID + "/run-", To: storage.PrefixEnd("tenant/" + tenantID + "/runs/")}
}

// Hash hashes texts, each preceded by its length, so that different lists of texts never produce the same input.
func Hash(texts ...string) string {
	h := sha256.New()
	for _, t := range texts {
		var size [8]byte
		binary.BigEndian.PutUint64(size[:], uint64(len(t)))
		h.Write(size[:])
		_, _ = io.WriteString(h, t)
	}
	var sum [sha256.Size]byte
	return hex.EncodeToString(h.Sum(sum[:0]))
}

// ProbeLabel is on the runs with which "agentos validate" checks a deployment.
const ProbeLabel = "agentos.validate"
