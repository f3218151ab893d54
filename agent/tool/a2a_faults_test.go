package tool_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/agent/tool/tooltest"
	"github.com/nexixai/agentos/internal/fault"
)

// reply is a response of a faultyAgent. With the status 0, the connection breaks.
type reply struct {
	status int
	body   string
}

func taskIn(state, messageID, text string) reply {
	return reply{200, fmt.Sprintf(`{"result":{"id":"t","status":{"state":%q,`+
		`"message":{"messageId":%q,"role":"agent","parts":[{"kind":"text","text":%q}]}}}}`, state, messageID, text)}
}

func rpcError(code int) reply {
	return reply{200, fmt.Sprintf(`{"error":{"code":%d,"message":"no"}}`, code)}
}

// faultyAgent speaks version 0.3. It has a reply for each method, and records the requests by method.
type faultyAgent struct {
	t        *testing.T
	card     string
	replies  map[string]reply
	requests map[string][]string

	kind *tool.A2A
	set  *tool.Set
	tool agent.Tool
}

// newFaultyAgent returns an agent behind an idempotent tool. members begin its card.
func newFaultyAgent(t *testing.T, members string) *faultyAgent {
	a := &faultyAgent{t: t, replies: map[string]reply{}, requests: map[string][]string{}}
	a.card = `{` + members + `"name":"shop","url":"https://agent.invalid/rpc"}`
	a.kind = &tool.A2A{Client: a}
	a.set = tool.New(tool.Options{Kinds: map[string]tool.Kind{agent.KindA2A: a.kind}})
	a.tool = agent.Tool{ID: "tool.a", Kind: agent.KindA2A, Config: crm("https://agent.invalid").Config, Idempotent: true}

	card, err := a.set.Card(t.Context(), &a.tool)
	if err != nil {
		t.Fatal(err)
	}
	a.tool.Card = card
	return a
}

func (a *faultyAgent) Do(request *http.Request) (*http.Response, error) {
	r := reply{200, a.card}
	if request.Method == http.MethodPost {
		body, _ := io.ReadAll(request.Body)
		var call struct{ Method string }
		_ = json.Unmarshal(body, &call) // the node has encoded it
		a.requests[call.Method] = append(a.requests[call.Method], string(body))
		r = a.replies[call.Method]
	}
	if r.status == 0 {
		return nil, io.ErrUnexpectedEOF
	}

	w := httptest.NewRecorder()
	w.WriteHeader(r.status)
	fmt.Fprint(w, r.body)

	response := w.Result()
	response.Request = request
	return response, nil
}

// invoke sends the first message, or else "yes" as the answer to a question.
func (a *faultyAgent) invoke(response reply, question json.RawMessage) error {
	call := tooltest.Call{Tool: a.tool, Input: `{"text":"hello"}`}
	in := call.Invocation("tnt_a", "tcall_a")
	if question != nil {
		in.Question = question
		in.Answer = json.RawMessage(`"yes"`)
	}

	a.replies["message/send"] = response
	_, _, err := a.set.Invoke(a.t.Context(), in)
	return err
}

// open is invoke for a task that stays open. It returns the call's state.
func (a *faultyAgent) open(response reply, question json.RawMessage) json.RawMessage {
	a.t.Helper()
	err := a.invoke(response, question)
	pending, isOpen := errors.AsType[*tool.Pending](err)
	if !isOpen {
		a.t.Fatalf("got %v, want an open task", err)
	}
	return pending.State
}

// poll polls up to n times as the leader does, and returns the last status with the state after it.
func (a *faultyAgent) poll(n int, response reply, state json.RawMessage) (status agent.TaskStatus) {
	a.replies["tasks/get"] = response
	for range n {
		status = a.kind.Poll(a.t.Context(), &a.tool, state)
		if status.State != nil {
			state = status.State
		}
		if status.Err != nil || status.Output != nil || status.Question != nil {
			break
		}
	}

	status.State = state
	return status
}

// asking returns the state of a call whose task asks "Book?".
func (a *faultyAgent) asking() json.RawMessage {
	return a.poll(1, book, a.open(atWork, nil)).State
}

var (
	atWork = taskIn("working", "m0", "")
	book   = taskIn("input-required", "m1", "Book?")
	insure = taskIn("input-required", "m2", "Add insurance for 900 EUR?")
)

