package openai

import (
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/turns"
)

// cacheParam is the member by which gateways take the cache marks of Anthropic's models.
const cacheParam = "cache_control"

// cachePlan returns the cache marks of a request. OpenRouter takes a caller's marks for any model,
// and Claude caches nothing there without marks. Other gateways get a caller's marks for Claude.
func (d *dialect) cachePlan(name string, req *model.ChatRequest, f form) turns.CachePlan {
	claude := isClaude(name)
	if f.without[cacheParam] || d.name != "openrouter" && (d.name != Compatible || !claude) {
		return turns.CachePlan{}
	}
	return turns.PlanCache(req, claude && d.name == "openrouter")
}

// countCache completes an answer's usage. Gateways don't say how long written tokens are cached, so
// all count at the longest lifetime that the request asked for.
func (r *chatRequest) countCache(resp *model.ChatResponse) {
	if r.longCache && resp != nil && resp.Usage != nil {
		resp.Usage.LongCacheWriteTokens = resp.Usage.CacheWriteTokens
	}
}
