//go:build simulation

package lifecycle_test

import (
	"bytes"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/meter"
)

// The model answers a tool's result with nothing, and the node reminds it. The feature billing checks
// what the empty answers cost, and the feature tools that no effect is repeated.
var _ = register(feature{
	name:     "silences",
	needs:    []string{"forwarding", "offers", "conversations"},
	counters: []string{"reminders", "silent runs that had acted", "silent runs of a seller"},
	directives: []directive{
		{2, func(*draw) string { return silentUntilReminded }},
		{1, func(*draw) string { return silentForEver }},
	},
	onStored: checkReminderNotStored,
	onEffect: recordPayment,
	onEvent:  checkSilentRun,
})

// The built-in model takes these lines for plain text.
const (
	silentUntilReminded = "/silent until reminded"
	silentForEver       = "/silent for ever"
)

const (
	reminderStart    = "Your last reply was empty."
	emptyAnswerStart = "The model returned neither an answer nor a tool call"

	reminderInvariant = "a reminder reaches only the call that it repeats"
)

func isReminder(m model.Message) bool { return strings.Contains(m.Content, reminderStart) }

// withoutReminder returns the request that the built-in model gets, which would take a reminder for a
// new program.
func withoutReminder(req *model.ChatRequest) (_ *model.ChatRequest, reminded bool) {
	last := len(req.Messages) - 1
	if last < 1 || !isReminder(req.Messages[last]) {
		return req, false
	}

	shorter := *req
	shorter.Messages = req.Messages[:last]
	return &shorter, true
}

// MaxOutput implements model.Bounded.
func (m loggingModel) MaxOutput(name string, req *model.ChatRequest) int64 {
	req, _ = withoutReminder(req)
	return m.Provider.MaxOutput(name, req)
}

// checkReminder checks the messages of a call, without the reminder that has ended them.
func (w *world) checkReminder(messages []model.Message, reminded bool) {
	inHistory := slices.ContainsFunc(messages, isReminder)
	if !reminded && !inHistory {
		return
	}

	follows := messages[len(messages)-1].Role
	w.observe(func(moment) {
		switch {
		case inHistory:
			w.violate(reminderInvariant, "a model got one in the history")
		case follows != "tool":
			w.violate(reminderInvariant, "a model got one after a message of the role %s, want tool", follows)
		default:
			w.tally["reminders"]++
		}
	})
}

// emptyAnswer returns the answer of a model that is silent, or nil.
func emptyAnswer(messages []model.Message, reminded bool) *model.ChatResponse {
	if len(messages) == 0 || messages[len(messages)-1].Role != "tool" {
		return nil
	}

	var program []string
	usage := new(model.Usage)
	for i := range messages {
		usage.InputTokens += meter.WordsOf(&messages[i])
		if messages[i].Role == "user" {
			program = strings.Split(messages[i].Content, "\n")
		}
	}
	usage.TotalTokens = usage.InputTokens

	awaitsReminder := !reminded && slices.Contains(program, silentUntilReminded)
	if !awaitsReminder && !slices.Contains(program, silentForEver) {
		return nil
	}
	return &model.ChatResponse{Message: model.Message{Role: "assistant"}, FinishReason: "stop", Usage: usage}
}

func checkReminderNotStored(w *world, c change) {
	if bytes.Contains(c.value, []byte(reminderStart)) {
		w.violate(reminderInvariant, "%s has stored one in %s", c.org.name, c.key)
	}
}

type silences struct {
	// paid has the runs whose payment has reached its tool, and silent those whose latest answer was empty.
	paid, silent map[*modelRun]bool
}

func recordPayment(w *world, e effect) {
	if e.toolID == payTool {
		put(&stateOf[silences](w).paid, e.run, true)
	}
}

func checkSilentRun(w *world, r *modelRun, e *journalEvent) {
	s := stateOf[silences](w)
	failure := e.Payload.Error
	if e.Type == event.ModelCompleted {
		put(&s.silent, r, strings.HasPrefix(failure.Message, emptyAnswerStart))
	}
	if e.Type != event.RunFailed || !s.silent[r] || !s.paid[r] {
		return
	}

	if failure.Retryable {
		w.violate("a silent run that has acted isn't retryable", "%v has failed with %+v", r, failure)
	}

	w.tally["silent runs that had acted"]++
	if r.org.index > r.request.origin {
		w.tally["silent runs of a seller"]++
	}
}