// No failed poll may end a task by itself. Only an agent that keeps denying the task fails the call.
func TestA2A_FailedPolls(t *testing.T) {
	for name, c := range map[string]struct {
		response reply
		givenUp  bool
	}{
		"lost": {}, "401": {response: reply{401, ""}}, "403": {response: reply{403, ""}}, "404": {response: reply{404, "no route"}},
		"429": {response: reply{429, ""}}, "503": {response: reply{503, ""}}, "internal": {response: rpcError(-32603)},
		"unknown task": {rpcError(-32001), true}, "refused": {rpcError(-32602), true}, "a page": {reply{200, "<html>"}, true},
	} {
		t.Run(name, func(t *testing.T) {
			a := newFaultyAgent(t, "")
			state := a.open(atWork, nil)
			for range 2 {
				state = a.poll(1, atWork, state).State
				status := a.poll(19, c.response, state)
				if cancels := len(a.requests["tasks/cancel"]); status.Err != nil || !status.Unreachable || cancels > 0 {
					t.Fatalf("got %+v and %d cancellations, want an open task", status, cancels)
				}
				state = status.State
			}

			if got := a.poll(1, taskIn("completed", "m", "Booked."), state); !strings.Contains(string(got.Output), "Booked.") {
				t.Errorf("got %+v, want the result", got)
			}

			got := a.poll(100, c.response, state)
			givenUp := got.Err != nil && fault.Of(got.Err).Uncertain()
			if givenUp != c.givenUp || got.CancelAgain != c.givenUp {
				t.Errorf("got %+v after 100 further polls, want given up: %v", got, c.givenUp)
			}
		})
	}
}

func TestA2A_TryCancel(t *testing.T) {
	for response, wantAgain := range map[reply]bool{
		{}: true, {401, ""}: true, {404, ""}: true, {503, ""}: true, rpcError(-32001): true, rpcError(-32603): true, atWork: true,
		rpcError(-32002): false, rpcError(-32004): false, taskIn("canceled", "m", ""): false, taskIn("completed", "m", ""): false,
	} {
		a := newFaultyAgent(t, "")
		a.replies["tasks/cancel"] = response
		if got := a.kind.TryCancel(t.Context(), &a.tool, a.open(atWork, nil), false); got.CancelAgain != wantAgain {
			t.Errorf("%v: got %+v, want CancelAgain to be %v", response, got, wantAgain)
		}
	}
}

// An answer isn't sent again even by an idempotent tool, because the agent may ask its next question by then.
func TestA2A_LostAnswer(t *testing.T) {
	a := newFaultyAgent(t, "")
	err := a.invoke(reply{status: 503}, a.asking())
	if n := len(a.requests["message/send"]); n != 2 || !fault.Of(err).Uncertain() {
		t.Errorf("got %d messages and %v, want 2 and an unknown outcome", n, err)
	}
}

// An answer that a gateway has turned away must not cost the task.
func TestA2A_UndeliveredAnswer(t *testing.T) {
	for _, response := range []reply{{401, ""}, {403, ""}, {404, ""}, rpcError(-32001)} {
		a := newFaultyAgent(t, "")
		if got := a.poll(1, book, a.open(response, a.asking())); !strings.Contains(string(got.Question), "Book?") {
			t.Errorf("%v: got %+v, want the question again", response, got)
		}
	}
}

// An answer is sent only if the task may still ask the question that was shown.
func TestA2A_OutdatedAnswer(t *testing.T) {
	for now, wantSent := range map[reply]bool{
		book: true, taskIn("input-required", "anew", "Book?"): true, {status: 503}: true,
		insure: false, atWork: false, taskIn("completed", "m", "Too late."): false,
	} {
		a := newFaultyAgent(t, "")
		state := a.asking()
		a.replies["tasks/get"] = now
		state = a.open(atWork, state)

		if sent := len(a.requests["message/send"]) == 2; sent != wantSent {
			t.Errorf("%v: got sent: %v, want %v", now, sent, wantSent)
		}
		if got := a.poll(1, insure, state); !strings.Contains(string(got.Question), "900 EUR") {
			t.Errorf("%v: got %+v, want the next question", now, got)
		}
	}
}

// Only LangGraph gets blocking messages, and the response has its question, whatever a poll shows.
func TestA2A_LangGraph(t *testing.T) {
	for uri, want := range map[string]string{
		"https://langchain.com/a2a/extensions/history-scope/v1": `"blocking":true`,
		"https://example.com/a2a/extensions/v1":                 `"blocking":false`,
	} {
		a := newFaultyAgent(t, fmt.Sprintf(`"capabilities":{"extensions":[{"uri":%q}]},`, uri))
		blank := reply{200, `{"result":{"id":"t","status":{"state":"input-required"}}}`}
		first := a.poll(1, blank, a.open(book, nil))
		second := a.poll(1, blank, a.open(insure, first.State))

		if got := string(first.Question) + string(second.Question); got != `{"question":"Book?"}{"question":"Add insurance for 900 EUR?"}` {
			t.Errorf("%s: got %s, want both questions", uri, got)
		}
		if got := a.requests["message/send"]; strings.Count(strings.Join(got, ""), want) != 2 {
			t.Errorf("%s: got %s, want two messages with %s", uri, got, want)
		}
	}
}
