package anthropic

import (
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/turns"
)

// usage has the counts of an answer so far. Fields that an event leaves out keep their value.
type usage struct {
	Input      *int64 `json:"input_tokens"`
	CacheWrite *int64 `json:"cache_creation_input_tokens"`
	CacheRead  *int64 `json:"cache_read_input_tokens"`
	Output     *int64 `json:"output_tokens"`
	Writes     *struct {
		Long int64 `json:"ephemeral_1h_input_tokens"`
	} `json:"cache_creation"`
	Details *struct {
		Thinking int64 `json:"thinking_tokens"`
	} `json:"output_tokens_details"`
}

// count updates the usage. The service counts cached input beside the rest; the gateway counts it within.
func (a *answer) count(u usage) {
	if u.Input == nil && u.Output == nil {
		return
	}
	if a.usage == nil {
		a.usage = &model.Usage{}
	}
	m := a.usage
	uncached := m.InputTokens - m.CachedInputTokens - m.CacheWriteTokens
	for _, c := range []struct {
		from *int64
		to   *int64
	}{{u.Input, &uncached}, {u.CacheRead, &m.CachedInputTokens}, {u.CacheWrite, &m.CacheWriteTokens}, {u.Output, &m.OutputTokens}} {
		if c.from != nil {
			*c.to = min(max(*c.from, 0), maxTokens)
		}
	}
	if u.Writes != nil {
		m.LongCacheWriteTokens = min(max(u.Writes.Long, 0), m.CacheWriteTokens)
	}
	if u.Details != nil {
		m.ReasoningTokens = min(max(u.Details.Thinking, 0), m.OutputTokens)
	}
	m.InputTokens = uncached + m.CachedInputTokens + m.CacheWriteTokens
	m.TotalTokens = m.InputTokens + m.OutputTokens
}

// maxTokens is more than any model can have in one call.
const maxTokens = 1 << 40

// UnmarshalJSON implements json.Unmarshaler.
func (u *usage) UnmarshalJSON(raw []byte) error {
	type plain usage
	turns.DecodeUsage(raw, (*plain)(u))
	return nil
}
