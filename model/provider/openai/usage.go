package openai

import (
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/turns"
)

// usage has the counts of all services under the names that they use.
type usage struct {
	PromptTokens     int64 `json:"prompt_tokens"`
	CompletionTokens int64 `json:"completion_tokens"`
	TotalTokens      int64 `json:"total_tokens"`
	Prompt           struct {
		Cached  int64 `json:"cached_tokens"`
		Written int64 `json:"cache_write_tokens"`
	} `json:"prompt_tokens_details"`
	Completion struct {
		Reasoning int64 `json:"reasoning_tokens"`
	} `json:"completion_tokens_details"`
	// Mistral's names for cached tokens, and DeepSeek's.
	PromptToken struct {
		Cached int64 `json:"cached_tokens"`
	} `json:"prompt_token_details"`
	NumCached int64 `json:"num_cached_tokens"`
	CacheHit  int64 `json:"prompt_cache_hit_tokens"`
}

// count returns the usage as the gateway counts it: cached tokens are part of the input, and reasoning is part of the output.
func (d *dialect) count(u *usage) *model.Usage {
	if u == nil {
		return nil
	}
	m := &model.Usage{InputTokens: max(u.PromptTokens, 0), OutputTokens: max(u.CompletionTokens, 0), ReasoningTokens: max(u.Completion.Reasoning, 0)}
	if d.thoughtsBeside {
		m.OutputTokens += m.ReasoningTokens
	}
	// What only the total has was produced as well: Gemini leaves thoughts, and at times all output, out of the other counts.
	m.OutputTokens = max(m.OutputTokens, u.TotalTokens-m.InputTokens)
	m.ReasoningTokens = min(m.ReasoningTokens, m.OutputTokens)
	m.CachedInputTokens = max(u.Prompt.Cached, u.PromptToken.Cached, u.NumCached, u.CacheHit, 0)
	if m.CachedInputTokens > m.InputTokens { // xAI at times counts them beside the prompt
		m.InputTokens += m.CachedInputTokens
	}
	m.CacheWriteTokens = min(max(u.Prompt.Written, 0), m.InputTokens-m.CachedInputTokens)
	m.TotalTokens = m.InputTokens + m.OutputTokens
	return m
}

// UnmarshalJSON implements json.Unmarshaler.
func (u *usage) UnmarshalJSON(raw []byte) error {
	type plain usage
	turns.DecodeUsage(raw, (*plain)(u))
	return nil
}

// ofEmbedding returns the usage of an embedding call, for which some servers report only the total.
func (u *usage) ofEmbedding() *model.Usage {
	if u == nil {
		return nil
	}
	input := max(u.PromptTokens, u.TotalTokens)
	return turns.Plausible(&model.Usage{InputTokens: input, TotalTokens: input})
}
