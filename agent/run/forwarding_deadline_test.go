package run_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/outbound"
	"github.com/nexixai/agentos/agent/run/wiring"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/tenancy"
)

// Requirements: P5.
func TestForward_Deadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, s := mustForwarding(t, globex)
		node := w.mustOpen(t, stackID, 2)
		waitFor(t, func() bool { return node.ID() != "" })
		w.store.Start()
		req := text("hi")
		req.Options.TimeoutMS = 50
		held, _, _, err := s.Create(t.Context(), actor(tenantID), agentID, req, meta)
		if err != nil {
			t.Fatal(err)
		}
		mustNext(t, node.Relays())
		waitFor(t, func() bool { return w.get(t.Context(), t, held.ID).Status == run.Failed })
		if e := w.get(t.Context(), t, held.ID).Error; e.Code != string(fault.Unavailable) || e.Details["peer"] != "globex" || e.Details["peer_lost"] != nil {
			t.Errorf("nobody took it: %+v", e)
		}
		req.Options.TimeoutMS = 2_000
		lost, _, _, err := s.Create(t.Context(), actor(tenantID), agentID, req, meta)
		if err != nil {
			t.Fatal(err)
		}
		l := mustNext(t, node.Relays())
		if err := s.Offer(t.Context(), l, 0, "", id.New(id.Event)); err != nil {
			t.Fatal(err)
		}
		f := mustForward(t, s, l)
		waitFor(t, func() bool { return w.get(t.Context(), t, lost.ID).Status == run.Failed })
		got := w.get(t.Context(), t, lost.ID)
		if got.Error.Code != string(fault.Unavailable) || got.Error.Details["peer_lost"] != true {
			t.Errorf("it was lost: %+v", got.Error)
		}
		if want := "globex may have received the run"; !strings.Contains(got.Error.Message, want) {
			t.Errorf("got %q, want %q", got.Error.Message, want)
		}
		if _, err := s.Relay(t.Context(), outbound.Relay{Lease: l, Attempt: 1, After: 2, Events: relayed(f, 2, draft(event.RunStarted, `{}`))}); !refusedAs(err, "final") {
			t.Errorf("what comes late: %v", err)
		}
	})
}

// TestForward_DeadlineWhilePaused checks that the end of a forwarded run gets its grace period from when this cluster can hear of it.
// Otherwise a machine that was suspended would end all such runs when it wakes up, although their peers have long completed them.
//
// Requirements: P5.
func TestForward_DeadlineWhilePaused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		wake := time.Now().Add(time.Minute)
		w := mustWorld(t, tenancy.Quotas{}, func(o *wiring.Options) {
			o.Placer = forwarding{globex}
			o.Resumed = func() time.Time { // pauses without end, until wake
				if now := time.Now(); now.Before(wake) {
					return now
				}
				return wake
			}
		})
		w.store.Start()
		node := w.mustOpen(t, stackID, 2)
		synctest.Wait()
		req := text("hi")
		req.Options.TimeoutMS = 2000
		r := w.mustCreate(t, req)
		if err := w.runs.Offer(t.Context(), mustNext(t, node.Relays()), 0, "", id.New(id.Event)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Until(wake.Add(14 * time.Second)))
		if got := w.get(t.Context(), t, r.ID); got.Status.Final() {
			t.Errorf("ended before the peer could be heard: %+v", got.Error)
		}
		time.Sleep(2 * time.Second)
		if got := w.get(t.Context(), t, r.ID); got.Error == nil || got.Error.Details["peer_lost"] != true {
			t.Errorf("after the grace period the run is %s: %+v", got.Status, got.Error)
		}
		node.Close()
	})
}
