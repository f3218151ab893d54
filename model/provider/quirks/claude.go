package quirks

import (
	"encoding/json"
	"strings"

	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/turns"
)

// minBudget is the smallest thinking budget that Anthropic's models take, in tokens.
const minBudget = 1024

// Thinking is the parameter that tells one of Anthropic's models whether to think.
type Thinking struct {
	Type   string `json:"type"` // disabled, adaptive or enabled
	Budget int64  `json:"budget_tokens,omitempty"`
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
	case asked == "" || forced || f.NoEffort:
		return nil, ""
	case !f.ThinkingBudget:
		return &Thinking{Type: "adaptive"}, asked
	case maxTokens <= minBudget: // the budget is part of the answer, and has to be smaller
		return nil, ""
	}
	return &Thinking{Type: "enabled", Budget: max(min(budgetOf(asked), maxTokens-maxTokens/4), minBudget)}, ""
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
func (f Form) AnswerOf(name string, req *model.ChatRequest, system *[]string) (closed json.RawMessage, ok bool) {
	if len(req.FinalFormat) > 0 && strings.Contains(name, "claude") {
		return f.Answer(req.FinalFormat, new([]string)) // the instructions have the schema already
	}
	return f.Answer(req.ResponseFormat, system)
}
