package run_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// What a vendor wants back is there for every worker of the run, is no part of what readers get, and ends with the run, however that ends.
func TestTurns(t *testing.T) {
	t.Parallel()
	secret := json.RawMessage(`{"vendor_state":{"dialect":"x","data":"thoughts"}}`)
	for name, end := range map[string]func(*world, run.Lease, uint64){
		"completed": func(w *world, l run.Lease, last uint64) {
			events := []event.Draft{draft(event.ModelRequested, `{}`), draft(event.RunCompleted, `{"status":"completed","output":{"type":"text","text":"x"}}`)}
			if _, err := w.runs.Append(t.Context(), service.Append{Lease: l, After: last, Events: events}); err != nil {
				t.Error(err)
			}
		},
		"canceled after the loss of its worker": func(w *world, l run.Lease, _ uint64) {
			if _, _, _, err := w.runs.Cancel(t.Context(), actor(tenantID), l.RunID); err != nil {
				t.Error(err)
			}
			if err := w.runs.Release(t.Context(), l); err != nil {
				t.Error(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := mustWorld(t, tenancy.Quotas{})
			l := w.mustLease(t, text("x"))
			answer := draft(event.ModelCompleted, `{}`)
			events := []event.Draft{draft(event.RunStarted, `{}`), draft(event.ModelRequested, `{}`), answer}
			last, err := w.runs.Append(t.Context(), service.Append{Lease: l, After: 1, Events: events, Turns: []run.Turn{{EventID: answer.ID, State: secret}}})
			if err != nil {
				t.Fatal(err)
			}
			work, err := w.runs.Load(t.Context(), l)
			if err != nil || len(work.Turns) != 1 || work.Turns[0].EventID != answer.ID || string(work.Turns[0].State) != string(secret) {
				t.Errorf("the next worker gets %+v, %v", work, err)
			}
			if raw, _ := json.Marshal(work.Journal); strings.Contains(string(raw), "thoughts") {
				t.Errorf("the journal has it: %s", raw)
			}
			if raw, _ := json.Marshal(w.get(t.Context(), t, l.RunID)); strings.Contains(string(raw), "thoughts") {
				t.Errorf("the run has it: %s", raw)
			}
			end(w, l, last)
			if got := w.get(t.Context(), t, l.RunID); !got.Status.Final() {
				t.Fatalf("the run is %s", got.Status)
			}
			left := 0
			err = w.store.View(t.Context(), storage.Read{}, func(r storage.Snapshot) error {
				return r.Scan(storage.Prefix("tenant/"+tenantID+"/runs/"+l.RunID+"/turns/"), func(string, []byte) bool { left++; return true })
			})
			if err != nil || left != 0 {
				t.Errorf("%d turns are left after the end, %v", left, err)
			}
		})
	}
}

func TestTurns_Bounded(t *testing.T) {
	t.Parallel()
	w := mustWorld(t, tenancy.Quotas{})
	l := w.mustLease(t, text("x"))
	start := draft(event.RunStarted, `{}`)
	for name, turn := range map[string]run.Turn{
		"too long": {EventID: start.ID, State: json.RawMessage(`"` + strings.Repeat("x", run.MaxTurn) + `"`)}, "a broken id": {EventID: "a/b"},
	} {
		_, err := w.runs.Append(t.Context(), service.Append{Lease: l, After: 1, Events: []event.Draft{start}, Turns: []run.Turn{turn}})
		if !fault.Is(err, fault.PayloadTooLarge) && !fault.Is(err, fault.InvalidRequest) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
