package outbound

import (
	"slices"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
)

// A route can withhold the client's tools from its peers. Forward.Outbound removes them from all
// that is sent, and copyEvent refuses an answer that calls one all the same.

// withoutClientTools returns an input without the client's tools, their calls and their results.
// It doesn't modify the messages that it shares.
func withoutClientTools(in run.Input) run.Input {
	in.Tools = nil
	in.ToolChoice = ""

	task := len(in.Messages) - 1
	for task >= 0 && in.Messages[task].Role != "user" {
		task--
	}
	if task < 0 { // the input is a text
		return in
	}

	var kept []run.InputMessage
	for i, m := range in.Messages {
		if len(m.ToolCalls) > 0 {
			m.ToolCalls = nil
			m.Content = slices.DeleteFunc(slices.Clone(m.Content), func(p run.Part) bool { return p.Text == "" })
		}

		earlierDialogue := i < task && m.Role != "tool" && len(m.Content) > 0
		if earlierDialogue || m.Role == "system" {
			kept = append(kept, m)
		}
	}

	in.Messages = append(kept, in.Messages[task]) // without results, an input has to end with the user
	return in
}

// checkClientCalls refuses a completion that calls the client's tools if the executor wasn't offered
// any. The client has offered them to this cluster, so it would execute a call whose name the
// executor has guessed.
func checkClientCalls(f *run.Forwarding, t event.Type, body []byte) error {
	if t != event.RunCompleted || !f.Target().NoClientTools {
		return nil
	}

	outcome, err := run.DecodeOutcome(body)
	if err != nil {
		return err
	}

	if outcome.Output != nil && len(outcome.Output.ToolCalls) > 0 {
		return fault.Invalid("events", "The output must not have tool_calls, because the run has no client tools.")
	}
	return nil
}

// keepWithholding withholds the client's tools from a replacement's peers if the lost run did, even
// if the route has changed since.
func keepWithholding(lost *run.Forwarding, targets []run.Target) {
	if !lost.Target().NoClientTools {
		return
	}

	for i := range targets {
		targets[i].NoClientTools = !targets[i].Local
	}
}
