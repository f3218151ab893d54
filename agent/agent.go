package agent

import (
	"encoding/json"
	"time"

	"github.com/nexixai/agentos/agent/caller"
)

// Agent is a named configuration for runs: instructions, a model, and the tools that may be used.
type Agent struct {
	ID          string `json:"agent_id"`
	TenantID    string `json:"tenant_id"`
	Name        string `json:"name"`
	Description string `json:"description"`
	Version     string `json:"version"`
	// Revision counts the definitions that the agent has had; 0 if none were counted yet. Put sets it.
	Revision     int64           `json:"revision,omitempty"`
	Status       string          `json:"status"` // active, inactive or deprecated
	CreatedAt    time.Time       `json:"created_at"`
	UpdatedAt    time.Time       `json:"updated_at"`
	ModelRef     string          `json:"model_ref"`
	Instructions string          `json:"instructions"`
	ToolIDs      []string        `json:"tool_ids"`
	RunDefaults  json.RawMessage `json:"run_defaults"` // a run_options object
	PolicyID     string          `json:"policy_id"`
	// InputSchema is the JSON Schema of the inputs of its runs; nil means any text.
	InputSchema json.RawMessage `json:"input_schema,omitempty"`
	// OnlyTool, if set, is the tool that each run calls once with its input, without asking a model.
	OnlyTool string `json:"only_tool,omitempty"`
	// OutputSchema is the JSON Schema of the answers of its runs; nil means any text.
	OutputSchema json.RawMessage `json:"output_schema,omitempty"`
	// Temperature and ReasoningEffort are sent with its model calls; nil and "" leave them to the model.
	Temperature     *float64 `json:"temperature,omitempty"`
	ReasoningEffort string   `json:"reasoning_effort,omitempty"`
	// Timezone, if set, is the IANA time zone in which the model is told the date.
	Timezone string `json:"timezone,omitempty"`
	// MemoryOwner says whose memory the built-in tools of the agent's runs use. With "", a run that
	// has a user writes to that user's memory, and reads there first; other runs use the tenant's.
	MemoryOwner string `json:"memory_owner,omitempty"`
	// SummarizeContext makes runs summarise what no longer fits the model's context.
	SummarizeContext bool `json:"summarize_context,omitempty"`
	// RunRetentionMS is how long its runs are kept after they have ended, in milliseconds; nil means as long as the tenant's.
	RunRetentionMS *int64 `json:"run_retention_ms,omitempty"`
	// A2A says who may use the agent by the Agent2Agent protocol: Tenant or Public; "" stands for nobody.
	A2A string `json:"a2a,omitempty"`
	// PinRuns keeps each of its runs on the revision with which it was created.
	PinRuns bool `json:"pin_runs,omitempty"`
	// ManagedBy is the set of "agentos apply" that it belongs to, or "".
	ManagedBy string `json:"managed_by,omitempty"`
}

// Who sees the card that an agent has for clients of the Agent2Agent protocol: those with a key of its tenant, or everybody. Only the former can
// send it messages.
const (
	Tenant = "tenant"
	Public = "public"
)

// The owners of a memory.
const (
	TenantMemory = "tenant"
	RunMemory    = "run"
	UserMemory   = "user"
	AgentMemory  = "agent"
	// PartnerMemory gives each tenant of another organisation its own memory. This organisation's runs use the tenant's.
	PartnerMemory = "partner"
)

// Empty reports whether the agent has neither instructions nor tools, like the one that a broker defines
// for its supplier's agent.
func (a *Agent) Empty() bool { return a.Instructions == "" && len(a.ToolIDs) == 0 && a.OnlyTool == "" }

// MarshalJSON implements json.Marshaler. Members without a value are written as empty or null instead of being left out.
func (a Agent) MarshalJSON() ([]byte, error) {
	type plain Agent
	out := struct {
		plain
		PolicyID *string `json:"policy_id"`
	}{plain: plain(a)}
	if a.PolicyID != "" {
		out.PolicyID = &a.PolicyID
	}
	if len(a.RunDefaults) == 0 {
		out.RunDefaults = json.RawMessage("{}")
	}
	return json.Marshal(out)
}

// The builtin tools that let a run wait: for a person's answer, and for a time.
const (
	Ask  = "tool.ask"
	Wait = "tool.wait"
)

// Always is the approval of a tool each of whose calls needs a decision.
const Always = "always"

// The statuses of an agent. A deprecated agent still runs; the status tells users not to start relying on it.
const (
	Active     = "active"
	Inactive   = "inactive"
	Deprecated = "deprecated"
)

// DefaultModelRef is the model of an agent that doesn't name one.
const DefaultModelRef = "tier:fast"

