package agentmodel

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
)

// clientHistory is the messages of a request. The dialogue ends with the user or with a tool's result.
type clientHistory struct{ system, dialogue []model.Message }

// historyOf splits a request's messages. Codex repeats a broken call with the part of the answer that
// it has got, which dropPartial removes.
func historyOf(messages []model.Message, dropPartial bool) (h clientHistory, err error) {
	for _, m := range messages {
		switch {
		case m.Content == "" && len(m.Files) == 0 && len(m.ToolCalls) == 0 && m.Role != "tool" && m.Role != "user":
		case m.Role == "system":
			h.system = append(h.system, m)
		default:
			h.dialogue = append(h.dialogue, m)
		}
	}
	if dropPartial {
		h.dialogue = h.dialogue[:runStart(h.dialogue, "assistant")]
	}
	switch n := len(h.dialogue); {
	case n == 0 || h.dialogue[n-1].Role == "assistant":
		return h, fault.Invalid("messages",
			"The last message must be a user message or a tool result.")
	case isEmptyQuestion(h.dialogue[n-1]):
		return h, fault.Invalid("messages", "The last user message must not be empty.")
	}
	h.dialogue = slices.DeleteFunc(h.dialogue, isEmptyQuestion)
	return h, nil
}

func isEmptyQuestion(m model.Message) bool {
	return m.Role == "user" && m.Content == "" && len(m.Files) == 0
}

// runStart returns the index at which the messages of this role at the end of a list begin.
func runStart(messages []model.Message, role string) int {
	i := len(messages)
	for i > 0 && messages[i-1].Role == role {
		i--
	}
	return i
}

// lastAnswer returns the assistant's message to which the user replies at the end of a dialogue, or nil.
func lastAnswer(dialogue []model.Message) *model.Message {
	if i := runStart(dialogue, "user"); i > 0 && i < len(dialogue) && dialogue[i-1].Role == "assistant" {
		return &dialogue[i-1]
	}
	return nil
}

// previousTurn returns the dialogue of the call that created the run of the last answer. Exchanges
// about approvals and questions belong to that run, and name it in linked. There has to be a last answer.
func previousTurn(dialogue []model.Message) (_ []model.Message, linked string) {
	for {
		dialogue = dialogue[:runStart(dialogue, "user")]
		dialogue = dialogue[:runStart(dialogue, "assistant")]
		w := waitOf(lastAnswer(dialogue))
		if w == nil {
			return dialogue, linked
		}
		linked = w.runID
	}
}

// digest returns a hash of some texts and messages, in hexadecimal.
func digest(messages []model.Message, texts ...string) string {
	h := sha256.New()
	add := func(texts ...string) {
		for _, text := range texts {
			fmt.Fprintf(h, "%d:%s", len(text), text)
		}
		fmt.Fprint(h, ";")
	}
	add(texts...)
	for i := range messages {
		m := &messages[i]
		add(m.Role, m.Content, m.ToolCallID)
		for _, c := range m.ToolCalls {
			add("call", c.ID, c.Name, string(c.Arguments))
		}
		for _, f := range m.Files {
			add("file", f.ID)
		}
	}
	return hex.EncodeToString(h.Sum(nil))
}
