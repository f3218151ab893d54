// Package model is Stack B: governed access to models. Its Gateway runs the stages of a call in order: policy, budget,
// route, provider, policy, meter, settle. Its subpackages are the stages and the providers.
package model

import (
	"context"
	"encoding/json"

	"github.com/nexixai/agentos/internal/memo"
)

// Message is one turn of a conversation.
type Message struct {
	Role       string     `json:"role"` // system, user, assistant or tool
	Content    string     `json:"content"`
	Name       string     `json:"name,omitempty"`
	ToolCalls  []ToolCall `json:"tool_calls,omitempty"`
	ToolCallID string     `json:"tool_call_id,omitempty"` // for a tool message: the call that it answers
	// Refused is set on an answer whose Content says why the model declines to answer.
	Refused bool `json:"-"`
	// StopSequence is the stop sequence that ended an answer, if the backend names it.
	StopSequence string `json:"-"`
	// Reasoning is what the model thought before it answered, as far as its vendor shows it. Other vendors' models don't get it.
	Reasoning string `json:"reasoning_content,omitempty"`
	// Vendor is set on an assistant message whose vendor wants something back with the next call.
	Vendor *VendorState `json:"vendor_state,omitempty"`
	// Files are what the message has beside its text. Models get them before the text.
	Files []File `json:"files,omitempty"`
	// Restored lists the values that policy has restored in Content.
	Restored []Restored `json:"-"`
	// Placeholder is set in the answer to a run if Content still has a placeholder.
	Placeholder *KeptPlaceholder `json:"-"`
	// Cache are the caller's cache marks in this message, in order.
	Cache []CacheMark `json:"-"`
	// Parts has the boundaries and the order of the message's blocks, if it has several. Read it with Layout.
	Parts []Part `json:"-"`
	// Failed is set on the result of a tool that has failed. Content says so too, before its first part.
	Failed bool `json:"-"`
	// Note is set if the node has written Content in the place of an answer. See NotesAsUser.
	Note bool `json:"-"`
	// Commentary has the texts of an answer that the model has labelled as remarks on its work. It is
	// only set if the request has KeepCommentary.
	Commentary []string `json:"-"`
}

// VendorState is what the vendor of an assistant message wants back, unchanged, when the conversation continues: its own ids of tool
// calls, signed or encrypted reasoning, fields that nobody else knows. Only adapters of the same Dialect read it, and policy never edits
// it, because a changed signature is refused. It is never shown to readers of a run.
type VendorState struct {
	Dialect string          `json:"dialect"` // the adapter's name for the format of Data, such as "anthropic"
	Data    json.RawMessage `json:"data"`
	// Quotes is set if Data repeats the message's Reasoning as a client sent it. Policy drops such a
	// state when it changes the Reasoning.
	Quotes bool `json:"-"`
	// Untrusted is set if a client has sent the state, and so may have written it. Policy scans such a
	// state, and drops it if it has anything to redact.
	Untrusted bool `json:"-"`
}

// ToolCall is a model's request to use a tool.
type ToolCall struct {
	ID        string          `json:"tool_call_id"`
	ToolID    string          `json:"tool_id,omitempty"` // "" if the model named a tool that was not offered
	Name      string          `json:"name"`              // as models see it
	Arguments json.RawMessage `json:"arguments"`         // a JSON object
	// Restored lists the values that policy has restored in Arguments.
	Restored []Restored `json:"-"`
	// Placeholder is set in the answer to a run if Arguments still have a placeholder.
	Placeholder *KeptPlaceholder `json:"-"`
}

// Tool is a tool offered to a model.
type Tool struct {
	ID          string          `json:"tool_id"`
	Name        string          `json:"name"`
	Description string          `json:"description,omitempty"`
	InputSchema json.RawMessage `json:"input_schema,omitempty"`
	// Strict requires arguments to follow InputSchema exactly.
	Strict bool `json:"strict,omitempty"`
	// Cache is the caller's cache mark after this tool, or "".
	Cache CacheTTL `json:"-"`
}

// Requirements restrict which routes a call may take. Zero means no restriction.
type Requirements struct {
	MaxLatencyMS     int64   `json:"max_latency_ms,omitempty"`
	MaxCostUSD       float64 `json:"max_cost_usd,omitempty"`
	MinContextTokens int64   `json:"min_context_tokens,omitempty"`
}

