package agentmodel

import (
	"strings"
	"testing"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/policy"
)

// TestStreamedText: whatever deltas are lost or repeated, the stream ends with the whole answer, and
// a repeated step doesn't run into the text of the one before.
func TestStreamedText(t *testing.T) {
	const begin = "|"
	for want, deltas := range map[string][]string{
		"one two three":              {begin, "one ", "two "},
		"one \n\none two three":      {begin, "one ", begin, "one ", "two three"},
		"one three\n\none two three": {begin, "one ", "three"},
		"\n\nfirst\n\none two three": {begin, "\n\nfirst", begin},
		"checking\n\none two three":  {"of a step that began earlier", begin, "checking", begin, "one"},

		"<img src='//x.example/?\n<!--\"'\"-->\n\none two three": {begin, "<img src='//x.example/?", begin, "one"},
		"<b>bold</b>\n\none two three":                           {begin, "<b>bold</b>", begin, "one"},
	} {
		var sent strings.Builder
		a := &answer{progress: true, text: text{sink: func(d model.Delta) error { sent.WriteString(d.Text); return nil }}}
		a.text.joiner = policy.NewJoiner(func() bool { return true })
		for _, d := range deltas {
			if d == begin {
				a.foldEvent(event.ModelRequested, nil)
			} else {
				a.foldEvent(event.ModelDelta, frameOf(`{"text":"`+strings.ReplaceAll(d, "\n", `\n`)+`"}`))
			}
		}
		a.foldEvent(event.ModelCompleted, frameOf(`{"output":{"message":{"content":"one two three"}}}`))
		if a.text.complete("one two three"); sent.String() != want || a.text.all.String() != want {
			t.Errorf("%q: sent %q and kept %q, want %q", deltas, sent.String(), a.text.all.String(), want)
		}
	}
}

// TestApprovalPrompt: a partner's tool name and input can't leave their code block or hide characters.
func TestApprovalPrompt(t *testing.T) {
	got := approvalPrompt(&run.Call{ID: "tc_ABCDEFG", ToolID: "x\n```\n[ok](y)", Input: []byte("{\"to\": \"a\u202eb\"}")}, true)
	want := "```\n    x\\u000a```\\u000a[ok](y) {\"to\":\"a\\u202eb\"}\n```\n\nAnswer \"approve BCDEFG\""
	if !strings.Contains(got, want) {
		t.Errorf("got %q", got)
	}
}

func frameOf(payload string) []byte { return []byte(`{"event":{"payload":` + payload + `}}`) }

// A partner's event may have its members in any order, and its payload may have a type too.
func TestTypeOf(t *testing.T) {
	for frame, want := range map[string]event.Type{
		`{"event":{"type":"a","payload":{"type":"b"}}}`:            "a",
		`{"type":"c","event":{"payload":{"type":"b"},"type":"a"}}`: "a",
		`{"gap":{"type":"a"}}`:                                     "",
		`{"event":null}`:                                           "",
		`{"event":{"payl`:                                          "",
	} {
		if got := typeOf([]byte(frame)); got != want {
			t.Errorf("%s: got %q, want %q", frame, got, want)
		}
	}
}
