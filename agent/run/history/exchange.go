package history

import (
	"regexp"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/model"
)

// exchange is a message of the user in a partner's input, with everything up to the next one.
type exchange []model.Message

// exchangesOf divides the messages before a task. The request to correct an answer begins no exchange,
// because it was made within a turn.
func exchangesOf(messages []model.Message) (all []exchange) {
	start := 0
	for i, m := range messages {
		if i > 0 && m.Role == "user" && m.Content != plainCorrection {
			all = append(all, messages[start:i:i])
			start = i
		}
	}

	if len(messages) == 0 {
		return nil
	}
	return append(all, slices.Clip(messages[start:]))
}

// taskDigest identifies the text of a user's message, whether or not its files are sent again.
func taskDigest(m *model.Message) string {
	return run.Hash(strings.TrimSpace(strings.TrimSuffix(m.Content, run.FilesStayNote)))
}

// answer returns the text with which the exchange ends. An empty answer isn't sent.
func (e exchange) answer() string {
	if last := &e[len(e)-1]; last.Role == "assistant" {
		return last.Content
	}
	return ""
}

func (e exchange) hasSteps() bool {
	return slices.ContainsFunc(e, func(m model.Message) bool { return m.InStep() })
}

// redactedValue matches the marks and placeholders that a partner's ruleset writes.
var redactedValue = regexp.MustCompile(`\[REDACTED:[^\]\s]+\]|\[[A-Z0-9_-]+_[a-z]{12}\]`)

// sameApartFromRedaction reports whether sent is written, with any values replaced.
func sameApartFromRedaction(sent, written string) bool {
	if sent == written {
		return true
	}

	parts := redactedValue.Split(sent, -1)
	if len(parts) < 2 {
		return false
	}

	rest, found := strings.CutPrefix(written, parts[0])
	for i := 1; found && i < len(parts)-1; i++ {
		_, rest, found = strings.Cut(rest, parts[i])
	}
	return found && strings.HasSuffix(rest, parts[len(parts)-1])
}

// withoutCalls returns messages without the tool calls that omit selects, and without their results.
func withoutCalls(messages []model.Message, omit func(callID, name string) bool) (kept []model.Message) {
	for _, m := range messages {
		if m.Role == "tool" && omit(m.ToolCallID, m.Name) {
			continue
		}

		hadCalls := len(m.ToolCalls) > 0
		m.ToolCalls = slices.DeleteFunc(slices.Clone(m.ToolCalls), func(c model.ToolCall) bool { return omit(c.ID, c.Name) })
		emptied := hadCalls && len(m.ToolCalls) == 0 && m.Content == ""
		if !emptied {
			kept = append(kept, m)
		}
	}
	return kept
}
