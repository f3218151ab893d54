package bedrock

import (
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/turns"
)

// maxTokens is more than any model can have in one call.
const maxTokens = 1 << 40

// usage counts cached tokens beside the others.
type usage struct {
	Input      int64 `json:"inputTokens"`
	Output     int64 `json:"outputTokens"`
	CacheRead  int64 `json:"cacheReadInputTokens"`
	CacheWrite int64 `json:"cacheWriteInputTokens"`
	Writes     []struct {
		TTL    model.CacheTTL `json:"ttl"`
		Tokens int64          `json:"inputTokens"`
	} `json:"cacheDetails"`
}

// model returns the usage as the gateway counts it: cached tokens are part of the input.
func (u *usage) model() *model.Usage {
	if u == nil {
		return nil
	}
	count := func(n int64) int64 { return min(max(n, 0), maxTokens) }
	m := &model.Usage{CachedInputTokens: count(u.CacheRead), CacheWriteTokens: count(u.CacheWrite), OutputTokens: count(u.Output)}
	for _, w := range u.Writes {
		if w.TTL == model.CacheLong {
			m.LongCacheWriteTokens = min(count(w.Tokens), m.CacheWriteTokens)
		}
	}
	m.InputTokens = count(u.Input) + m.CachedInputTokens + m.CacheWriteTokens
	m.TotalTokens = m.InputTokens + m.OutputTokens
	return m
}

// UnmarshalJSON implements json.Unmarshaler.
func (u *usage) UnmarshalJSON(raw []byte) error {
	type plain usage
	turns.DecodeUsage(raw, (*plain)(u))
	return nil
}
