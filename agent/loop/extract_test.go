package loop_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/agent/event"
)

// TestState_Step_outputSchema_extraction: the value is taken from among thoughts and sentences, but is
// never guessed.
func TestState_Step_outputSchema_extraction(t *testing.T) {
	const total, corrected = `{"total":12}`, `"corrected"`
	for text, want := range map[string]string{
		"<think>Add them.</think>\n{\"total\": 12}":                    total,
		"<think>Try {\"total\": 1}.</think><think>[</think> " + total:  total,
		"Maybe {\"total\": 1}.\n</think>\n```JSON\n" + total + "\n```": total,
		"[THINK]Add.[/THINK]12":                                        "12",
		"Here it is:\n```json\n{\"total\": 12}\n```":                   total,
		"By [1], for {name} it is " + total + ". Anything else?":       total,
		total + "\n\nOnce more: {\"total\": 12}":                       total,
		"The totals:\n[1, 2]\n[1] The source.":                         "[1,2]",
		"It is\n```\n12\n```":                                          "12",
		`Done: {"note":"a } and a \" {"}`:                              `{"note":"a } and a \" {"}`,
		`{"note":"</think>"}`:                                          `{"note":"\u003c/think\u003e"}`,

		"<think>It could be " + total:           corrected,
		"Either " + total + ` or {"total":13}.`: corrected,
		`{"items":[` + total + `,`:              corrected,
		`{"order": ` + total + `,} or ` + total: corrected,
		"I don't know, see [1].":                corrected,
		"It is 12.":                             corrected,
		strings.Repeat("[", 100_000):            corrected,
		strings.Repeat("a [b] ", 30_000):        corrected,
	} {
		w := newSchemaWorld(t, said(text), said(corrected))
		w.plan.OutputSchema = json.RawMessage(`{}`)
		if _, err := w.live(1); err != nil {
			t.Fatal(err)
		}
		if got, _ := json.Marshal(w.payload(event.RunCompleted, 0)["output"].(map[string]any)["value"]); string(got) != want {
			t.Errorf("%.80q: got %s, want %s", text, got, want)
		}
	}
}

// TestState_Step_outputSchema_earlierRelease: an answer that an earlier worker has sent back stays
// rejected, even if this one can use it.
func TestState_Step_outputSchema_earlierRelease(t *testing.T) {
	w := newSchemaWorld(t, said(`It is {"price":3}`), said(`{"price":4}`))
	w.plan.OutputSchema = json.RawMessage(`{"type":"string"}`) // stands for that worker's stricter reading
	w.die = func(string) bool {
		return len(slices.DeleteFunc(w.types(), func(t event.Type) bool { return t != event.ModelRequested })) == 2
	}
	if _, err := w.live(1); err == nil {
		t.Fatal("the first worker didn't die")
	}
	w.die, w.plan.OutputSchema = nil, json.RawMessage(priced)
	if _, err := w.live(2); err != nil {
		t.Fatal(err)
	}
	if got := w.payload(event.RunCompleted, 0)["output"].(map[string]any)["text"]; got != `{"price":4}` {
		t.Errorf("the output is %v", got)
	}
}
