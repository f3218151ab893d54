package tool_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/agent/tool/tooltest"
	"github.com/nexixai/agentos/internal/retry"
)

// scriptedAgent responds to every call with task, which has the members of a task of version 0.3.
type scriptedAgent struct{ task string }

func (a *scriptedAgent) Do(request *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	w.Header().Set("Content-Type", "application/json")
	if request.Method == http.MethodGet {
		fmt.Fprint(w, `{"name":"shop","url":"https://agent.invalid/rpc","protocolVersion":"0.3.0"}`)
	} else {
		fmt.Fprintf(w, `{"jsonrpc":"2.0","id":"1","result":{"id":"t",%s}}`, a.task)
	}

	response := w.Result()
	response.Request = request
	return response, nil
}

// An answered question must not be asked again, however long the agent reads the answer: a second answer
// would reach the next question. A new question must not wait.
func TestA2A_AnsweredQuestion(t *testing.T) {
	const (
		blank    = `"status":{"state":"input-required"}`
		colour   = blank + `,"artifacts":[{"parts":[{"kind":"data","data":{"value":"Colour?"}}]}]`
		size     = blank + `,"artifacts":[{"parts":[{"kind":"data","data":{"value":"Size?"}}]}]`
		remark   = `,"history":[{"messageId":"h1","role":"agent","parts":[{"kind":"text","text":"Let me see."}]}]`
		history  = `,"history":[{"messageId":"h2","role":"agent","parts":[{"kind":"text","text":"Size?"}]}]`
		answer   = `,"history":[{"messageId":"h3","role":"user","parts":[{"kind":"text","text":"blue"}]}]`
		inStatus = `"status":{"state":"input-required",` +
			`"message":{"messageId":"m","role":"agent","parts":[{"kind":"text","text":"Colour?"}]}}`
	)

	for name, c := range map[string]struct {
		// The agent's responses to the message, to a poll, to the answer, and to the polls after that.
		tasks [4]string
		// The questions right after the answer, and a minute later.
		atOnce, later string
	}{
		"nothing but the state":    {[4]string{colour, blank, blank, blank}, "", ""},
		"polls have the question":  {[4]string{colour, colour, blank, colour}, "", ""},
		"only the responses":       {[4]string{colour, blank, colour, blank}, "", ""},
		"an earlier remark":        {[4]string{colour + remark, blank + remark, blank, blank + remark}, "", ""},
		"the answer is recorded":   {[4]string{colour + remark, colour + remark, colour + answer, colour + answer}, "", ""},
		"a status that disappears": {[4]string{inStatus, inStatus, blank, blank}, "", ""},
		"new in the response":      {[4]string{colour, blank, size, blank}, "Size?", "Size?"},
		"new in a polled artifact": {[4]string{colour, blank, blank, size}, "Size?", "Size?"},
		"new in the history":       {[4]string{colour, blank, blank, blank + history}, "Size?", "Size?"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				if atOnce, later := questionsAfterAnswer(t, c.tasks); atOnce != c.atOnce || later != c.later {
					t.Errorf("got the questions %q and later %q, want %q and %q", atOnce, later, c.atOnce, c.later)
				}
			})
		})
	}
}

func questionsAfterAnswer(t *testing.T, tasks [4]string) (atOnce, later string) {
	remote := &scriptedAgent{}
	kind := &tool.A2A{Client: remote}
	set := tool.New(tool.Options{Kinds: map[string]tool.Kind{agent.KindA2A: kind}})

	shop := agent.Tool{ID: "tool.a", Kind: agent.KindA2A, Config: crm("https://agent.invalid").Config}
	card, err := set.Card(t.Context(), &shop)
	if err != nil {
		t.Fatal(err)
	}
	shop.Card = card

	send := func(task string, question, answer json.RawMessage) json.RawMessage {
		call := tooltest.Call{Tool: shop, Input: `{"text":"hello"}`}
		in := call.Invocation("tnt_a", "tcall_a")
		in.Question = question
		in.Answer = answer

		remote.task = task
		_, err := kind.Invoke(t.Context(), &in)
		pending, isOpen := errors.AsType[*tool.Pending](err)
		if !isOpen {
			t.Fatalf("got %v, want an open task", err)
		}
		return pending.State
	}
	poll := func(task string, state json.RawMessage) (question string, next json.RawMessage) {
		remote.task = task
		status := kind.Poll(t.Context(), &shop, state)
		if status.Err != nil {
			t.Fatal(status.Err)
		}

		var asked struct{ Question string }
		_ = json.Unmarshal(status.Question, &asked) // there may be none
		return asked.Question, status.State
	}

	first, state := poll(tasks[1], send(tasks[0], nil, nil))
	if first != "Colour?" {
		t.Fatalf("got the first question %q, want Colour?", first)
	}

	state = send(tasks[2], state, json.RawMessage(`"blue"`))
	atOnce, _ = poll(tasks[3], state)

	retry.Wait(t.Context(), nil, time.Minute)
	later, _ = poll(tasks[3], state)
	return atOnce, later
}
