package quirks

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Form says what a request is sent without. The zero value is the full form.
type Form struct {
	NoSampling   bool // neither temperature nor top_p
	OneSampling  bool // temperature, but not top_p with it
	NoStrict     bool // no strict tool arguments
	NoFormat     bool // an answer's format is only described in words
	NoEffort     bool // the model decides how long it thinks
	NoForcedTool bool // the model chooses itself whether it uses a tool
	UserLast     bool // the conversation has to end with the user
	NoStream     bool // answers come in one piece
	NoCaching    bool // the service isn't asked to keep the conversation in its cache
	NoLateSystem bool // instructions within the conversation are sent as the user's text
	NoTopK       bool
	NoDisplay    bool // the model decides whether it shows its thoughts
	ShortCache   bool // cache marks have no lifetime of their own
	// ThinkingBudget means that the model takes a number of tokens to think, instead of an effort.
	ThinkingBudget bool
	// MaxOutput is the largest bound that the model takes; 0 if it isn't known.
	MaxOutput int64

	// What follows concerns one conversation, and is not remembered.

	// NoReasoning leaves out the reasoning of earlier answers: it belongs to another model, or to a conversation that has been changed.
	NoReasoning bool
	// NotThinking tells the model not to think, because the conversation lacks the reasoning that it would have to continue.
	NotThinking bool
	// NoGrammar leaves out the schemas that the service has to follow: it can't turn them into a grammar.
	NoGrammar bool
	// Room is what the context has left for the answer; 0 if that is no limit.
	Room int64
}

// Lasting returns the part of a form that holds for all requests with the same parameters.
func (f Form) Lasting() Form {
	f.NoReasoning, f.NotThinking, f.NoGrammar, f.Room = false, false, false, 0
	return f
}

var (
	overModel   = regexp.MustCompile(`max_tokens: \d+ > (\d+)|exceeds the model limit of (\d+)`)
	overContext = regexp.MustCompile(`(\d+) \+ \d+ > (\d+)`)
)

// leastRoom is the shortest answer worth asking for.
const leastRoom = 16

// Learn returns the form that a refusal asks for, and false if the same request would fail again. reason is the service's message.
func (f Form) Learn(reason string) (Form, bool) {
	before := f
	text := strings.ToLower(reason)
	has := func(parts ...string) bool {
		return slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(text, part) })
	}
	limit := overModel.FindStringSubmatch(reason)
	context := overContext.FindStringSubmatch(reason)
	switch {
	case has("cach") && has("ttl") && !f.ShortCache:
		f.ShortCache = true
	case has("cache_control", "cachepoint", "cache point", "prompt caching"):
		f.NoCaching = true
	case limit != nil:
		f.MaxOutput = number(limit[1] + limit[2])
	case context != nil && has("context"):
		if room := number(context[2]) - number(context[1]); room >= leastRoom {
			f.Room = room
		}
	case has("expected `thinking`", "expected thinking"):
		f.NotThinking = true
	case (has("role") || has("system message")) && !f.NoLateSystem:
		f.NoLateSystem = true
	case has("display") && has("thinking") && !f.NoDisplay:
		f.NoDisplay = true
	case has("streaming"):
		f.NoStream = true
	case has("signature", "thinking` blocks", "thinking blocks", "reasoningcontent", "reasoning content"):
		f.NoReasoning = true
	case has("temperature` and `top_p", "temperature and top_p") && !f.OneSampling:
		f.OneSampling = true
	case has("top_k", "topk", "top-k") && !f.NoTopK:
		f.NoTopK = true
	case has("temperature", "top_p", "topp", "top-p"):
		f.NoSampling = true
	case has("prefill", "must end with a user"):
		f.UserLast = true
	case has("tool_choice", "toolchoice", "tool choice", "forced tool"):
		f.NoForcedTool = true
	case has("schema", "grammar"):
		f.NoGrammar = true
	case has("effort", "adaptive") && !f.ThinkingBudget:
		f.ThinkingBudget = true
	case has("effort", "adaptive", "budget_tokens", "thinking.type", "thinking: ", "support thinking", "think value", "additionalmodelrequestfields"):
		f.NoEffort = true
	case has("output_config: "): // as a whole
		f.NoFormat, f.ThinkingBudget = true, true
	case has("output_config", "outputconfig", "output_format", "output format", "structured output", "textformat"):
		f.NoFormat = true
	case has("strict"):
		f.NoStrict = true
	}
	return f, f != before
}

func number(digits string) int64 {
	n, err := strconv.ParseInt(digits, 10, 64)
	if err != nil {
		return 0
	}
	return n
}
