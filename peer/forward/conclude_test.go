package forward_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/forward"
	"github.com/nexixai/agentos/storage"
)

// isConclude reports whether a call reports the end of a run.
func isConclude(c forward.Call) bool { return strings.HasSuffix(c.Path, ":conclude") }

// whole returns a run as the executor shows it to the origin.
func (c *cell) whole(t *testing.T, runID string) *run.Run {
	t.Helper()
	r, _, err := c.runs.Query.GetForPeer(t.Context(), storage.Read{}, tenantID, runID)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// TestForwarder_Conclude checks that the executor shows the end of a run at once, and is told how the run ended at its origin although
// messages are lost, and whichever node relays at the time.
func TestForwarder_Conclude(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, toGlobex{finalAck: true})
		p.execute(t, (*worker).finish)
		var mute atomic.Bool
		var tried atomic.Int64
		mute.Store(true)
		p.wire.before = func(c forward.Call) error {
			if !isConclude(c) {
				return nil
			}
			if c.Method != http.MethodPost {
				t.Errorf("it's told by a %s", c.Method)
			}
			if tried.Add(1); mute.Load() {
				return errLost
			}
			return nil
		}
		p.wire.after = func(c forward.Call) error {
			if isConclude(c) && tried.Load()%2 == 0 {
				return errLost // the call arrives, and the answer is lost
			}
			return nil
		}
		stop := p.node(t, "stk_acme_1")
		var runs []*run.Run
		for i := range 5 {
			runs = append(runs, p.create(t, fmt.Sprint("key-", i)))
		}
		for _, r := range runs {
			if got := p.ended(t, r.ID); got.Status != run.Completed {
				t.Fatalf("ended as %s: %+v", got.Status, got.Error)
			}
			if there := p.globex.get(t, r.ID); there.Status != run.Completed {
				t.Errorf("there it's shown as %s before the origin has said a word", there.Status)
			}
		}
		until(t, func() bool { return tried.Load() > 0 })
		stop()
		mute.Store(false)
		stop = p.node(t, "stk_acme_2")
		sessions := p.acme.asked.at.Load()
		until(t, func() bool { return sessions.Held() == 0 }) // everything is done, and no relay is left
		for _, r := range runs {
			if got := p.globex.get(t, r.ID); got.Placement.Superseded {
				t.Errorf("there it's superseded")
			}
			if got := p.acme.get(t, r.ID); got.Placement.LateResult != nil {
				t.Errorf("here it came late: %+v", got.Placement.LateResult)
			}
		}
		stop()
	})
}

// TestForwarder_ConcludeTogether checks that the ends that occur during a call are reported in the next one, and that a run that
// the peer refuses doesn't keep the others from being reported.
func TestForwarder_ConcludeTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const many = 30
		for _, refuse := range []bool{false, true} {
			p := newPair(t, toGlobex{finalAck: true})
			p.execute(t, (*worker).finish)
			hold, held := make(chan struct{}), make(chan struct{})
			var calls atomic.Int64
			var refused atomic.Pointer[string]
			p.wire.instead = func(c forward.Call) *http.Response {
				if !isConclude(c) {
					return nil
				}
				if calls.Add(1) == 1 {
					close(held)
					<-hold
				}
				if id := refused.Load(); id != nil && strings.Contains(c.Path+string(c.Body), *id) {
					return &http.Response{StatusCode: http.StatusBadRequest, Body: http.NoBody}
				}
				return nil
			}
			stop := p.node(t, "stk_acme_1")
			runs := []*run.Run{p.create(t, "")}
			<-held
			for i := range many {
				runs = append(runs, p.create(t, fmt.Sprint("key-", i)))
			}
			for _, r := range runs {
				p.ended(t, r.ID)
			}
			left := 0
			if refuse {
				refused.Store(&runs[many/2].ID)
				left = 1
			}
			close(hold)
			sessions := p.acme.asked.at.Load()
			until(t, func() bool { return sessions.Held() == left })
			if n := calls.Load(); !refuse && n > many {
				t.Errorf("the ends of %d runs were told in %d calls", len(runs), n)
			}
			stop()
		}
	})
}

