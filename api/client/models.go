package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"time"

	"github.com/nexixai/agentos/internal/sse"
)

// Model is one model of one backend.
type Model struct {
	ID                  string   `json:"model_id"` // "backend/model"
	Provider            string   `json:"provider"`
	Capabilities        []string `json:"capabilities"`       // chat, embed
	UnsupportedInputs   []string `json:"unsupported_inputs"` // of image, file and tools, those that the model is known not to take
	MaxOutputTokens     int64    `json:"max_output_tokens"`
	ContextWindowTokens int64    `json:"context_window_tokens"`
	Tiers               []string `json:"tiers"`
	// Unpriced means that no price is known for the model. A call is charged by the cost or the model
	// that its response names, or else the default price.
	Unpriced bool `json:"unpriced,omitempty"`
	// Replaces is the retired model in whose place this one serves the automatic tiers, or "".
	Replaces string `json:"replaces,omitempty"`
	// Price is nil if the node doesn't report it.
	Price *ListPrice `json:"price,omitempty"`
}

// ListPrice is the price of a million tokens in US dollars, without cache or long context.
type ListPrice struct {
	Input  float64 `json:"input_usd_per_million"`
	Output float64 `json:"output_usd_per_million"`
}

// Models lists the models that the tenant may use.
func (c *Client) Models() *List[Model] {
	return &List[Model]{c: c, path: "/v1/models", plural: "models"}
}

// GetModel returns one model by its full name.
func (c *Client) GetModel(ctx context.Context, modelID string) (*Model, error) {
	return get[Model](ctx, c, "model", "/v1/models/{model_id}", modelID)
}

// RouteTaken says which backend, model and node answered.
type RouteTaken struct {
	Backend      string `json:"backend"`
	Model        string `json:"model"`
	Node         string `json:"node"`
	FallbackUsed bool   `json:"fallback_used"`
	Attempts     []struct {
		Backend string `json:"backend"`
		Model   string `json:"model"`
		Code    Code   `json:"code"`
	} `json:"attempts"`
	// Ignored names the request's parameters that the model didn't get.
	Ignored []string `json:"ignored_fields,omitempty"`
}

// Message is one turn of a conversation, in OpenAI's form.
type Message struct {
	Role       string     `json:"role"` // system, user, assistant or tool
	Content    string     `json:"content"`
	Name       string     `json:"name,omitempty"`
	ToolCalls  []ToolCall `json:"tool_calls,omitempty"`
	ToolCallID string     `json:"tool_call_id,omitempty"`
}

// ToolCall is a call that a model asks for.
type ToolCall struct {
	Index    int    `json:"index,omitempty"` // in streamed parts: which call the part belongs to
	ID       string `json:"id,omitempty"`
	Type     string `json:"type,omitempty"` // "function"
	Function struct {
		Name      string `json:"name,omitempty"`
		Arguments string `json:"arguments"` // JSON, as text
	} `json:"function"`
	// ExtraContent is opaque data of the model's vendor. Send it back unchanged with the call.
	ExtraContent *json.RawMessage `json:"extra_content,omitempty"`
}

// ChatRequest is a chat request in OpenAI's form. Model is a tier ("tier:fast"), a model's id or "backend/model".
type ChatRequest struct {
	Model          string          `json:"model"`
	Messages       []Message       `json:"messages"`
	Tools          json.RawMessage `json:"tools,omitempty"`
	ToolChoice     json.RawMessage `json:"tool_choice,omitempty"`
	MaxTokens      int             `json:"max_tokens,omitempty"`
	Temperature    *float64        `json:"temperature,omitempty"`
	TopP           *float64        `json:"top_p,omitempty"`
	Stop           []string        `json:"stop,omitempty"`
	Seed           *int64          `json:"seed,omitempty"`
	ResponseFormat json.RawMessage `json:"response_format,omitempty"`
	User           string          `json:"user,omitempty"`
}

// ChatUsage is the number of tokens that a chat used, in OpenAI's form.
type ChatUsage struct {
	PromptTokens     int64 `json:"prompt_tokens"`
	CompletionTokens int64 `json:"completion_tokens"`
	TotalTokens      int64 `json:"total_tokens"`
	// The details are zero unless the backend used its cache, or the model reasoned.
	PromptTokensDetails     PromptTokensDetails     `json:"prompt_tokens_details,omitzero"`
	CompletionTokensDetails CompletionTokensDetails `json:"completion_tokens_details,omitzero"`
}

