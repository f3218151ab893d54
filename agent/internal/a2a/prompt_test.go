package a2a_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/nexixai/agentos/agent/internal/a2a"
)

// A tool must run only after a clear yes, and be refused only after a clear no.
func TestPrompts_YesOrNo(t *testing.T) {
	for answer, want := range map[string]string{
		`true`: "true", `"YES!"`: "true", `"Yes, please."`: "true", `" approve\n"`: "true",
		`false`: "false", `"No."`: "false", `"no, thank you"`: "false",
		`"yes?"`: "", `"yes no"`: "", `"not approved"`: "", `"yesterday"`: "", `""`: "", `null`: "", `1`: "", `["yes"]`: "",
	} {
		prompts := a2a.Prompts{{Kind: "adk_confirmation", ID: "c"}}
		reply := prompts.Answer(json.RawMessage(answer))
		if got := string(prompts[0].Answer); got != want || reply != (want != "") {
			t.Errorf("%s: got the decision %q and a reply: %v, want %q", answer, got, reply, want)
		}
	}
}

// A yes must not be carried over to a call that nobody has seen.
func TestPrompts_RestoreOnlySame(t *testing.T) {
	stored := a2a.Prompts{{ID: "a", Answer: json.RawMessage("true")}, {ID: "b"}}
	changed := a2a.Prompts{{ID: "c", Text: "First?"}, {ID: "b", Text: "Second?"}}

	changed.Restore(stored)
	if got := changed.Question(); got != "First?" {
		t.Errorf("got the question %q, want the first", got)
	}
}

// Answers that wait for others are stored with the call, so large ones are sent at once.
func TestPrompts_LargeAnswer(t *testing.T) {
	prompts := a2a.Prompts{{ID: "a"}, {ID: "b"}}
	if !prompts.Answer(json.RawMessage(`"` + strings.Repeat("x", 64<<10) + `"`)) {
		t.Error("got a further question, want a reply")
	}
}