// ChatRequest is one call of a chat model, in a vendor-neutral form.
type ChatRequest struct {
	RequestID    string       `json:"request_id"`
	ModelRef     string       `json:"model_ref"` // "tier:fast", a model id, or "backend/model"
	Messages     []Message    `json:"messages"`
	Tools        []Tool       `json:"tools,omitempty"`
	ToolChoice   string       `json:"tool_choice,omitempty"` // auto, none, required, or a tool's name
	Requirements Requirements `json:"requirements"`
	// ParallelToolCalls says whether one answer may have several tool calls; nil leaves it to the model.
	ParallelToolCalls *bool `json:"parallel_tool_calls,omitempty"`
	// FinalFormat is a ResponseFormat for the answer that follows the tool calls. The messages ask for it
	// too, so a backend ignores it unless its models can still call tools while it is enforced.
	FinalFormat json.RawMessage `json:"-"`
	// FormatDescribed means that the instructions already have the schema of the answer.
	FormatDescribed bool `json:"-"`
	// Generation settings; nil means the model's default.
	Temperature     *float64 `json:"temperature,omitempty"`
	TopP            *float64 `json:"top_p,omitempty"`
	MaxOutputTokens *int64   `json:"max_output_tokens,omitempty"`
	Stop            []string `json:"stop,omitempty"`
	Seed            *int64   `json:"seed,omitempty"`
	// Only some backends have the following settings. See Trace.Ignored.
	TopK             *int64   `json:"top_k,omitempty"`
	FrequencyPenalty *float64 `json:"frequency_penalty,omitempty"`
	PresencePenalty  *float64 `json:"presence_penalty,omitempty"`
	Verbosity        string   `json:"verbosity,omitempty"`
	// ReasoningSummary asks for the model's thoughts: "auto", "concise" or "detailed"; "none" declines them.
	ReasoningSummary string `json:"reasoning_summary,omitempty"`
	// PromptCacheKey groups requests that begin alike, for the vendor's prompt cache.
	PromptCacheKey string `json:"prompt_cache_key,omitempty"`
	// ReasoningEffort says how long a model should think, in its vendor's words, such as "low". Backends without such a setting ignore it.
	ReasoningEffort string          `json:"reasoning_effort,omitempty"`
	ResponseFormat  json.RawMessage `json:"response_format,omitempty"`
	// ThinkingBudget is the number of tokens for which ReasoningEffort stands, or 0. Models that take a number get it.
	ThinkingBudget int64 `json:"-"`
	// EffortOnly means that ReasoningEffort doesn't turn thinking on, where a vendor has a switch for each.
	EffortOnly bool `json:"-"`
	// OmitReasoning means that the sink has no use for thoughts, so that another model may still answer after them.
	OmitReasoning bool `json:"-"`
	// KeepCommentary asks for commentary as such. Otherwise it is text if a tool call follows, and else reasoning.
	KeepCommentary bool `json:"-"`
	// Recurring means that later calls will have the same instructions. The gateway sets it for runs.
	Recurring bool `json:"-"`
	// Memo lets the node's own stages reuse their work on the texts of a run's earlier calls. It may be
	// nil, and never changes a result.
	Memo *memo.Memo `json:"-"`
	// Buyer is set if the answer goes to a peer or a customer.
	Buyer *Buyer `json:"-"`
}

// Delta is one fragment of a streamed answer.
type Delta struct {
	Text string
	// Reasoning is a fragment of what the model thinks before it answers.
	Reasoning string
	// ToolCall is set on fragments of a tool call; its Index identifies the call.
	ToolCall *ToolCallDelta
	// Commentary is one whole element of Message.Commentary.
	Commentary string
	// Refusal means that Text says why the model declines to answer.
	Refusal bool
	// NewPart means that Text begins another block than the text before it.
	NewPart bool
	// Vendor is the vendor's state of the answer so far. It comes with the first text or tool call
	// after reasoning, and replaces any earlier one.
	Vendor *VendorState
	// Start is set by the gateway on the first fragment.
	Start *Start
}

