package models_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/mcpserver"
	"github.com/nexixai/agentos/tests/harness"
)

const reminder = "Your last reply was empty."

// giveMailTool gives a tenant's agent a model, and the MCP tool s_send, which has no parameters.
func giveMailTool(t *testing.T, s *scripted, idempotent bool) *mcpserver.Server {
	t.Helper()
	server := mcpserver.Start(t, mcpserver.Latest, mcpserver.Tool{
		Name: "send", InputSchema: map[string]any{"type": "object"},
		Call: func(http.ResponseWriter, *http.Request, mcpserver.Call) any { return mcpserver.Text("ok") },
	})
	s.Want(t, 201, "PUT", "/v1/tools/tool.s",
		harness.JSON(`{"tool":{"kind":"mcp","idempotent":%t,"config":{"url":%q}}}`, idempotent, server.URL))
	s.Want(t, 200, "PUT", "/v1/agents/"+s.Agent, harness.JSON(`{"agent":{"model_ref":"%s/m","tool_ids":["tool.s"]}}`, s.name))
	return server
}

// actsSilently is Claude when it has nothing to add to a tool's result. reminded answers the reminder.
func actsSilently(reminded func(w http.ResponseWriter, r *http.Request)) script {
	return func(w http.ResponseWriter, r *http.Request, _ int, body string) {
		switch {
		case strings.Contains(body, "Thanks."):
			claude(w, "end_turn", claudeText("Welcome."))
		case strings.Contains(body, reminder):
			reminded(w, r)
		case strings.Contains(body, "tool_result"):
			claude(w, "end_turn")
		default:
			claude(w, "tool_use", claudeText("I'll send it."), claudeCall("s_send", "{}"))
		}
	}
}

// TestSilence_Reminder checks that a run asks for the answer after a silent turn, also when its node was
// killed meanwhile and in a replay, and that nothing keeps the added message.
//
// Requirements: A1.
func TestSilence_Reminder(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, suite.Binary(t), &harness.Starter{}, 1, "--tool-networks=127.0.0.0/8")
	restart := func() {
		c.Nodes[0].Kill(t)
		c.Nodes[0].Launch(t)
		c.Nodes[0].AwaitReady(t)
	}

	// The backend is removed at the end of the subtest, while the node still runs.
	t.Run("anthropic", func(t *testing.T) { checkReminder(t, harness.NewTenant(t, c.Admin(t, 0), nil), restart) })
}

func checkReminder(t *testing.T, tn *harness.Tenant, restart func()) {
	var reminders atomic.Int64
	arrived := make(chan struct{})
	s := startScriptedFor(t, tn, "anthropic", actsSilently(func(w http.ResponseWriter, r *http.Request) {
		if reminders.Add(1) == 1 {
			close(arrived)
			<-r.Context().Done()
			return
		}
		claude(w, "end_turn", claudeText("Sent."))
	}), "m")
	server := giveMailTool(t, s, false)

	session := map[string]any{"conversation": map[string]any{"id": "cnv_mail"}}
	runID := s.Create(t, "Send it.", session)
	select {
	case <-arrived:
	case <-time.After(time.Minute):
		t.Fatal("the model got no reminder")
	}
	restart()

	check := func(id string) {
		t.Helper()
		s.Journal(t, id)

		run := s.Want(t, 200, "GET", "/v1/runs/"+id, nil)
		if run.Str("run.output.text") != "Sent." || server.Calls() != 1 || strings.Count(string(s.sent(t).Body), reminder) != 1 {
			t.Fatalf("got %d tool calls and %s after the request %s", server.Calls(), run.Body, s.sent(t).Body)
		}
	}
	check(runID)
	check(s.Want(t, 201, "POST", "/v1/runs/"+runID+":replay", nil).Str("run.run_id"))

	s.Complete(t, "Thanks.", session)
	export := s.Root.Want(t, 200, "GET", "/v1/admin/tenants/"+s.ID+"/export", nil)
	for name, text := range map[string][]byte{"the next turn": s.sent(t).Body, "the export": export.Body} {
		if strings.Contains(string(text), reminder) || !strings.Contains(string(text), "Sent.") {
			t.Errorf("%s has the reminder, or lacks the answer: %s", name, text)
		}
	}
}