// PromptTokensDetails counts the input tokens that a backend read from and wrote to its cache.
type PromptTokensDetails struct {
	CachedTokens     int64 `json:"cached_tokens"`
	CacheWriteTokens int64 `json:"cache_write_tokens,omitempty"`
}

// CompletionTokensDetails counts the output tokens that a model used for reasoning.
type CompletionTokensDetails struct {
	ReasoningTokens int64 `json:"reasoning_tokens"`
}

// ChatAnswer is a complete answer, or one part of a streamed one. In a part, Delta is set instead of Message, and the last part
// contains usage, policy outcome and route.
type ChatAnswer struct {
	ID      string `json:"id"`
	Model   string `json:"model"`
	Created int64  `json:"created"`
	Choices []struct {
		Index        int     `json:"index"`
		Message      Message `json:"message"`
		Delta        Message `json:"delta"`
		FinishReason string  `json:"finish_reason"`
	} `json:"choices"`
	Usage         *ChatUsage     `json:"usage"`
	PolicyOutcome *PolicyOutcome `json:"policy_outcome"`
	Route         *RouteTaken    `json:"route"`
	LatencyMS     int64          `json:"latency_ms"`
	CorrelationID string         `json:"correlation_id"`
}

const chatPath = "/v1/chat/completions"

// Chat calls a model and returns its complete answer.
func (c *Client) Chat(ctx context.Context, req ChatRequest) (*ChatAnswer, error) {
	return whole[ChatAnswer](ctx, c, Request{Method: http.MethodPost, Path: chatPath, Body: req, Slow: true})
}

// ChatStream calls a model and yields its answer part by part. It ends without an error only if the answer is complete. If the
// connection breaks, the error is ErrCut; if the node ends the answer, it is the node's error.
func (c *Client) ChatStream(ctx context.Context, req ChatRequest) iter.Seq2[*ChatAnswer, error] {
	return func(yield func(*ChatAnswer, error) bool) {
		if err := c.chatStream(ctx, req, yield); err != nil {
			yield(nil, err)
		}
	}
}

func (c *Client) chatStream(ctx context.Context, req ChatRequest, yield func(*ChatAnswer, error) bool) error {
	body, err := json.Marshal(struct {
		ChatRequest
		Stream        bool            `json:"stream"`
		StreamOptions map[string]bool `json:"stream_options"`
	}{req, true, map[string]bool{"include_usage": true}})
	if err != nil {
		return err
	}
	resp, err := c.stream(ctx, Request{Method: http.MethodPost, Path: chatPath}, body)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	frames := sse.NewReader(resp.Body, maxFrame)
	for {
		f, err := frames.Next()
		if errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
		if err != nil {
			return fmt.Errorf("%w: %w", ErrCut, withCause(ctx, err))
		}
		if bytes.Equal(f.Data, []byte("[DONE]")) {
			return nil
		}
		if refused := decodeError(f.Data); refused != nil {
			return refused
		}
		piece := new(ChatAnswer)
		if err := json.Unmarshal(f.Data, piece); err != nil {
			return fmt.Errorf("POST %s: failed to decode a response chunk: %w", chatPath, err)
		}
		if !yield(piece, nil) {
			return nil
		}
	}
}

// EmbedRequest asks for embeddings, in OpenAI's form.
type EmbedRequest struct {
	Model      string   `json:"model"`
	Input      []string `json:"input"`
	Dimensions int      `json:"dimensions,omitempty"`
}

// EmbedAnswer holds one vector for each input.
type EmbedAnswer struct {
	Model string `json:"model"`
	Data  []struct {
		Index     int       `json:"index"`
		Embedding []float32 `json:"embedding"`
	} `json:"data"`
	Usage         ChatUsage      `json:"usage"`
	PolicyOutcome *PolicyOutcome `json:"policy_outcome"`
	Route         *RouteTaken    `json:"route"`
	LatencyMS     int64          `json:"latency_ms"`
}

// Embed returns the embeddings of texts.
func (c *Client) Embed(ctx context.Context, req EmbedRequest) (*EmbedAnswer, error) {
	return whole[EmbedAnswer](ctx, c, Request{Method: http.MethodPost, Path: "/v1/embeddings", Body: req, Slow: true})
}

// InvokeRequest is a model call in the canonical envelope.
type InvokeRequest struct {
	RequestID    string             `json:"request_id,omitempty"`
	Operation    string             `json:"operation"` // chat or embed
	ModelRef     string             `json:"model_ref,omitempty"`
	Requirements ModelRequirements  `json:"requirements,omitzero"`
	Input        json.RawMessage    `json:"input"`
	Generation   GenerationSettings `json:"generation,omitzero"`
}

