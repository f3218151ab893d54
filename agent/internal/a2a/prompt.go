package a2a

import (
	"encoding/json"
	"slices"
	"strings"
	"unicode"

	"github.com/nexixai/agentos/internal/rawjson"
)

// Limits on Prompts, which are stored with a call while it waits.
const (
	maxPrompts     = 32
	maxHeldAnswers = 64 << 10
)

// promptKind says which form the reply to a Prompt has. The values are stored.
type promptKind string

// Prompt is a question of a framework that takes only a reply that names the question.
type Prompt struct {
	Kind promptKind `json:"kind"`
	// ID and Name identify the question at the agent.
	ID   string `json:"id"`
	Name string `json:"name,omitempty"`
	// CallID identifies the tool's call that is to be confirmed, if the reply has to name that.
	CallID string `json:"call_id,omitempty"`
	// Text is the question in words. It isn't stored, because each poll returns it again.
	Text string `json:"-"`
	// Answer is nil until there is one. That of a yes-or-no question is a boolean.
	Answer json.RawMessage `json:"answer,omitempty"`
	// Unclear says that the last answer to a yes-or-no question was neither.
	Unclear bool `json:"unclear,omitempty"`
}

// Prompts are the questions of one message. They are asked one by one, and answered together.
type Prompts []Prompt

// usable returns the prompts that can be answered and stored.
func (ps Prompts) usable() Prompts {
	ps = slices.DeleteFunc(ps, func(p Prompt) bool { return p.ID == "" || len(p.ID) > maxID || len(p.CallID) > maxID })
	return ps[:min(len(ps), maxPrompts)]
}

// open returns the first prompt without an answer, or nil.
func (ps Prompts) open() *Prompt {
	i := slices.IndexFunc(ps, func(p Prompt) bool { return p.Answer == nil })
	if i < 0 {
		return nil
	}
	return &ps[i]
}

// Restore copies the answers from stored prompts, provided that the agent still asks the same.
func (ps Prompts) Restore(stored Prompts) {
	if !slices.EqualFunc(ps, stored, func(a, b Prompt) bool { return a.ID == b.ID && a.Kind == b.Kind }) {
		return
	}

	for i := range ps {
		ps[i].Answer = stored[i].Answer
		ps[i].Unclear = stored[i].Unclear
	}
}

// Question returns the next question in words, or "" if there is none.
func (ps Prompts) Question() string {
	switch p := ps.open(); {
	case p == nil:
		return ""
	case p.Unclear:
		return "The answer was not a clear yes or no. " + p.Text
	default:
		return p.Text
	}
}

// Answer records the answer to the next question, and reports whether it is time to reply. If not,
// there is a question to ask first.
func (ps Prompts) Answer(answer json.RawMessage) (reply bool) {
	p := ps.open()
	if p == nil {
		return true
	}

	if p.Kind.yesOrNo() {
		answer = decisionOf(answer)
	}
	p.Answer = answer
	p.Unclear = answer == nil

	held := 0
	for _, p := range ps {
		held += len(p.Answer)
	}
	return ps.open() == nil || held > maxHeldAnswers
}

// AnswerText returns the answers as one text, for a check of what is sent.
func (ps Prompts) AnswerText() string {
	var texts []string
	for _, p := range ps {
		if p.Answer != nil {
			texts = append(texts, textOf(p.Answer))
		}
	}
	return strings.Join(texts, "\n")
}

// textOf returns the text of a JSON string, and any other value as JSON.
func textOf(value json.RawMessage) (text string) {
	if json.Unmarshal(value, &text) != nil {
		return string(value)
	}
	return text
}

// decisionOf returns true for a clear yes and false for a clear no, as JSON, and nil for any other
// answer. Only whole answers count, because "yes, unless it is red" must not run a tool.
func decisionOf(answer json.RawMessage) json.RawMessage {
	separates := func(r rune) bool { return unicode.IsSpace(r) || strings.ContainsRune(",.!", r) }
	words := strings.FieldsFunc(strings.ToLower(textOf(answer)), separates)

	switch strings.Join(words, " ") {
	case "yes", "y", "yes please", "true", "approve", "approved", "confirm", "confirmed":
		return rawjson.MustMarshal(true)
	case "no", "n", "no thanks", "no thank you", "false", "deny", "denied", "reject", "rejected", "decline", "declined":
		return rawjson.MustMarshal(false)
	}
	return nil
}