// Tool is the definition of a tool.
type Tool struct {
	ID          string          `json:"tool_id"`
	TenantID    string          `json:"tenant_id"`
	Name        string          `json:"name"` // as models see it
	Kind        string          `json:"kind"` // builtin, http, agent or mcp
	Description string          `json:"description"`
	InputSchema json.RawMessage `json:"input_schema"`
	Idempotent  bool            `json:"idempotent"`
	// Approval is "always" if each call needs a person's approval; "" means "never".
	Approval string `json:"approval,omitempty"`
	// AutoApprove is a JSON Schema. A call whose arguments match it needs no person's approval.
	AutoApprove json.RawMessage `json:"auto_approve,omitempty"`
	// SeparateApprover says that the requester of a call may not approve it.
	SeparateApprover bool `json:"separate_approver,omitempty"`
	// WaitMS is how long a call waits for its outcome from outside at most; 0 means as long as its run may.
	WaitMS int64           `json:"wait_ms,omitempty"`
	Config json.RawMessage `json:"config"`
	// SealedSecrets are the encrypted secrets of a stored tool, whose Config has masks in their place. It
	// is empty in a tool that a kind gets to invoke. Only the node sets it, and it is never shown.
	SealedSecrets []byte `json:"sealed_secrets,omitempty"`
	// openedFrom is the SealedSecrets from which an open tool has some of its secrets, or nil.
	openedFrom []byte
	// OAuthBinding identifies what the tool's OAuth tokens are for, if its URL is sealed. Commands need
	// it, and can't derive it from the masked URL. Only the node sets it, and it is never shown.
	OAuthBinding string `json:"oauth_binding,omitempty"`
	// IgnoresOAuth marks an outside agent whose config.oauth was stored by a release that ignored it.
	// Only the node sets it, and it is never shown.
	IgnoresOAuth bool `json:"ignores_oauth,omitempty"`
	// RetryForMS is how long a call is retried while the tool is down; nil means 30 s if it is idempotent, else 0.
	RetryForMS *int64 `json:"retry_for_ms,omitempty"`
	// SendCaller tells the tool whom each call is made for, and Bind fills in arguments with that.
	SendCaller bool            `json:"send_caller,omitempty"`
	Bind       caller.Bindings `json:"bind,omitempty"`
	// Offers are the tools of a server, which is a tool of kind mcp or rest. LeftOut are those of its tools that can't be used, with the reasons.
	Offers  []Offer   `json:"offers,omitempty"`
	LeftOut []LeftOut `json:"left_out,omitempty"`
	// Card is the pinned card of an outside agent, and nil for any other tool.
	Card *Card `json:"card,omitempty"`
	// Server is the id of the server that offers this tool. Such tools aren't stored, but follow from what is stored of their server.
	Server string `json:"server,omitempty"`
	// Paths has, for an operation of a REST API, the path templates that the API has for its method.
	Paths []string `json:"-"`
	// Writes is set for an operation of a REST API whose method may change something, even if it is idempotent.
	Writes bool `json:"-"`
	// BoundNames has all names that a REST operation's tool binds, also those that the operation lacks.
	BoundNames []string `json:"-"`
	// InheritsRule says that AutoApprove is the rule of the whole server, and wasn't written for this tool.
	InheritsRule bool `json:"-"`
	// ManagedBy is the set of "agentos apply" that it belongs to, or "".
	ManagedBy string `json:"managed_by,omitempty"`
	// CreatedAt and UpdatedAt are zero for tools that aren't stored, and for those that were stored without dates.
	CreatedAt time.Time `json:"created_at,omitzero"`
	UpdatedAt time.Time `json:"updated_at,omitzero"`
}

// MarshalJSON implements json.Marshaler. If the tool has no configuration, an empty one is written.
func (t Tool) MarshalJSON() ([]byte, error) {
	type plain Tool
	if len(t.Config) == 0 {
		t.Config = json.RawMessage("{}")
	}
	return json.Marshal(plain(t))
}

// builtin is the kind of the tools that every tenant has and nobody can change.
const builtin = "builtin"

// RunDefaults are an agent's default run options; nil means the platform's default.
type RunDefaults struct {
	Priority     *string `json:"priority,omitempty"`
	TimeoutMS    *int64  `json:"timeout_ms,omitempty"`
	MaxSteps     *int    `json:"max_steps,omitempty"`
	StreamEvents *bool   `json:"stream_events,omitempty"`
	MaxWaitMS    *int64  `json:"max_wait_ms,omitempty"`

	MaxParallelCalls *int `json:"max_parallel_calls,omitempty"`
	MaxHops          *int `json:"max_hops,omitempty"`

	MaxCostUSD *float64 `json:"max_cost_usd,omitempty"`
	MaxTokens  *int64   `json:"max_tokens,omitempty"`
}
