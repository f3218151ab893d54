package models

import (
	"encoding/json"
	"maps"
	"net/http"

	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

func requestID(given string) string {
	if given != "" {
		return given
	}
	return id.New(id.Request)
}

// withEmptyLists replaces nil lists in an outcome with empty lists, so that a list is never encoded
// as null.
func withEmptyLists(o model.PolicyOutcome) model.PolicyOutcome {
	if o.Reasons == nil {
		o.Reasons = []string{}
	}
	if o.Redactions == nil {
		o.Redactions = []model.Redaction{}
	}
	return o
}

// invocationRequest is the canonical envelope of a model call.
type invocationRequest struct {
	Request *struct {
		RequestID    string             `json:"request_id"`
		Operation    string             `json:"operation"`
		ModelRef     string             `json:"model_ref"`
		Requirements model.Requirements `json:"requirements"`
		Input        json.RawMessage    `json:"input"`
		Generation   struct {
			Temperature     *float64 `json:"temperature"`
			TopP            *float64 `json:"top_p"`
			MaxOutputTokens *int64   `json:"max_output_tokens"`
		} `json:"generation"`
	} `json:"request"`
}

type chatInput struct {
	Messages   []model.Message `json:"messages"`
	Tools      []model.Tool    `json:"tools"`
	ToolChoice string          `json:"tool_choice"`
}

type embedInput struct {
	Texts          []string `json:"texts"`
	EncodingFormat string   `json:"encoding_format"`
}

// chatRequest turns the envelope into a chat request.
func (h Handler) chatRequest(v *invocationRequest) (*model.ChatRequest, error) {
	r := v.Request
	var in chatInput
	if err := h.DecodePart("request.input", r.Input, &in); err != nil {
		return nil, err
	}
	for i := range in.Messages {
		if len(in.Messages[i].Files) > 0 && !h.Auth.Has(tenancy.RunsRead) {
			return nil, fault.New(fault.Forbidden,
				"The credential lacks the scope %s, which is required to use files in messages.",
				tenancy.RunsRead).With("scope", string(tenancy.RunsRead))
		}
	}
	return &model.ChatRequest{
		RequestID: requestID(r.RequestID), ModelRef: r.ModelRef,
		Messages: in.Messages, Tools: in.Tools, ToolChoice: in.ToolChoice, Requirements: r.Requirements,
		Temperature: r.Generation.Temperature, TopP: r.Generation.TopP, MaxOutputTokens: r.Generation.MaxOutputTokens,
	}, h.checkFileOwners(in.Messages)
}

func (h Handler) readInvocation() (*invocationRequest, error) {
	var v invocationRequest
	if err := h.DecodeBody(&v); err != nil {
		return nil, err
	}
	switch {
	case v.Request == nil:
		return nil, fault.Invalid("request", "The body must have the form {\"request\": {…}}.")
	case v.Request.Operation != model.OpChat && v.Request.Operation != model.OpEmbed:
		return nil, fault.Invalid("request.operation", "request.operation must be chat or embed.")
	case v.Request.Input == nil:
		return nil, fault.Invalid("request.input", "request.input is missing.")
	}
	h.defaultRequestID(&v.Request.RequestID)
	return &v, nil
}

// usageInDollars is a usage with its cost in dollars, as the API returns it.
type usageInDollars struct {
	InputTokens  int64   `json:"input_tokens"`
	OutputTokens int64   `json:"output_tokens"`
	TotalTokens  int64   `json:"total_tokens"`
	CostUSD      float64 `json:"cost_usd"`
	CachedInput  int64   `json:"cached_input_tokens,omitempty"`
	CacheWrite   int64   `json:"cache_write_tokens,omitempty"`
	Reasoning    int64   `json:"reasoning_tokens,omitempty"`
	Estimated    bool    `json:"estimated,omitempty"`
}

func inDollars(u model.Usage) usageInDollars {
	return usageInDollars{
		u.InputTokens, u.OutputTokens, u.TotalTokens, quota.USD(u.CostNUSD),
		u.CachedInputTokens, u.CacheWriteTokens, u.ReasoningTokens, u.Estimated,
	}
}

// invocationResponse is the response to a model call in the canonical envelope.
type invocationResponse struct {
	RequestID     string              `json:"request_id"`
	Status        string              `json:"status"`
	Output        any                 `json:"output"`
	Usage         usageInDollars      `json:"usage"`
	LatencyMS     int64               `json:"latency_ms"`
	PolicyOutcome model.PolicyOutcome `json:"policy_outcome"`
	Route         model.RouteTaken    `json:"route"`
}

// inEnvelope changes the field that a gateway's error names to its path in the envelope.
func inEnvelope(err error) error {
	if err == nil {
		return nil
	}
	f := fault.Of(err)
	field, _ := f.Details["field"].(string)
	switch field {
	case "messages", "tools", "tool_choice":
		field = "request.input." + field
	case "temperature", "top_p", "max_output_tokens":
		field = "request.generation." + field
	case "requirements.max_latency_ms", "requirements.max_cost_usd", "requirements.min_context_tokens":
		field = "request." + field
	case "input":
		field = "request.input.texts"
	case "model":
		field = "request.model_ref"
	default:
		return err
	}
	moved := *f
	moved.Details = maps.Clone(f.Details)
	moved.Details["field"] = field
	return &moved
}

// InvokeModel serves a chat or embedding request in the canonical envelope.
func (h Handler) InvokeModel() error {
	v, err := h.readInvocation()
	if err != nil {
		return err
	}
	caller, err := h.ModelCaller()
	if err != nil {
		return err
	}
	var out invocationResponse
	if v.Request.Operation == model.OpEmbed {
		out, err = h.invokeEmbed(v, caller)
	} else {
		out, err = h.invokeChat(v, caller)
	}
	if err != nil {
		return inEnvelope(err)
	}
	return h.Reply(http.StatusOK, reply.Of("response", out), reply.Of("traceparent", h.Traceparent))
}

func (h Handler) invokeChat(v *invocationRequest, caller model.Caller) (invocationResponse, error) {
	req, err := h.chatRequest(v)
	if err != nil {
		return invocationResponse{}, err
	}
	distrustStates(req)
	r, err := h.services.Models.Chat(h.Context(), caller, req, nil)
	if err != nil {
		return invocationResponse{}, err
	}
	return invocationResponse{
		RequestID: req.RequestID, Status: "ok", Usage: inDollars(r.Usage), LatencyMS: r.LatencyMS,
		PolicyOutcome: withEmptyLists(r.PolicyOutcome), Route: r.Route,
		Output: chatOutputOf(r),
	}, nil
}

// chatOutput is an answer in the canonical envelope.
type chatOutput struct {
	Type    string `json:"type"`
	Message struct {
		Role      string             `json:"role"`
		Content   string             `json:"content"`
		Reasoning string             `json:"reasoning_content,omitempty"`
		Vendor    *model.VendorState `json:"vendor_state,omitempty"`
	} `json:"message"`
	FinishReason string           `json:"finish_reason,omitempty"`
	ToolCalls    []model.ToolCall `json:"tool_calls"`
}

// chatOutputOf returns an answer for the client. Arguments of a tool call that aren't JSON become a string.
func chatOutputOf(r *model.ChatResult) *chatOutput {
	out := &chatOutput{
		Type:         "chat",
		FinishReason: r.FinishReason,
		ToolCalls:    append([]model.ToolCall{}, r.Message.ToolCalls...),
	}
	out.Message.Role, out.Message.Content = r.Message.Role, r.Message.Content
	out.Message.Reasoning, out.Message.Vendor = r.Message.Reasoning, r.Message.Vendor
	for i := range out.ToolCalls {
		if call := &out.ToolCalls[i]; !json.Valid(call.Arguments) {
			call.Arguments, _ = json.Marshal(string(call.Arguments))
		}
	}
	return out
}

// embedRequest turns the envelope into an embedding request.
func (h Handler) embedRequest(v *invocationRequest) (req *model.EmbedRequest, encoding string, err error) {
	var in embedInput
	if err := h.DecodePart("request.input", v.Request.Input, &in); err != nil {
		return nil, "", err
	}
	switch in.EncodingFormat {
	case "", "float", "base64":
	default:
		return nil, "", fault.Invalid("request.input.encoding_format",
			"request.input.encoding_format must be float or base64.")
	}
	r := v.Request
	err = model.CheckGeneration(r.Generation.Temperature, r.Generation.TopP, r.Generation.MaxOutputTokens)
	if err != nil {
		return nil, "", err
	}
	return &model.EmbedRequest{
		RequestID: requestID(r.RequestID), ModelRef: r.ModelRef, Texts: in.Texts, Requirements: r.Requirements,
	}, in.EncodingFormat, nil
}

func (h Handler) invokeEmbed(v *invocationRequest, caller model.Caller) (invocationResponse, error) {
	req, encoding, err := h.embedRequest(v)
	if err != nil {
		return invocationResponse{}, err
	}
	r, err := h.services.Models.Embed(h.Context(), caller, req)
	if err != nil {
		return invocationResponse{}, err
	}
	type vector struct {
		Index  int `json:"index"`
		Vector any `json:"vector"`
	}
	vectors := make([]vector, len(r.Vectors))
	for i, v := range r.Vectors {
		vectors[i] = vector{Index: i, Vector: EncodeVector(v, encoding)}
	}
	return invocationResponse{
		RequestID: req.RequestID, Status: "ok", Usage: inDollars(r.Usage), LatencyMS: r.LatencyMS,
		PolicyOutcome: withEmptyLists(r.PolicyOutcome), Route: r.Route,
		Output: map[string]any{"type": "embedding", "embeddings": vectors},
	}, nil
}

// ExplainModel responds with how a request would be routed, without calling a model.
func (h Handler) ExplainModel() error {
	v, err := h.readInvocation()
	if err != nil {
		return err
	}
	caller, err := h.ModelCaller()
	if err != nil {
		return err
	}
	var e *model.Explanation
	if v.Request.Operation == model.OpEmbed {
		var req *model.EmbedRequest
		if req, _, err = h.embedRequest(v); err == nil {
			e, err = h.services.Models.ExplainEmbed(h.Context(), caller, req)
		}
	} else {
		var req *model.ChatRequest
		if req, err = h.chatRequest(v); err == nil {
			e, err = h.services.Models.Explain(h.Context(), caller, req)
		}
	}
	if err != nil {
		return inEnvelope(err)
	}
	return h.Reply(http.StatusOK, reply.Of("explanation", e))
}
