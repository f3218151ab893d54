package run_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/wiring"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/audit"
)

func twoSuppliers(o *wiring.Options) { o.Placer = forwarding{globex, initech} }

// mustMove takes a run back from its target, and offers it to the target with an index.
func (w *judged) mustMove(t *testing.T, l run.Lease, why run.Refusal, target int) {
	t.Helper()
	f := mustForward(t, w.s, l)
	why.Organization = f.Target().Organization

	if err := w.s.Withdraw(t.Context(), l, f.Attempt, why); err != nil {
		t.Fatal(err)
	}
	if err := w.s.Offer(t.Context(), l, target, "", id.New(id.Event)); err != nil {
		t.Fatal(err)
	}
}

// A broker sees the supplier that its run has left. Its buyer doesn't, even with the full journal.
func TestPassedOver_Buyer(t *testing.T) {
	w := mustJudged(t, tenancy.Quotas{}, twoSuppliers)
	l, _ := w.mustPass(t, "run_1")
	w.mustMove(t, l, run.Refusal{Code: fault.Conflict, Reason: "price_changed", Message: "It costs more.", Permanent: true}, 1)

	own, _, err := w.s.Get(t.Context(), storage.Read{}, tenantID, "run_1")
	if err != nil {
		t.Fatal(err)
	}
	want := []run.PassedTarget{{Organization: "globex", Code: run.VerdictPriceChanged, Message: "It costs more.", Sent: true}}
	if got := own.Placement.PassedOver; !slices.Equal(got, want) {
		t.Errorf("got %+v at the broker, want %+v", got, want)
	}

	shown, _, err := w.s.GetForPeer(t.Context(), storage.Read{}, tenantID, "run_1")
	if err != nil {
		t.Fatal(err)
	}
	got, err := json.Marshal(shown)
	if err != nil || strings.Contains(string(got), "globex") || !strings.Contains(string(got), "initech") {
		t.Errorf("got %s, %v at the buyer, want initech and nothing about globex", got, err)
	}
}

// However often a run is offered to its targets, the audit log gets a record only when there is something new
// to say. A run that waits for its first target gets none.
func TestPassedOver_RecordsAreBounded(t *testing.T) {
	busy := run.Refusal{Code: fault.RateLimited, Message: "Busy."}
	unreachable := run.Refusal{Code: fault.Unavailable, Message: "Unreachable.", Unsent: true}

	for name, c := range map[string]struct {
		why     run.Refusal
		targets int
		want    string
	}{
		"one busy target":  {busy, 1, "create"},
		"two busy targets": {busy, 2, "create withdraw forward withdraw"},
		// Before each offer, the log must no longer say that the target wasn't sent the run.
		"two unreachable targets": {unreachable, 2, "create withdraw forward withdraw forward forward"},
	} {
		w := mustJudged(t, tenancy.Quotas{}, twoSuppliers)
		l, _ := w.mustPass(t, "run_1")
		for i := 1; i < 20; i++ {
			w.mustMove(t, l, c.why, i%c.targets)
		}

		var actions []string
		err := w.store.View(t.Context(), storage.Read{}, func(r storage.Snapshot) error {
			records, _, err := audit.List(r, tenantID, audit.Filter{Action: "run."}, 100)
			for _, record := range records {
				actions = append(actions, strings.TrimPrefix(record.Action, "run."))
			}
			return err
		})
		if got := strings.Join(actions, " "); err != nil || got != c.want {
			t.Errorf("%s: got %q, %v, want %q", name, got, err, c.want)
		}
	}
}
