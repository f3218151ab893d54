package run_test

import (
	"encoding/json"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/chat"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/tenancy"
)

// openChat opens a call. Calls with the same variant, a single character, are equal.
func (w *world) openChat(t *testing.T, variant string, call chat.Call) *chat.Attachment {
	t.Helper()
	call.RunID, call.Dialogue, call.Digest = id.New(id.Run), strings.Repeat("d", 64), strings.Repeat(variant, 64)
	a, err := w.runs.OpenChat(t.Context(), actor(tenantID), agentID, text("hello"), meta, call)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// TestOpenChat_Retries: a retry must find its run, and no other call may.
func TestOpenChat_Retries(t *testing.T) {
	lost := func(*testing.T, *chat.Attachment) error { return nil } // its node answers no probe
	left := func(t *testing.T, a *chat.Attachment) error { return a.Leave(t.Context(), true) }
	answered := func(t *testing.T, a *chat.Attachment) error { return a.Answered(t.Context()) }
	open := func(t *testing.T, a *chat.Attachment) error {
		time.AfterFunc(chat.ProbeInterval, func() { _ = a.AnswerProbe(t.Context()) })
		return nil
	}
	for name, c := range map[string]struct {
		first    func(*testing.T, *chat.Attachment) error
		variant  string
		second   chat.Call
		attaches bool
	}{
		"the caller has left":            {left, "a", chat.Call{}, true},
		"its node is lost":               {lost, "a", chat.Call{}, true},
		"another person":                 {open, "a", chat.Call{}, false},
		"the same conversation":          {lost, "a", chat.Call{Named: true}, true},
		"regenerate":                     {answered, "a", chat.Call{Named: true}, false},
		"the answer was lost on the way": {answered, "a", chat.Call{Retry: true}, true},
		"other instructions":             {left, "b", chat.Call{Retry: true}, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := mustWorld(t, tenancy.Quotas{})
				first := w.openChat(t, "a", chat.Call{})
				if err := c.first(t, first); err != nil {
					t.Fatal(err)
				}
				second := w.openChat(t, c.variant, c.second)
				if attached := second.RunID == first.RunID; attached != c.attaches || second.Created == attached {
					t.Errorf("attached: %v, created: %v", attached, second.Created)
				}
			})
		})
	}
}

// TestOpenChat_Race: attempts that arrive together must agree on one run.
func TestOpenChat_Race(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, runs := mustWorld(t, tenancy.Quotas{}), make(chan string)
		const attempts = 8
		for range attempts {
			go func() { runs <- w.openChat(t, "a", chat.Call{Retry: true}).RunID }()
		}
		first := <-runs
		for range attempts - 1 {
			if other := <-runs; other != first {
				t.Errorf("%s and %s", first, other)
			}
		}
	})
}

// TestAttachment_Grace: a run is canceled after its caller has left, unless a retry has come in time.
func TestAttachment_Grace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := mustWorld(t, tenancy.Quotas{})
		w.store.Start()
		stopped, retried := w.openChat(t, "a", chat.Call{}), w.openChat(t, "b", chat.Call{})
		for _, a := range []*chat.Attachment{stopped, retried} {
			if err := a.Leave(t.Context(), true); err != nil {
				t.Fatal(err)
			}
		}
		<-time.After(chat.Grace - time.Second)
		w.openChat(t, "b", chat.Call{})
		if err := retried.Leave(t.Context(), true); err != nil { // the first connection's late report
			t.Fatal(err)
		}
		if r := w.get(t.Context(), t, stopped.RunID); r.Status.Final() {
			t.Errorf("%s within the grace", r.Status)
		}
		<-time.After(3 * chat.Grace)
		if a, b := w.get(t.Context(), t, stopped.RunID), w.get(t.Context(), t, retried.RunID); a.Status != run.Canceled || b.Status.Final() {
			t.Errorf("without a retry %s, with one %s", a.Status, b.Status)
		}
		if again := w.openChat(t, "a", chat.Call{}); !again.Created {
			t.Error("the question after a stop gets the canceled run")
		}
	})
}

func chatRequest(t *testing.T, members string) (req run.Request) {
	t.Helper()
	if err := json.Unmarshal([]byte(`{"input":{"type":"messages",`+members+`}}`), &req); err != nil {
		t.Fatal(err)
	}
	return req
}

const (
	userSays    = `{"role":"user","content":[{"type":"text","text":"hello"}]}`
	oneQuestion = `"messages":[` + userSays + `]`
)

// TestCreate_ClientTools_Invalid: what a model's vendor would refuse later is refused by its name.
func TestCreate_ClientTools_Invalid(t *testing.T) {
	w := mustWorld(t, tenancy.Quotas{})
	for field, members := range map[string]string{
		"input.tools[1].name":            oneQuestion + `,"tools":[{"name":"f"},{"name":"f"}]`,
		"input.tools[0].input_schema":    oneQuestion + `,"tools":[{"name":"f","input_schema":[]}]`,
		"input.tool_choice":              oneQuestion + `,"tool_choice":"required"`,
		"input.parameters.top_p":         oneQuestion + `,"parameters":{"top_p":2}`,
		"input.messages":                 `"messages":[{"role":"tool","tool_call_id":"c"}]`,
		"input.messages[1].tool_call_id": `"messages":[` + userSays + `,{"role":"tool"}]`,
		"input.messages[0].tool_calls[0].arguments": `"messages":[{"role":"assistant","tool_calls":[{"tool_call_id":"c","name":"f"}]},` +
			userSays + `]`,
	} {
		_, _, _, err := w.runs.Create(t.Context(), actor(tenantID), agentID, chatRequest(t, members), meta)
		if !fault.Is(err, fault.InvalidRequest) || fault.Of(err).Details["field"] != field {
			t.Errorf("%s: %v", field, err)
		}
	}
}
