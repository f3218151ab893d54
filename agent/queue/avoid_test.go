package queue_test

import (
	"fmt"
	"testing"

	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/storage"
)

// member opens the session of a node.
func (d *desk) member(t *testing.T, stackID, region string, workers int) *queue.Session {
	t.Helper()
	s := queue.Session{ID: fmt.Sprint("ses_", stackID, workers), StackID: stackID, Region: region, Workers: workers}
	if err := d.commands.Open(t.Context(), d.Store, s); err != nil {
		t.Fatal(err)
	}
	return &s
}

// wantNext checks which runs a session gets next; "" stands for none.
func (d *desk) wantNext(t *testing.T, s *queue.Session, want ...string) {
	t.Helper()
	for i, runID := range want {
		d.must(t, func(tx storage.Tx) error {
			it, _, err := queue.Pop(tx, s)
			if it.RunID != runID {
				t.Errorf("item %d for %s: got %q, want %q", i+1, s.StackID, it.RunID, runID)
			}
			return err
		})
	}
}

// TestPop_Avoid checks that a run that has moved goes neither back nor out of its region, and isn't
// stranded when the other members of its region stop taking runs.
func TestPop_Avoid(t *testing.T) {
	d := newDesk()
	bad, good, abroad := d.member(t, "stk_bad", "eu", 1), d.member(t, "stk_good", "eu", 1), d.member(t, "stk_us", "us", 1)
	moved := func(runID, region string) queue.Item {
		return queue.Item{TenantID: "tnt_a", RunID: runID, Priority: queue.Normal, Region: region, Avoid: []string{"stk_bad"}}
	}

	d.push(t, queue.Item{TenantID: "tnt_a", RunID: "urgent", Priority: queue.High, Region: "eu"}, 1)
	d.push(t, queue.Item{TenantID: "tnt_a", RunID: "new", Priority: queue.Normal, Region: "eu"}, 1)
	d.push(t, moved("bound", "eu"), 1)
	d.push(t, moved("free", ""), 1)
	d.wantNext(t, abroad, "free", "")
	d.wantNext(t, good, "urgent", "bound")

	d.push(t, moved("stranded", "eu"), 1)
	d.wantNext(t, bad, "new", "")
	d.member(t, "stk_good", "eu", 0)
	d.wantNext(t, abroad, "")
	d.wantNext(t, bad, "stranded", "")
}

// TestPop_AvoidIsFair passes one tenant's backlog through a member that fails fast. Another tenant must
// not wait behind all of it.
func TestPop_AvoidIsFair(t *testing.T) {
	d := newDesk()
	bad, good := d.member(t, "stk_bad", "", 1), d.member(t, "stk_good", "", 1)
	passOn := func(tenantID, runID string, createdMS int64) {
		it := queue.Item{TenantID: tenantID, RunID: runID, CreatedMS: createdMS}
		d.push(t, it, 1)
		d.wantNext(t, bad, runID)

		it.Avoid = []string{bad.StackID}
		d.push(t, it, 1)
	}

	for i := range int64(20) {
		passOn("tnt_busy", fmt.Sprint("busy", i), i)
	}
	passOn("tnt_quiet", "quiet", 20)

	d.wantNext(t, good, "busy0", "quiet", "busy1")
}
