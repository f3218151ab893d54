package tool_test

import (
	"encoding/json"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/tool"
)

// askingWith returns a task whose question has a part beside its text, and was recorded in a second.
func askingWith(part string, second int) reply {
	return reply{200, fmt.Sprintf(`{"result":{"id":"t","status":{"state":"input-required","timestamp":"2027-01-01T10:00:%02dZ",`+
		`"message":{"messageId":"m","role":"agent","parts":[{"kind":"text","text":"Confirm?"},%s]}}}}`, second, part)}
}

// A "yes" to one price must not confirm another, in whichever part that stands.
func TestA2A_AnswerToChangedParts(t *testing.T) {
	const link = `{"kind":"file","file":{"uri":"https://files.invalid/%s"}}`
	for _, c := range []struct {
		part, shown, now string
		wantSent         bool
	}{
		{`{"kind":"data","data":{"price":%s}}`, "100", "100", true},
		{`{"kind":"data","data":{"price":%s}}`, "100", "900", false},
		{`{"kind":"file","file":{"name":"quote.txt","bytes":%q}}`, "MTAw", "MTAw", true},
		{`{"kind":"file","file":{"name":"quote.txt","bytes":%q}}`, "MTAw", "OTAw", false},
		{link, "a?signature=1", "a?signature=2", true},
		{link, "a", "b", false},
	} {
		a := newFaultyAgent(t, "")
		state := a.poll(1, askingWith(fmt.Sprintf(c.part, c.shown), 0), a.open(atWork, nil)).State
		a.replies["tasks/get"] = askingWith(fmt.Sprintf(c.part, c.now), 0)
		a.open(atWork, state)

		if sent := len(a.requests["message/send"]) == 2; sent != c.wantSent {
			t.Errorf("%+v: got sent: %t", c, sent)
		}
	}
}

// An agent that rejects an answer may repeat its question at once. Only a timestamp tells that from an
// agent that hasn't read the answer yet, unless the agent stamps each response.
func TestA2A_SameQuestionAgain(t *testing.T) {
	const part = `{"kind":"text","text":""}`
	for name, c := range map[string]struct {
		beforeAnswer, response, later int // seconds
		wantAsked                     bool
	}{
		"not read yet":         {0, 0, 0, false},
		"rejected at once":     {0, 1, 1, true},
		"rejected later":       {0, 0, 2, true},
		"stamps each response": {1, 2, 3, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			a := newFaultyAgent(t, "")
			state := a.poll(1, askingWith(part, 0), a.open(atWork, nil)).State
			a.replies["tasks/get"] = askingWith(part, c.beforeAnswer)
			state = a.open(askingWith(part, c.response), state)

			time.Sleep(time.Minute)
			if got := a.poll(2, askingWith(part, c.later), state); (got.Question != nil) != c.wantAsked {
				t.Errorf("%s: got the question %q, want one: %t", name, got.Question, c.wantAsked)
			}
		})
	}
}

// A closing remark must spoil neither JSON in a text nor an output that a schema describes.
func TestA2AResultOf_ClosingRemark(t *testing.T) {
	for artifacts, want := range map[string]string{
		`"text":"Booked."`:    "Booked.\n\nDone",
		`"text":"{\"a\":1}"`:  `{"a":1}`,
		`"text":"[1] Booked"`: "[1] Booked\n\nDone",
	} {
		got := tool.A2AResultOf(json.RawMessage(`{` + artifacts + `,"status":{"text":"Done"}}`))
		if got.Words != want || string(got.Artifacts) != "{"+artifacts+"}" {
			t.Errorf("%s: got %q and %s, want %q and the artifacts alone", artifacts, got.Words, got.Artifacts, want)
		}
	}
}