// TestForwarder_LateResult checks that the result that a lost peer has reached in the meantime doesn't count, and is shown at
// both ends.
func TestForwarder_LateResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, toGlobex{lostAfterMS: 200, finalAck: true})
		var silent atomic.Bool
		p.wire.before = func(forward.Call) error {
			if silent.Load() {
				return errLost
			}
			return nil
		}
		goOn := make(chan struct{})
		p.execute(t, func(w *worker) {
			w.add(event.RunStarted, `{"status":"running","stack_id":"stk_globex_1","attempt":1}`)
			<-goOn
			w.add(event.RunCompleted, `{"status":"completed","output":{"type":"text","text":"too late"}}`)
		})
		p.node(t, "stk_acme_1")
		r := p.create(t, "")
		until(t, func() bool { return p.acme.get(t, r.ID).Status == run.Running })
		silent.Store(true)
		p.wire.drop()
		given := p.ended(t, r.ID)
		if given.Error == nil || given.Error.Details["peer_lost"] != true || given.Placement.LateResult != nil {
			t.Errorf("given up as %+v", given)
		}
		close(goOn)
		until(t, func() bool { return p.globex.whole(t, r.ID).Status == run.Completed })
		if there := p.globex.get(t, r.ID); there.Status != run.Completed || there.Placement.Superseded {
			t.Errorf("there it's shown as %+v before the link is back", there)
		}
		silent.Store(false)
		p.peers.set(true) // now the peer answers again
		until(t, func() bool { return p.acme.get(t, r.ID).Placement.LateResult != nil })
		here, there := p.acme.get(t, r.ID), p.globex.get(t, r.ID)
		if late := here.Placement.LateResult; late.Status != run.Completed || !late.CompletedAt.Equal(*there.CompletedAt) || late.RemoteRunID != r.ID {
			t.Errorf("what came late is %+v", late)
		}
		if here.Status != run.Failed || here.Error.Code != string(fault.Unavailable) || here.Output != nil {
			t.Errorf("here it has become %+v", here)
		}
		if there.Status != run.Completed || !there.Placement.Superseded || there.Output.Text != "too late" {
			t.Errorf("there it's shown as %+v", there)
		}
		if n := len(p.acme.journal(t, r.ID)); n != 4 { // created, forwarded, started, failed
			t.Errorf("the journal here has %d events", n)
		}
	})
}

// TestForwarder_ConcludeUnknown checks that a peer that doesn't know the run or the call is not called forever.
func TestForwarder_ConcludeUnknown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, status := range []int{http.StatusNotFound, http.StatusMethodNotAllowed} {
			p := newPair(t, toGlobex{finalAck: true})
			p.execute(t, (*worker).finish)
			p.wire.instead = func(c forward.Call) *http.Response {
				if !isConclude(c) {
					return nil
				}
				return &http.Response{StatusCode: status, Body: http.NoBody}
			}
			stop := p.node(t, "stk_acme_1")
			p.ended(t, p.create(t, "").ID)
			sessions := p.acme.asked.at.Load()
			until(t, func() bool { return sessions.Held() == 0 })
			stop()
		}
	})
}

// TestForwarder_ConcludeRevoked checks that nothing is reported over a revoked peering, and that no relay is kept for that.
func TestForwarder_ConcludeRevoked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, toGlobex{finalAck: true})
		p.execute(t, (*worker).finish)
		p.wire.before = func(c forward.Call) error {
			if isConclude(c) {
				return errLost
			}
			return nil
		}
		stop := p.node(t, "stk_acme_1")
		p.ended(t, p.create(t, "").ID)
		sessions := p.acme.asked.at.Load()
		if sessions.Held() != 1 {
			t.Error("a peer that doesn't hear is not told again")
		}
		p.peers.over.Store(true)
		p.peers.set(false)
		until(t, func() bool { return sessions.Held() == 0 })
		stop()
	})
}