// ModelRequirements restrict the routes that a call may take; zero means no limit.
type ModelRequirements struct {
	MaxLatencyMS     int64   `json:"max_latency_ms,omitempty"`
	MaxCostUSD       float64 `json:"max_cost_usd,omitempty"`
	MinContextTokens int64   `json:"min_context_tokens,omitempty"`
}

// GenerationSettings control how the model generates its answer; nil leaves a setting to the model.
type GenerationSettings struct {
	Temperature     *float64 `json:"temperature,omitempty"`
	TopP            *float64 `json:"top_p,omitempty"`
	MaxOutputTokens *int64   `json:"max_output_tokens,omitempty"`
}

// InvokeAnswer is the response to a model call in the canonical envelope.
type InvokeAnswer struct {
	RequestID     string          `json:"request_id"`
	Status        string          `json:"status"` // ok or error
	Output        json.RawMessage `json:"output"`
	Usage         Spent           `json:"usage"`
	LatencyMS     int64           `json:"latency_ms"`
	PolicyOutcome PolicyOutcome   `json:"policy_outcome"`
	Route         RouteTaken      `json:"route"`
}

// Invoke makes a model call in the canonical envelope.
func (c *Client) Invoke(ctx context.Context, req InvokeRequest) (*InvokeAnswer, error) {
	return request[InvokeAnswer](ctx, c, Request{Method: http.MethodPost, Path: "/v1/models:invoke", Body: map[string]any{"request": req}, Slow: true}, "response")
}

// Explanation describes what a model call would do.
type Explanation struct {
	Decision struct {
		ModelRef   string `json:"model_ref"`
		Candidates []struct {
			Backend string   `json:"backend"`
			Model   string   `json:"model"`
			Chosen  bool     `json:"chosen"`
			Order   int      `json:"order"`
			Reasons []Reason `json:"reasons"`
		} `json:"candidates"`
	} `json:"decision"`
	PolicyOutcome PolicyOutcome `json:"policy_outcome"`
	Reservation   struct {
		Tokens  int64   `json:"tokens"`
		CostUSD float64 `json:"cost_usd"`
	} `json:"reservation"`
}

// Explain returns what Invoke would do, without calling a model.
func (c *Client) Explain(ctx context.Context, req InvokeRequest) (*Explanation, error) {
	return change[Explanation](ctx, c, http.MethodPost, "explanation", "/v1/models:explain", map[string]any{"request": req})
}

// UsageQuery selects the usage to sum up; the zero value means this month, by day.
type UsageQuery struct {
	// TenantID lets a platform administrator read another tenant's usage; "" means the key's own tenant.
	TenantID string
	Window   string // day or month
	From, To time.Time
	GroupBy  []string // window, principal, agent, model, operation
}

// Usage is a report of what a tenant spent.
type Usage struct {
	From    time.Time `json:"from"`
	To      time.Time `json:"to"`
	Window  string    `json:"window"`
	GroupBy []string  `json:"group_by"`
	Rows    []struct {
		Group    map[string]string `json:"group"`
		Requests int64             `json:"requests"`
		Spent
	} `json:"rows"`
	Budgets []Budget `json:"budgets"`
	Sales   []Sale   `json:"sales"`
	// FirstDay and LastDay are the UTC days that the report covers.
	FirstDay string `json:"first_day,omitempty"`
	LastDay  string `json:"last_day,omitempty"`
}

// Sale is what a partner's tenant was charged for priced runs of one agent.
type Sale struct {
	Window          string  `json:"window,omitempty"` // only in a report by window
	Organization    string  `json:"organization"`
	PartnerTenantID string  `json:"partner_tenant_id"`
	AgentID         string  `json:"agent_id"`
	Runs            int64   `json:"runs"`
	ChargedUSD      float64 `json:"charged_usd"`
}

// Budget is one budget in its current window. Spent doesn't include Reserved.
type Budget struct {
	Level    string    `json:"level"`
	Unit     string    `json:"unit"` // tokens or usd
	Window   string    `json:"window"`
	Limit    float64   `json:"limit"`
	Spent    float64   `json:"spent"`
	Reserved float64   `json:"reserved"`
	ResetsAt time.Time `json:"resets_at"`
	// SellerTenantID is the tenant of the same cluster that has set a grant's budget.
	SellerTenantID string `json:"seller_tenant_id,omitempty"`
}
