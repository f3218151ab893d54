package run_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/inbound"
	"github.com/nexixai/agentos/agent/run/wiring"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

func checkArrival(runID string) *inbound.Arrival {
	a := arrival(runID, 1)
	a.AgentID, a.FinalAck = run.CheckAgent, true
	for i := range a.Journal {
		a.Journal[i] = bytes.Replace(a.Journal[i], []byte(agentID), []byte(run.CheckAgent), 1)
	}
	return a
}

// contents returns all keys and values of the store, one record per line.
func (w *accepting) contents(t *testing.T) string {
	t.Helper()
	var all strings.Builder
	err := w.store.View(t.Context(), storage.Read{}, func(s storage.Snapshot) error {
		return s.Scan(storage.Range{From: " ", To: "\x7f"}, func(key string, value []byte) bool {
			fmt.Fprintf(&all, "%s %q\n", key, value)
			return true
		})
	})
	if err != nil {
		t.Fatal(err)
	}
	return all.String()
}

// Every grant allows the check agent, so a peer must not be able to store anything through it, reach
// a route, or leave records that pile up.
func TestCheckAgent_leavesNothing(t *testing.T) {
	w := newAccepting(t, tenancy.Quotas{}, func(o *wiring.Options) { o.Placer = nowhere{} })
	var sizes []int
	for i := range 4 {
		a := checkArrival(fmt.Sprint("run_check", i))
		a.Request.Input.Text, a.Request.IdempotencyKey = "MARKER", "MARKER"
		a.Request.Context = run.Context{UserID: "MARKER", Labels: map[string]string{"MARKER": "MARKER"}}
		if taken, err := w.arrive(t, a); err != nil || taken.Refused != nil {
			t.Fatalf("%+v, %v", taken.Refused, err)
		}
		w.mustCancel(t, a.RunID)
		stored := w.contents(t)
		if strings.Contains(stored, "MARKER") || i > 0 && strings.Contains(stored, fmt.Sprint("run_check", i-1)) {
			t.Fatalf("the store keeps the peer's text, or the former run:\n%s", stored)
		}
		sizes = append(sizes, strings.Count(stored, "\n"))
		w.ahead.Add(int64(2 * time.Minute))
	}
	if sizes[3] > sizes[1] {
		t.Errorf("the number of records grows: %v", sizes)
	}

	padded := checkArrival("run_padded")
	padded.Journal[1] = json.RawMessage(strings.Replace(string(padded.Journal[1]), "stk_one", strings.Repeat("x", 1<<10), 1))
	if _, err := w.arrive(t, padded); !fault.Is(err, fault.InvalidRequest) {
		t.Errorf("a large journal: %v", err)
	}
}
