package anthropic

import (
	"encoding/json"

	"github.com/nexixai/agentos/api/internal/models"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/turns"
)

type textBlock struct {
	Type string `json:"type"`
	Text string `json:"text"`
}

type thinkingBlock struct {
	Type      string `json:"type"`
	Thinking  string `json:"thinking"`
	Signature string `json:"signature"`
}

type redactedBlock struct {
	Type string `json:"type"`
	Data string `json:"data"`
}

type toolUseBlock struct {
	Type  string          `json:"type"`
	ID    string          `json:"id"`
	Name  string          `json:"name"`
	Input json.RawMessage `json:"input"`
}

// message is an answer. At the start of a stream it has no content, no stop reason and no extras.
type message struct {
	ID      string `json:"id"`
	Type    string `json:"type"`
	Role    string `json:"role"`
	Model   string `json:"model"`
	Content []any  `json:"content"` // blocks of the types above
	stop
	Usage usage `json:"usage"`
	*extras
}

// stop says why an answer has ended.
type stop struct {
	Reason   *string `json:"stop_reason"`
	Sequence *string `json:"stop_sequence"`
}

func stopOf(r *model.ChatResult) stop {
	switch m := &r.Message; {
	case r.FinishReason == "length":
		return stop{Reason: new("max_tokens")}
	case r.FinishReason == "content_filter" || m.Refused:
		return stop{Reason: new("refusal")}
	case len(m.ToolCalls) > 0:
		return stop{Reason: new("tool_use")}
	case m.StopSequence != "":
		return stop{Reason: new("stop_sequence"), Sequence: &m.StopSequence}
	}
	return stop{Reason: new("end_turn")}
}

// usage counts tokens as Anthropic does: those of the cache are not part of the input.
type usage struct {
	Input      int64          `json:"input_tokens"`
	CacheWrite int64          `json:"cache_creation_input_tokens"`
	CacheRead  int64          `json:"cache_read_input_tokens"`
	Output     int64          `json:"output_tokens"`
	Details    *outputDetails `json:"output_tokens_details,omitempty"`
}

type outputDetails struct {
	Thinking int64 `json:"thinking_tokens"`
}

func usageOf(u model.Usage) usage {
	counts := usage{
		Input:      max(u.InputTokens-u.CachedInputTokens-u.CacheWriteTokens, 0),
		CacheWrite: u.CacheWriteTokens, CacheRead: u.CachedInputTokens, Output: u.OutputTokens,
	}
	if u.ReasoningTokens > 0 {
		counts.Details = &outputDetails{u.ReasoningTokens}
	}
	return counts
}

// extras are the members that the node adds to Anthropic's own.
type extras struct {
	PolicyOutcome model.PolicyOutcome `json:"policy_outcome"`
	Route         model.RouteTaken    `json:"route"`
	LatencyMS     int64               `json:"latency_ms"`
	TenantID      string              `json:"tenant_id"`
	CorrelationID string              `json:"correlation_id"`
}

func extrasOf(r *model.ChatResult, a models.AnswerInfo) *extras {
	return &extras{r.PolicyOutcome, r.Route, r.LatencyMS, a.TenantID, a.CorrelationID}
}

// Whole implements models.Exchange.
func (x *exchange) Whole(r *model.ChatResult, a models.AnswerInfo) []byte {
	m, content, state := &r.Message, []any{}, r.ReturnableState()
	if x.showThinking && m.Reasoning != "" {
		content, state = append(content, thinkingBlock{"thinking", m.Reasoning, signatureOf(state)}), nil
	}
	for _, p := range (turns.CachePlan{}).Parts(0, m) {
		if call := p.Call; call != nil {
			if state != nil {
				content, state = append(content, stateBlock(state)), nil
			}
			content = append(content, toolUseBlock{"tool_use", call.ID, call.Name, turns.Arguments(call.Arguments)})
		} else if p.Text != "" {
			content = append(content, textBlock{"text", p.Text})
		}
	}
	return rawjson.MustMarshal(message{
		ID: a.ID, Type: "message", Role: "assistant", Model: r.Route.Backend + "/" + r.Route.Model,
		Content: content, stop: stopOf(r), Usage: usageOf(r.Usage), extras: extrasOf(r, a),
	})
}

// stateBlock returns the block for a vendor's state that no thinking block can carry. Vendors require
// their state only after tool calls, and clients expect other answers to end with their text.
func stateBlock(state *model.VendorState) redactedBlock {
	return redactedBlock{"redacted_thinking", signatureOf(state)}
}
