package run_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/retention"
	"github.com/nexixai/agentos/agent/run/wiring"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// A run that was canceled while its peer can't be reached doesn't stay open until its deadline. The deletion of its tenant waits for the peer no longer
// than it may take to tell it, and says so.
//
// Requirements: T8, P5.
func TestService_EndAll_PeerAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ack := globex
		ack.FinalAck = true
		w := mustWorld(t, tenancy.Quotas{}, func(o *wiring.Options) { o.Placer, o.Grace = forwarding{ack}, time.Second })
		w.store.Start()
		node := w.mustOpen(t, stackID, 1)
		req := text("hi")
		req.Options.TimeoutMS = (24 * time.Hour).Milliseconds()
		r := w.mustCreate(t, req)
		if err := w.runs.Offer(t.Context(), mustNext(t, node.Relays()), 0, "", id.New(id.Event)); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		left := func() int {
			t.Helper()
			n, err := w.runs.EndAll(t.Context(), tenantID, began)
			if err != nil {
				t.Fatal(err)
			}
			return n
		}
		for range 3 {
			if n := left(); n == 0 {
				t.Fatal("it doesn't wait for the peer")
			}
		}
		var waits []tenancy.UnendedRuns
		err := w.store.View(t.Context(), storage.Read{}, func(s storage.Snapshot) (err error) {
			waits, err = retention.Unended(s, tenantID, began)
			return err
		})
		if err != nil || len(waits) != 1 || waits[0].Peer != "globex" || waits[0].Runs != 1 || waits[0].Until == nil || waits[0].Until.Sub(began) > time.Hour+time.Second {
			t.Errorf("it waits for %+v, %v", waits, err)
		}
		time.Sleep(50 * time.Minute)
		if got := w.get(t.Context(), t, r.ID); got.Status.Final() || left() == 0 {
			t.Errorf("after 50 minutes the run is %s", got.Status)
		}
		time.Sleep(11 * time.Minute)
		if got := w.get(t.Context(), t, r.ID); got.Status != run.Canceled {
			t.Errorf("after an hour the run is %s", got.Status)
		}
		left()
		if n := left(); n != 0 {
			t.Errorf("%d are left", n)
		}
	})
}
