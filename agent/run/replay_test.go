package run_test

import (
	"testing"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/replay"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// A run isn't replayed with less history than it had.
func TestReplay_HistoryLost(t *testing.T) {
	w := mustWorld(t, tenancy.Quotas{})
	lose := storage.Define(w.reg, "test.lose", func(tx storage.Tx, runID string) (none struct{}, err error) {
		tx.Delete("tenant/" + tenantID + "/runs/" + runID + "/state")
		return none, nil
	})
	var turns []run.Lease
	for _, input := range []string{"one", "two"} {
		l := w.mustLease(t, turnOf(input, run.Reject))
		w.mustEnd(t, l, completed("ok"))
		turns = append(turns, l)
	}
	if _, _, _, err := w.runs.Replay.Create(t.Context(), actor(tenantID), turns[1].RunID, replay.Request{}, meta); err != nil {
		t.Fatal(err)
	}
	if _, _, err := lose.Do(t.Context(), w.store, "", turns[0].RunID); err != nil {
		t.Fatal(err)
	}
	_, _, _, err := w.runs.Replay.Create(t.Context(), actor(tenantID), turns[1].RunID, replay.Request{}, meta)
	if !fault.Is(err, fault.Conflict) || fault.Of(err).Details["reason"] != "history_lost" {
		t.Errorf("without the first turn: %v", err)
	}
}
