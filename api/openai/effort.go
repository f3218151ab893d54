package openai

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/nexixai/agentos/api/internal/draft"
)

// thinkingSwitch is the field thinking of DeepSeek and others, or OpenRouter's field reasoning.
type thinkingSwitch struct {
	Type   string `json:"type"`
	Budget int64  `json:"budget_tokens"`

	Effort    string `json:"effort"`
	Enabled   *bool  `json:"enabled"`
	MaxTokens int64  `json:"max_tokens"`
}

// decodeEffort reads how long the model should think. The first of reasoning_effort, thinking and
// reasoning that says so counts. The latter two are only hints: one of another form stays ignored.
func (c *Chat) decodeEffort(o *object) {
	c.req.ReasoningEffort = o.Text("reasoning_effort")

	c.decodeSwitch(o, "thinking", (*thinkingSwitch).ofThinking)
	c.decodeSwitch(o, "reasoning", (*thinkingSwitch).ofReasoning)
}

// A switchReader returns the effort that a switch stands for, or "", and the members that say so.
type switchReader func(*thinkingSwitch) (effort string, budget int64, members []string)

func (c *Chat) decodeSwitch(o *object, field string, read switchReader) {
	if c.req.ReasoningEffort != "" || o.Kind(field) != '{' {
		return
	}

	raw, _ := o.Peek(field)
	var s thinkingSwitch
	var members map[string]json.RawMessage
	if json.Unmarshal(raw, &s) != nil || json.Unmarshal(raw, &members) != nil {
		return
	}

	effort, budget, used := read(&s)
	if effort == "" {
		return
	}

	o.Take(field)
	c.req.ReasoningEffort = effort
	c.req.ThinkingBudget = budget

	for _, name := range slices.Sorted(maps.Keys(members)) {
		if !slices.Contains(used, name) && len(c.ignored) < maxIgnored {
			c.ignored = append(c.ignored, field+"."+name)
		}
	}
}

func (s *thinkingSwitch) ofThinking() (effort string, budget int64, members []string) {
	switch {
	case s.Type == "disabled":
		return "none", 0, []string{"type"}
	case s.Type == "enabled" && s.Budget > 0:
		return draft.EffortOf(s.Budget), s.Budget, []string{"type", "budget_tokens"}
	case s.Type == "enabled", s.Type == "adaptive":
		return "high", 0, []string{"type"}
	}
	return "", 0, nil
}

func (s *thinkingSwitch) ofReasoning() (effort string, budget int64, members []string) {
	switch {
	case s.Enabled != nil && !*s.Enabled:
		return "none", 0, []string{"enabled"}
	case slices.Contains([]string{"none", "minimal", "low", "medium", "high", "xhigh", "max"}, s.Effort):
		return s.Effort, 0, []string{"enabled", "effort"}
	case s.Effort != "":
		return "", 0, nil
	case s.MaxTokens > 0:
		return draft.EffortOf(s.MaxTokens), s.MaxTokens, []string{"enabled", "max_tokens"}
	case s.Enabled != nil:
		return "medium", 0, []string{"enabled"}
	}
	return "", 0, nil
}