// Start is what is known about a call when its answer begins.
type Start struct {
	// Input has the backend's counts of the input, or else an estimate.
	Input Usage
	// Ignored is the same as in RouteTaken.
	Ignored []string
}

// ToolCallDelta is a fragment of a tool call.
type ToolCallDelta struct {
	Index     int
	ID, Name  string // set on the first fragment
	Arguments string // text to be appended
	// Early, on a provider's first fragment of a call, allows passing the call on before the answer
	// ends: whatever the vendor wants back with it has been in Delta.Vendor. The gateway sets it on
	// all fragments that it passes on so. They come call by call; all other calls follow at the end.
	Early bool
}

// Usage counts the tokens of one call.
type Usage struct {
	InputTokens  int64 `json:"input_tokens"`
	OutputTokens int64 `json:"output_tokens"`
	TotalTokens  int64 `json:"total_tokens"`
	// CachedInputTokens is the part of InputTokens that the backend read from its cache, at a lower price.
	CachedInputTokens int64 `json:"cached_input_tokens,omitempty"`
	// CacheWriteTokens is the part of InputTokens that the backend wrote to its cache, at a price of its own.
	CacheWriteTokens int64 `json:"cache_write_tokens,omitempty"`
	// LongCacheWriteTokens is the part of CacheWriteTokens that is cached for CacheLong. It only affects the cost.
	LongCacheWriteTokens int64 `json:"-"`
	// ReasoningTokens is the part of OutputTokens that the model used for thinking.
	ReasoningTokens int64 `json:"reasoning_tokens,omitempty"`
	// CostNUSD is the cost of the call in nano-dollars.
	CostNUSD int64 `json:"cost_nusd"`
	// Estimated is set if the backend did not report usage and the node estimated it, or if the model has no price.
	Estimated bool `json:"estimated,omitempty"`
}

// ChatResponse is a provider's complete answer. If a call fails after part of the output has arrived, that part is returned
// together with the error, so that it can be billed.
type ChatResponse struct {
	Message      Message
	FinishReason string // stop, length, tool_calls or content_filter
	// Usage is nil if the backend did not report it.
	Usage *Usage
}

// EmbedRequest is a request for embedding vectors.
type EmbedRequest struct {
	RequestID string   `json:"request_id"`
	ModelRef  string   `json:"model_ref"`
	Texts     []string `json:"texts"`
	// Requirements restrict which routes the call may take.
	Requirements Requirements `json:"requirements"`
	// Dimensions requests shorter vectors; 0 means the model's own size.
	Dimensions int `json:"dimensions,omitempty"`
}

// EmbedResponse holds one vector for each text, in order.
type EmbedResponse struct {
	Vectors [][]float32
	Usage   *Usage
	Billing Billing
}

// Info describes one model of a backend.
type Info struct {
	ID           string   `json:"model_id"` // "backend/model"
	Backend      string   `json:"provider"`
	Model        string   `json:"-"`
	OwnedBy      string   `json:"-"`
	Capabilities []string `json:"capabilities"` // chat, embed
	// UnsupportedInputs are the kinds of input, such as InputImage, that the model is known not to take. Services refuse others, too.
	UnsupportedInputs   []string `json:"unsupported_inputs,omitempty"`
	MaxOutputTokens     int64    `json:"max_output_tokens,omitempty"`
	ContextWindowTokens int64    `json:"context_window_tokens,omitempty"`
	Tiers               []string `json:"tiers,omitempty"`
	Created             int64    `json:"-"` // Unix seconds
	// Unpriced is set in the API's lists for a model without a price. It costs what its Billing says,
	// or else the default price.
	Unpriced bool `json:"unpriced,omitempty"`
	// Price is set in the API's lists.
	Price *ListPrice `json:"price,omitempty"`
	// Replaces is the retired model ("backend/model") in whose place this one serves the automatic tiers, or "".
	Replaces string `json:"replaces,omitempty"`
	// Shutdown is the day on which the service retires the model, as YYYY-MM-DD, or "" if none is known.
	Shutdown string `json:"-"`
	// Placeholder is set for models that only stand in for real ones. They serve a tier only for tenants who may use no real model of it.
	Placeholder bool `json:"-"`
	// NamedOnly is set for a model that serves only the calls and the tiers that name it.
	NamedOnly bool `json:"-"`
	// ShowsReasoning says that a stream has all of the model's output, so that the node can count it.
	ShowsReasoning bool `json:"-"`
	// Local is set if a server that can pass calls on to a hosted service says that it runs the model itself.
	Local bool `json:"-"`
}

