package run_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// A list of approvals must skip any number of timers by their entries alone, and must still find a
// call whose entry an earlier release has written without its need.
func TestService_ListCalls_SkipsOtherNeeds(t *testing.T) {
	w := mustWorld(t, tenancy.Quotas{})
	_, calls := w.mustRegister(t, run.NeedsApproval, run.NeedsAnswer, run.NeedsApproval)
	prefix := state.CallListPrefix(tenantID)

	var earlier string
	for key, needs := range w.all(t) {
		if strings.HasPrefix(key, prefix) && strings.HasSuffix(key, calls[0].ID) && needs == "approval" {
			earlier = key
		}
	}
	if earlier == "" {
		t.Fatal("got no entry that names its call's need")
	}

	edit := storage.Define(w.reg, "test.timers", func(tx storage.Tx, batch int) (bool, error) {
		tx.Set(earlier, nil)
		for i := range 1000 {
			tx.Set(fmt.Sprintf("%s%s/run_%d/tcall_%d", prefix, state.SortableMS(1), batch, i), []byte(run.NeedsTimer))
		}
		return true, nil
	})
	for batch := range state.MaxScanned/1000 + 1 {
		if _, _, err := edit.Do(t.Context(), w.store, "", batch); err != nil {
			t.Fatal(err)
		}
	}

	list, next, _, err := w.runs.ListCalls(t.Context(), storage.Read{}, tenantID, query.CallFilter{Needs: run.NeedsApproval}, "", 0)
	var got []string
	for _, c := range list {
		got = append(got, c.ID)
	}

	want := []string{calls[0].ID, calls[2].ID}
	slices.Sort(want)
	slices.Sort(got)
	if err != nil || next != "" || !slices.Equal(got, want) {
		t.Errorf("got %v, the cursor %q and %v; want %v on one page", got, next, err, want)
	}
}
