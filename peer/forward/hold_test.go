package forward_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
)

// wantHeldFailure waits for a run's end, and checks that it has failed without having been lost.
func wantHeldFailure(t *testing.T, p *pair, runID, reason string) {
	t.Helper()

	got := p.ended(t, runID).Error
	if got == nil || got.Code != string(fault.Unavailable) || got.Details["reason"] != reason {
		t.Fatalf("got the error %+v, want dependency_unavailable with the reason %s", got, reason)
	}
	if got.Details["peer_lost"] != nil {
		t.Errorf("got the details %v, want no peer_lost", got.Details)
	}
}

// Without the limit, runs for a seller that is down keep the tenant's slots until their deadlines.
func TestForwarder_MaxHold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, toGlobex{maxHoldMS: 5000})
		p.execute(t, (*worker).finish)
		p.peers.set(false)
		p.node(t, "stk_acme_1")

		began := time.Now()
		wantHeldFailure(t, p, p.createWithin(t, "", time.Hour).ID, "max_hold_exceeded")
		if held := time.Since(began); held < 5*time.Second || held > 6*time.Second {
			t.Errorf("got a failure after %v, want 5 to 6 s", held)
		}

		second := p.createWithin(t, "", time.Hour)
		<-time.After(4 * time.Second)
		p.peers.set(true)
		if got := p.ended(t, second.ID); got.Status != run.Completed {
			t.Errorf("after a shorter outage: got %s (%+v), want completed", got.Status, got.Error)
		}
	})
}

// A peer that responds but can't take the run yet is reachable, so the limit doesn't apply.
func TestForwarder_MaxHoldIgnoresRefusals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, toGlobex{maxHoldMS: 1000})
		p.execute(t, (*worker).finish)
		p.there.unavailable.Store(1000)
		p.node(t, "stk_acme_1")

		r := p.createWithin(t, "", time.Hour)
		<-time.After(10 * time.Second)
		p.there.unavailable.Store(0)

		if got := p.ended(t, r.ID); got.Status != run.Completed {
			t.Errorf("got %s (%+v), want completed", got.Status, got.Error)
		}
	})
}

// By default a run is held for as long as its peering exists, and no longer.
func TestForwarder_RevokedWhileHeld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, toGlobex{})
		p.peers.set(false)
		p.node(t, "stk_acme_1")

		r := p.createWithin(t, "", time.Hour)
		<-time.After(time.Minute)
		if got := p.acme.get(t, r.ID).Status; got != run.Queued {
			t.Fatalf("before the revocation: got %s, want queued", got)
		}

		p.peers.over.Store(true)
		wantHeldFailure(t, p, r.ID, "peering_revoked")
	})
}