// ListPrice is the price of a million tokens in US dollars, without cache or long context.
type ListPrice struct {
	Input  float64 `json:"input_usd_per_million"`
	Output float64 `json:"output_usd_per_million"`
}

// Provider is the interface to a model backend. Implementations must be safe for concurrent use, return promptly when ctx ends,
// map their failures to fault codes (Unavailable, RateLimited with RetryAfter, Timeout, InvalidRequest, Internal), and never log
// content.
type Provider interface {
	// Name returns the backend's name, which is the first part of a full model id.
	Name() string
	// Chat calls model, whose name doesn't include the backend. If sink is not nil, it is called in order for each fragment of
	// the answer as it arrives; an error from sink stops the call and is returned.
	Chat(ctx context.Context, model string, req *ChatRequest, sink func(Delta) error) (*ChatResponse, error)
	// Embed returns a vector for each text.
	Embed(ctx context.Context, model string, req *EmbedRequest) (*EmbedResponse, error)
	// Models returns the models that the backend serves.
	Models(ctx context.Context) ([]Info, error)
	// Health returns nil if the backend responds.
	Health(ctx context.Context) error
}

// The possible policy decisions.
const (
	Allowed  = "allowed"
	Blocked  = "blocked"
	Redacted = "redacted"
)

// PolicyOutcome says what policy did to a call. Its lists are never nil; they are shared and must not be modified.
type PolicyOutcome struct {
	Decision   string      `json:"decision"` // allowed, blocked or redacted
	Reasons    []string    `json:"reasons"`
	Redactions []Redaction `json:"redactions"`
	// Unrestored counts the placeholders that the answer's text has in place of their values.
	Unrestored int `json:"unrestored_placeholders,omitempty"`
}

// Redaction is one replaced span. Start and End are byte offsets into the text before redaction.
type Redaction struct {
	Type        string `json:"type"`
	Path        string `json:"path"`
	Start       int    `json:"start"`
	End         int    `json:"end"`
	Replacement string `json:"replacement"`
}

// RouteTaken identifies the backend that answered and the attempts before it.
type RouteTaken struct {
	Backend      string    `json:"backend"`
	Model        string    `json:"model"`
	Node         string    `json:"node"`
	FallbackUsed bool      `json:"fallback_used"`
	Attempts     []Attempt `json:"attempts,omitempty"`
	// Ignored names the request's parameters that the model didn't get.
	Ignored []string `json:"ignored_fields,omitempty"`
}

// Attempt is a failed attempt at one backend.
type Attempt struct {
	Backend string `json:"backend"`
	Model   string `json:"model"`
	Code    string `json:"code"`
}

// CacheTTL is how long a vendor keeps a prefix of a request in its prompt cache.
type CacheTTL string

// The lifetimes that vendors offer. The empty one stands for no cache mark.
const (
	CacheShort CacheTTL = "5m"
	CacheLong  CacheTTL = "1h"
)

// CacheMark asks a vendor to cache a request up to a point in a message. Backends without explicit
// prompt caching ignore it.
type CacheMark struct {
	TTL CacheTTL
	// Before is the beginning of the text that follows the mark; "" puts the mark at the end of the
	// message. It finds the place again if policy has changed the text, and is never sent.
	Before string
	// Offset is where that text began in Content, in bytes.
	Offset int
}

type tenantKey struct{}

// WithTenant returns a context for a provider call that is made for the given tenant.
func WithTenant(ctx context.Context, tenantID string) context.Context {
	return context.WithValue(ctx, tenantKey{}, tenantID)
}

// TenantOf returns the tenant for which the gateway calls a provider, or "" if there is none.
// A provider that keeps state between calls uses it to keep tenants apart.
func TenantOf(ctx context.Context) string {
	tenantID, _ := ctx.Value(tenantKey{}).(string)
	return tenantID
}
