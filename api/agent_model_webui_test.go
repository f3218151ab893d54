package api_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// followUpPrompt has the frame of Open WebUI's background requests, around other words than theirs.
const followUpPrompt = "### Task:\nGuess what the person may ask next.\n### Chat History:\n" +
	"<chat_history>\nUSER: refund order 7\nASSISTANT: Done.\n</chat_history>"

// chatTurn is a call of agt_a as a model, with one message.
type chatTurn struct {
	text     string
	header   http.Header
	streamed bool
	// members are added to the body, each followed by a comma.
	members string
}

// sendTurn makes the call a second after the last one, and returns its run, or "" if it has none.
func (w *world) sendTurn(key string, turn chatTurn) (runID string) {
	w.t.Helper()
	<-time.After(time.Second)

	body := fmt.Sprintf(`{"model":"agent/agt_a","stream":%t,%s"messages":[{"role":"user","content":%q}]}`,
		turn.streamed, turn.members, turn.text)
	a := w.want(200, request{method: "POST", path: "/v1/chat/completions", key: key, header: turn.header, body: body})
	return a.Header.Get("X-AgentOS-Run-Id")
}

// A background request quotes the user's words, so its run would act on them again, and cost a fee.
func TestAgentModel_BackgroundFrame(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, nil)
		key, _ := w.key("tnt_a", tenancy.RoleTenantUser)

		const forcedTool = `"tools":[{"type":"function","function":{"name":"f"}}],` +
			`"tool_choice":{"type":"function","function":{"name":"f"}},`
		long := strings.Replace(followUpPrompt, "Done.", strings.Repeat("Done. ", 500), 1)

		for name, c := range map[string]struct {
			turn    chatTurn
			wantRun bool
		}{
			"the frame":               {chatTurn{text: followUpPrompt}, false},
			"a long history":          {chatTurn{text: long + "\n"}, false},
			"streamed":                {chatTurn{text: followUpPrompt, streamed: true}, true},
			"with a tool":             {chatTurn{text: followUpPrompt, members: forcedTool}, true},
			"a question about a file": {chatTurn{text: "### Task:\nUse <context>a file</context>.\nWhat is due?"}, true},
			"a pasted history":        {chatTurn{text: "Check this: " + followUpPrompt}, true},
		} {
			runID := w.sendTurn(key, c.turn)
			if (runID != "") != c.wantRun {
				t.Errorf("%s: got the run %q, want a run: %t", name, runID, c.wantRun)
			}
		}
	})
}

// After a user has edited a message, an approver must not find the call of the earlier wording.
func TestAgentModel_AbandonedTurn(t *testing.T) {
	const (
		approval = `/call tool.mine {"order":13}`
		question = `/call tool.ask {"question":"Which?"}`
		edited   = `/call tool.mine {"order":14}`
	)
	chat := http.Header{"X-Openwebui-Chat-Id": {"chat-1"}}
	otherChat := http.Header{"X-Openwebui-Chat-Id": {"chat-2"}}
	otherUser := http.Header{"X-Openwebui-Chat-Id": {"chat-1"}, "X-Openwebui-User-Id": {"bob"}}
	program := http.Header{"X-Agentos-Conversation-Id": {"chat-1"}}
	overridden := http.Header{"X-Agentos-Conversation-Id": {"chat-1"}, "X-Openwebui-Chat-Id": {"chat-2"}}

	for name, c := range map[string]struct {
		first string
		next  chatTurn
		want  run.Status
	}{
		"an approval":          {approval, chatTurn{text: edited, header: chat, streamed: true}, run.Canceled},
		"a question":           {question, chatTurn{text: edited, header: chat, streamed: true}, run.Canceled},
		"regenerated":          {approval, chatTurn{text: approval, header: chat, streamed: true}, run.Canceled},
		"not streamed":         {approval, chatTurn{text: edited, header: chat}, run.Running},
		"another chat":         {approval, chatTurn{text: edited, header: otherChat, streamed: true}, run.Running},
		"another user":         {approval, chatTurn{text: edited, header: otherUser, streamed: true}, run.Running},
		"another header":       {approval, chatTurn{text: edited, header: program, streamed: true}, run.Running},
		"an overridden header": {approval, chatTurn{text: edited, header: overridden, streamed: true}, run.Running},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, _ := askingWorld(t)
				key, _ := w.key("tnt_a", tenancy.RoleTenantAdmin, tenancy.ModelsInvoke, tenancy.RunsCreate, tenancy.ToolsInvoke)

				first := w.sendTurn(key, chatTurn{text: c.first, header: chat, streamed: true})
				next := w.sendTurn(key, c.next)
				<-time.After(time.Second)

				for runID, want := range map[string]run.Status{first: c.want, next: run.Running} {
					r, _, err := w.runs.Query.Get(t.Context(), storage.Read{}, "tnt_a", runID)
					w.must(err)

					if r.Status != want {
						t.Errorf("the run of %+v is %s, want %s", r.Input, r.Status, want)
					}
				}
			})
		})
	}
}

// All threads of a channel have one chat id, so a new message there replaces no other.
func TestAgentModel_ChannelThreads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, key := askingWorld(t)
		channel := http.Header{"X-Openwebui-Chat-Id": {"channel:orders"}}

		w.sendTurn(key, chatTurn{text: `/call tool.mine {"order":13}`, header: channel, streamed: true})
		w.sendTurn(key, chatTurn{text: `/call tool.mine {"order":14}`, header: channel, streamed: true})

		if got := w.runsIn(run.StatusWaiting); got != 2 {
			t.Errorf("got %d waiting runs, want 2", got)
		}
	})
}

// A run that another principal has resumed has the chat's label too, but isn't the chat user's to cancel.
func TestAgentModel_AbandonedTurnOfAnotherPrincipal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, key := askingWorld(t)
		admin, _ := w.key("tnt_a", tenancy.RoleTenantAdmin)
		chat := http.Header{"X-Openwebui-Chat-Id": {"chat-1"}}

		firstID := w.sendTurn(key, chatTurn{text: "hello", header: chat, streamed: true})
		first, _, err := w.runs.Query.Get(t.Context(), storage.Read{}, "tnt_a", firstID)
		w.must(err)

		body := fmt.Sprintf(`{"input":{"type":"text","text":"/call tool.mine {}"},"context":{"labels":{"chat_name":%q}}}`,
			first.Context.Labels["chat_name"])
		w.want(201, request{method: "POST", path: "/v1/agents/agt_a/runs", key: admin, body: body})

		w.sendTurn(key, chatTurn{text: "hello again", header: chat, streamed: true})
		if got := w.runsIn(run.StatusWaiting); got != 1 {
			t.Errorf("got %d waiting runs, want the administrator's", got)
		}
	})
}
