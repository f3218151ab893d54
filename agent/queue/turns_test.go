package queue_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/storage"
)

// Parties take turns within their tenant's share, which doesn't grow with their number. An item that
// was overtaken can still be removed, and nothing stays behind.
func TestTurns(t *testing.T) {
	d := newDesk()
	defer d.Close()

	places := map[string]string{}
	push := func(tenantID, runs string) {
		for run := range strings.FieldsSeq(runs) {
			places[run] = d.push(t, queue.Item{TenantID: tenantID, RunID: run, Party: run[:1]}, 1)
		}
	}
	wantServed := func(runs string) {
		t.Helper()
		want := strings.Fields(runs)
		var got []string
		for range want {
			d.must(t, func(tx storage.Tx) error {
				it, _, err := queue.Pop(tx, &queue.Session{})
				got = append(got, it.RunID)
				places[it.Overtaken.RunID] = it.Overtaken.Place
				return err
			})
		}
		if !slices.Equal(got, want) {
			t.Fatalf("got %v, want %v", got, want)
		}
	}

	push("tnt_a", "a1 a2 a3 a4 a5 b1 b2 c1")
	push("tnt_x", "x1 x2 x3")
	wantServed("a1 x1 a2 x2 b1 x3 c1")

	d.must(t, func(tx storage.Tx) error { return queue.Remove(tx, places["a3"], 1) })
	push("tnt_a", "c2")
	wantServed("b2 a4 c2 a5")

	for _, prefix := range []string{"queue/line/", "queue/turn/", "queue/party/"} {
		d.must(t, func(tx storage.Tx) error {
			return tx.Scan(storage.Prefix(prefix), func(key string, _ []byte) bool {
				t.Errorf("got the key %s, want an empty queue", key)
				return true
			})
		})
	}
}

// Parties that each send their next run as soon as one is served don't starve a batch.
func TestTurns_SingleRuns(t *testing.T) {
	d := newDesk()
	defer d.Close()

	pushed := 0
	push := func(party string) {
		pushed++
		d.push(t, queue.Item{TenantID: "tnt_a", RunID: fmt.Sprint(party, pushed), Party: party}, 1)
	}
	for party := range strings.SplitSeq("aaaaaaaaaabcd", "") {
		push(party)
	}

	served := map[string]int{}
	for range 30 {
		party := d.take(t, "")[:1]
		served[party]++
		if party != "a" {
			push(party)
		}
	}
	if min(served["a"], served["b"], served["c"], served["d"]) < 5 {
		t.Errorf("got %v of 30 turns, want at least 5 for each party", served)
	}
}
