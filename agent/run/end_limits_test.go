package run_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/agent/webhook"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// unsealed keeps secrets as they are.
type unsealed struct{}

func (unsealed) Seal(_ string, plain []byte) ([]byte, error)  { return plain, nil }
func (unsealed) Open(_ string, sealed []byte) ([]byte, error) { return sealed, nil }

// mustWebhooks gives the tenant as many webhooks as it may have, and returns a request with the
// largest labels and a function that checks that the webhooks are notified of a run's end.
func (w *world) mustWebhooks(t *testing.T) (req run.Request, wantNotified func(runID string)) {
	t.Helper()
	hooks := webhook.New(webhook.Options{Store: w.store, Commands: webhook.Define(w.reg), Seal: unsealed{}})
	t.Cleanup(hooks.Close)
	name := func(i int) string { return fmt.Sprintf("%0*d", id.MaxLen, i) }
	for i := range webhook.MaxWebhooks {
		if _, _, _, err := hooks.Put(t.Context(), actor(tenantID), webhook.Webhook{ID: name(i), URL: "https://crm.example"}); err != nil {
			t.Fatal(err)
		}
	}
	req = text("x")
	req.Context.Labels = map[string]string{}
	for i := range 32 {
		req.Context.Labels[fmt.Sprintf("%02d", i)+strings.Repeat(`"`, 126)] = strings.Repeat(`"`, 256)
	}
	return req, func(runID string) {
		t.Helper()
		list, _, _, err := hooks.Deliveries(t.Context(), storage.Read{}, tenantID, name(webhook.MaxWebhooks-1), "", 1)
		if err != nil || len(list) != 1 || list[0].Data.RunID != runID || len(list[0].Data.Labels) != 32 {
			t.Errorf("%d deliveries, or not the run's with its labels: %v", len(list), err)
		}
	}
}

// mustOpenAll registers as many calls as a run may have open, each with a large input.
func (w *world) mustOpenAll(t *testing.T, l run.Lease) {
	t.Helper()
	for range agent.MaxParallelCalls {
		c := service.OpenCall{ID: id.New(id.ToolCall), ToolID: strings.Repeat("t", id.MaxLen), Needs: run.NeedsAnswer, StepID: id.New(id.Step)}
		c.Input = json.RawMessage(`"` + strings.Repeat("x", run.MaxInput) + `"`)
		if _, err := w.runs.Append(t.Context(), service.Append{Lease: l, After: 2, Open: []service.OpenCall{c}}); err != nil {
			t.Fatal(err)
		}
	}
}

// The end of a run fits into its command with all limits reached at once: webhooks, labels, open
// calls, the final event, and what the end writes for the parent or the next turn.
func TestEnd_AtAllLimits(t *testing.T) {
	largest := `{"status":"completed","output":{"type":"text","text":"` + strings.Repeat("x", 256<<10) + `"}}`
	starts := map[string]func(*testing.T, *world, run.Request) run.Lease{
		"a turn": func(t *testing.T, w *world, req run.Request) run.Lease {
			req.Conversation = &run.Conversation{ID: strings.Repeat("c", id.MaxLen), IfBusy: run.Enqueue}
			l := w.mustLease(t, req)
			for range 16 {
				w.mustCreate(t, req)
			}
			return l
		},
		"a child": func(t *testing.T, w *world, req run.Request) run.Lease {
			parent := w.mustLease(t, req)
			w.mustAppend(t, parent, 1, started())
			work, err := w.runs.Load(t.Context(), parent)
			if err != nil {
				t.Fatal(err)
			}
			input := strings.Repeat("x", run.MaxInput-20)
			c := service.OpenCall{ID: id.New(id.ToolCall), ToolID: "tool.helper", Needs: run.NeedsRun, StepID: id.New(id.Step)}
			c.Input, c.Child = json.RawMessage(`{"text":"`+input+`"}`), &service.Child{RunID: id.New(id.Run), AgentID: agentID, Text: input}
			if err := w.runs.PrepareChild(t.Context(), &work.Assignment, "00f067aa0ba902b7", c.Child); err != nil {
				t.Fatal(err)
			}
			if _, err := w.runs.Append(t.Context(), service.Append{Lease: parent, After: 2, Open: []service.OpenCall{c}}); err != nil {
				t.Fatal(err)
			}
			return w.mustChild(t, c)
		},
	}
	for name, start := range starts {
		for _, want := range []run.Status{run.Completed, run.Canceled} {
			t.Run(name+"/"+string(want), func(t *testing.T) {
				w := mustWorld(t, tenancy.Quotas{})
				req, wantNotified := w.mustWebhooks(t)
				l := start(t, w, req)
				w.mustAppend(t, l, 1, started())
				w.mustOpenAll(t, l)
				if want == run.Completed {
					w.mustAppend(t, l, 2, draft(event.RunCompleted, largest))
				} else {
					if err := w.park(t, l, 2); err != nil {
						t.Fatal(err)
					}
					if _, _, _, err := w.runs.Cancel(t.Context(), actor(tenantID), l.RunID); err != nil {
						t.Fatal(err)
					}
				}
				if got := w.get(t.Context(), t, l.RunID).Status; got != want {
					t.Errorf("the run is %s", got)
				}
				wantNotified(l.RunID)
			})
		}
	}
}
