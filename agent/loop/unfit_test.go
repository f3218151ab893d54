package loop_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/model"
)

// A model that writes a tool call wrongly, or is cut off in the middle of one, is told so and can try again. The call isn't made.
//
// Requirements: A2.
func TestState_Step_unfitCalls(t *testing.T) {
	for name, c := range map[string]struct {
		first turn
		says  string
	}{
		"not JSON": {turn{calls: []model.ToolCall{call("tool.echo", `{"n":1,}`)}}, "not JSON"},
		"cut off":  {turn{calls: []model.ToolCall{call("tool.echo", `{"text":"once upon a t`)}, finish: "length"}, "output limit"},
	} {
		w := newWorld(t, c.first, turn{calls: []model.ToolCall{call("tool.echo", `{"n":2}`)}}, turn{text: "done"})
		if _, err := w.live(1); err != nil {
			t.Fatal(err)
		}
		w.whole()
		failed := w.payload(event.ToolCallCompleted, 0)
		why, _ := json.Marshal(failed["error"])
		if failed["status"] != "error" || !strings.Contains(string(why), c.says) || len(w.ran) != 1 {
			t.Errorf("%s: %s, %d calls were made", name, why, len(w.ran))
		}
		if got := w.types()[len(w.journal)-1]; got != event.RunCompleted {
			t.Errorf("%s: ended with %s", name, got)
		}
		if told := w.request.Messages[3].Content; !strings.Contains(told, c.says) {
			t.Errorf("%s: the model was told %s", name, told)
		}
	}
}

// An answer that its vendor withheld, or that was all thoughts, is no answer: the run fails and says why. One that was cut is marked.
//
// Requirements: A2.
func TestState_Step_endsOfAnswers(t *testing.T) {
	for name, c := range map[string]struct {
		answer turn
		final  event.Type
		says   string
	}{
		"withheld":     {turn{finish: "content_filter"}, event.RunFailed, "content filter"},
		"filtered":     {turn{finish: "content_filter", text: "once upon"}, event.RunFailed, `"reason":"content_filter"`},
		"all thoughts": {turn{finish: "length"}, event.RunFailed, "output limit"},
		"cut":          {turn{finish: "length", text: "once upon"}, event.RunCompleted, `"truncated":true`},
		"whole":        {turn{finish: "stop", text: "the end"}, event.RunCompleted, `"text":"the end"`},
		"empty":        {turn{finish: "stop", text: "\n"}, event.RunFailed, `"reason":"empty_answer"`},
	} {
		w := newWorld(t, c.answer)
		if _, err := w.live(1); err != nil {
			t.Fatal(err)
		}
		w.whole()
		retried := w.asked[0] > 1
		if last := w.journal[len(w.journal)-1]; last.Type != c.final || !strings.Contains(string(last.Payload), c.says) || retried != (name == "empty") {
			t.Errorf("%s: %s %s", name, last.Type, last.Payload)
		}
	}
}
