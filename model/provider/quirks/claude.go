package quirks

import (
	"encoding/json"
	"strings"

	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/params"
	"github.com/nexixai/agentos/model/provider/turns"
)

// minBudget is the smallest thinking budget that Anthropic's models take, in tokens.
const minBudget = 1024

// Thinking is the parameter that tells one of Anthropic's models whether to think.
type Thinking struct {
	Type   string `json:"type"` // disabled, adaptive or enabled
	Budget int64  `json:"budget_tokens,omitempty"`
	// Display is summarized or omitted; newer models show no thoughts without it.
	Display string `json:"display,omitempty"`
}

// On reports whether the model is asked to think. It then takes neither temperature nor top_p.
func (t *Thinking) On() bool { return t != nil && t.Type != "disabled" }

// Thinking returns the parameter for a request whose answer may have maxTokens tokens, or nil, and
// the effort that goes with it. A model that is made to call a tool can't think.
func (f Form) Thinking(req *model.ChatRequest, maxTokens int64) (t *Thinking, effort string) {
	asked := Effort(req.ReasoningEffort)
	forced := req.ToolChoice != "" && req.ToolChoice != "auto" && req.ToolChoice != "none"
	switch {
	case f.NotThinking, asked == "none" && !f.NoEffort:
		return &Thinking{Type: "disabled"}, ""
	case req.EffortOnly && !f.NoEffort && !f.ThinkingBudget:
		return nil, asked
	case asked == "" || req.EffortOnly || forced || f.NoEffort:
		return nil, ""
	case !f.ThinkingBudget:
		return &Thinking{Type: "adaptive"}, asked
	case maxTokens <= minBudget: // the budget is part of the answer, and has to be smaller
		return nil, ""
	}
	budget := min(budgetOf(asked), maxTokens-maxTokens/4)
	if req.ThinkingBudget > 0 && req.ThinkingBudget < maxTokens {
		budget = req.ThinkingBudget
	}
	return &Thinking{Type: "enabled", Budget: max(budget, minBudget)}, ""
}

// Tuning has the parameters that tune an answer, as a model takes them.
type Tuning struct {
	Temperature, TopP *float64
	TopK              *int64
	Thinking          *Thinking
	Effort            string
	// Dropped are the parameters that the model doesn't get.
	Dropped params.Set
}

// Tuning returns the parameters for a request. maxTokens is the bound on the answer of one of
// Anthropic's models, and nil for another vendor's.
func (f Form) Tuning(req *model.ChatRequest, maxTokens *int64) (t Tuning) {
	t.Temperature, t.TopP = f.Sampling(req)
	if maxTokens != nil {
		if t.Thinking, t.Effort = f.Thinking(req, *maxTokens); !f.NoTopK && !f.NoSampling {
			t.TopK = req.TopK
		}
	}
	if t.Thinking.On() {
		t.Temperature, t.TopP, t.TopK = nil, nil, nil
		if req.ReasoningSummary != "" && !f.NoDisplay {
			if t.Thinking.Display = "summarized"; req.ReasoningSummary == "none" {
				t.Thinking.Display = "omitted"
			}
		}
	}
	noEffort := t.Thinking == nil && t.Effort == ""
	t.Dropped = params.Penalties | params.Seed | params.Verbosity | params.CacheKey |
		params.Temperature.If(t.Temperature == nil) | params.TopP.If(t.TopP == nil) | params.TopK.If(t.TopK == nil) |
		params.Effort.If(noEffort || f.NotThinking) | params.Summary.If(!t.Thinking.On() || f.NoDisplay) |
		params.ToolChoice.If(f.NoForcedTool && req.ToolChoice != "none")
	return t
}

func budgetOf(effort string) int64 {
	switch effort {
	case "low":
		return 2048
	case "medium":
		return 8192
	case "xhigh", "max":
		return 32768
	}
	return 16384
}

// CachePlan returns the cache marks of a request, as far as the model takes them. See turns.PlanCache.
func (f Form) CachePlan(req *model.ChatRequest, automatic bool) turns.CachePlan {
	switch {
	case f.NoCaching:
		return turns.CachePlan{}
	case f.ShortCache:
		return turns.PlanCache(req, automatic).Short()
	}
	return turns.PlanCache(req, automatic)
}

// AnswerOf is Answer for the format of a request. That includes its FinalFormat for Claude, which can
// still call tools while a schema is enforced.
func (f Form) AnswerOf(name string, req *model.ChatRequest, system *[]turns.Part) (closed json.RawMessage, ok bool) {
	if len(req.FinalFormat) > 0 && strings.Contains(name, "claude") {
		return f.Answer(req.FinalFormat, new([]turns.Part)) // the instructions have the schema already
	}
	if req.FormatDescribed {
		system = new([]turns.Part)
	}
	return f.Answer(req.ResponseFormat, system)
}