// TestSilence_Lasting checks that a run whose model stays silent fails, and advises a repetition only if
// that can't repeat an effect.
func TestSilence_Lasting(t *testing.T) {
	t.Parallel()
	for _, idempotent := range []bool{true, false} {
		s := startScripted(t, "anthropic", actsSilently(func(w http.ResponseWriter, _ *http.Request) { claude(w, "end_turn") }), "m")
		giveMailTool(t, s, idempotent)

		run, _ := s.Complete(t, "Send it.", nil)
		advises := strings.Contains(run.Str("run.error.message"), "try again")
		got := fmt.Sprintln(run.Str("run.error.details.reason"), len(s.requests()), run.At("run.error.retryable"), advises)
		if want := fmt.Sprintln("empty_answer", 4, idempotent, idempotent); got != want {
			t.Errorf("got %q, want %q: %s", got, want, run.Body)
		}
	}
}

// TestSilence_Acted checks that a run in which a tool has acted advises no repetition after it was
// resumed either, or if its last attempt at the silent model fails otherwise.
func TestSilence_Acted(t *testing.T) {
	t.Parallel()
	var reminders atomic.Int64
	s := startScripted(t, "anthropic", actsSilently(func(w http.ResponseWriter, _ *http.Request) {
		if reminders.Add(1) == 2 {
			refuse(w, 504, "Too slow.")
		} else {
			claude(w, "end_turn")
		}
	}), "m")
	server := giveMailTool(t, s, false)

	first, _ := s.Complete(t, "Send it.", nil)
	resumedID := s.Want(t, 201, "POST", "/v1/runs/"+first.Str("run.run_id")+":resume", nil).Str("run.run_id")
	s.Journal(t, resumedID)

	for _, run := range []harness.Answer{first, s.Want(t, 200, "GET", "/v1/runs/"+resumedID, nil)} {
		warns := strings.Contains(run.Str("run.error.message"), "has already acted")
		if run.At("run.error.retryable") != false || !warns || server.Calls() != 1 {
			t.Errorf("got %d tool calls and %s, want one and an error that warns of a repetition", server.Calls(), run.Body)
		}
	}
}

// TestArguments_NullInChat checks that a direct call gets an object from each adapter.
func TestArguments_NullInChat(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"openai", "responses", "anthropic"} {
		s := startScripted(t, kind, func(w http.ResponseWriter, _ *http.Request, _ int, body string) {
			answerIn(kind, w, body, "kv_get", "null")
		}, "m")

		whole := s.post(t, chatAPI, "m", clockTool+","+hello).Str("choices.0.message.tool_calls.0.function.arguments")
		var streamed string
		for _, f := range frames(s.post(t, chatAPI, "m", `"stream":true,`+clockTool+","+hello)) {
			streamed += f.Str("choices.0.delta.tool_calls.0.function.arguments")
		}

		if whole != "{}" || streamed != "{}" {
			t.Errorf("%s: got %q, and %q in a stream; want {}", kind, whole, streamed)
		}
	}
}

// TestArguments_Null checks that a tool without parameters is called although the model writes null.
func TestArguments_Null(t *testing.T) {
	t.Parallel()
	s := startScripted(t, "groq", func(w http.ResponseWriter, _ *http.Request, n int, body string) {
		if n == 0 {
			answerIn("openai", w, body, "s_send", "null")
		} else {
			answerIn("openai", w, body, "", "Fine.")
		}
	}, "m")
	server := giveMailTool(t, s, false)

	run, _ := s.Complete(t, "Send it.", nil)
	if server.Calls() != 1 || !strings.Contains(string(s.sent(t).Body), `"arguments":"{}"`) {
		t.Errorf("got %d tool calls, the request %s and %s", server.Calls(), s.sent(t).Body, run.Body)
	}
}
