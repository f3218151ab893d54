package bedrock

import (
	"slices"
	"strings"

	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/quirks"
	"github.com/nexixai/agentos/model/provider/turns"
)

// claudeOutput is the output limit that is assumed for a model of Anthropic that no list knows. If
// it is too high, the refusal names the right one.
const claudeOutput = 64_000

func isClaude(name string) bool { return strings.Contains(name, "anthropic.claude") }

// ShowsSchema reports whether a model gets to read the schema of a response format.
func (*Provider) ShowsSchema(name string) bool { return strings.Contains(name, "claude") }

// DefaultOutput returns the output limit that is sent for a request without one, or 0.
func (p *Provider) DefaultOutput(name string) int64 {
	if limit := p.outputLimit(name); limit != nil {
		return *limit
	}
	return 0
}

// outputLimit returns the bound for a request that has none, or nil to leave it to the service. The
// service would stop Anthropic's models after 4,096 tokens.
func (p *Provider) outputLimit(name string) *int64 {
	if i := slices.IndexFunc(p.o.Models, func(m model.Info) bool { return m.Model == name && m.MaxOutputTokens > 0 }); i >= 0 {
		return &p.o.Models[i].MaxOutputTokens
	}
	if !isClaude(name) {
		return nil
	}
	if p.o.MaxOutput != nil {
		if limit := p.o.MaxOutput(name); limit > 0 {
			return &limit
		}
	}
	return new(int64(claudeOutput))
}

// cachePlan returns where a request gets cache points. Models without a cache refuse them. Nova takes
// them only in some places, and an application's profile hides its model, so these get only the caller's.
func cachePlan(name string, req *model.ChatRequest, f quirks.Form) turns.CachePlan {
	if isClaude(name) || strings.Contains(name, "amazon.nova") || strings.Contains(name, "application-inference-profile/") {
		return f.CachePlan(req, isClaude(name))
	}
	return turns.CachePlan{}
}

// cachePoint asks the service to cache everything before it.
type cachePoint struct {
	Type string         `json:"type"`
	TTL  model.CacheTTL `json:"ttl,omitempty"`
}

func newCachePoint(ttl model.CacheTTL) *cachePoint {
	if ttl == model.CacheShort { // the default; older models refuse the member
		ttl = ""
	}
	return &cachePoint{Type: "default", TTL: ttl}
}

// claudeFields are parameters in the format of Anthropic's models.
type claudeFields struct {
	Thinking *quirks.Thinking `json:"thinking,omitempty"`
	TopK     *int64           `json:"top_k,omitempty"`
	Output   struct {
		Effort string `json:"effort"`
	} `json:"output_config,omitzero"`
}

// tune sets the parameters that tune the answer. A request for one of Anthropic's models has a bound.
func (r *request) tune(name string, req *model.ChatRequest, f quirks.Form) {
	var claudeBound *int64
	if isClaude(name) {
		claudeBound = r.InferenceConfig.MaxTokens
	}
	t := f.Tuning(req, claudeBound)
	r.InferenceConfig.Temperature, r.InferenceConfig.TopP, r.dropped = t.Temperature, t.TopP, r.dropped|t.Dropped
	if t.Thinking != nil || t.TopK != nil || t.Effort != "" {
		r.Additional = &claudeFields{Thinking: t.Thinking, TopK: t.TopK}
		r.Additional.Output.Effort = t.Effort
	}
}
