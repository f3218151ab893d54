package forward_test

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/outbound"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/forward"
)

func isForward(c forward.Call) bool { return strings.HasSuffix(c.Path, "runs:forward") }

// TestForwarder_CompletedTooLate checks that the origin's clock decides about a run's deadline. A peer that was suspended while
// the run was sent to it counts from the run's arrival, and therefore completes the run long after its deadline.
//
// Requirements: P5.
func TestForwarder_CompletedTooLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, toGlobex{finalAck: true, grace: 10 * time.Second})
		p.execute(t, (*worker).finish)
		const within = 200 * time.Millisecond
		p.wire.before = func(c forward.Call) error {
			if isForward(c) {
				<-time.After(within + outbound.CompletedWithin + 100*time.Millisecond)
			}
			return nil
		}
		p.node(t, "stk_acme_1")
		r := p.createWithin(t, "", within)
		got := p.ended(t, r.ID)
		if got.Status != run.Failed || got.Error.Code != string(fault.Timeout) || got.Error.Details["peer"] != "globex" || got.Error.Details["timeout_ms"] != float64(200) {
			t.Errorf("ended as %s: %+v", got.Status, got.Error)
		}
		if n := len(p.acme.journal(t, r.ID)); n != 4 { // created, forwarded, started, failed
			t.Errorf("the journal has %d events", n)
		}
		until(t, func() bool { return p.globex.get(t, r.ID).Placement.Superseded }) // the peer is told
	})
}

// TestForwarder_CompletedInTime checks that a run that a peer has completed in time counts, even if the connection back was
// interrupted at that time.
func TestForwarder_CompletedInTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, toGlobex{grace: 10 * time.Second})
		p.execute(t, (*worker).finish)
		const within = 300 * time.Millisecond
		p.wire.before = func(c forward.Call) error {
			if !isForward(c) {
				<-time.After(within + outbound.CompletedWithin + 100*time.Millisecond)
			}
			return nil
		}
		p.node(t, "stk_acme_1")
		if got := p.ended(t, p.createWithin(t, "", within).ID); got.Status != run.Completed {
			t.Errorf("ended as %s: %+v", got.Status, got.Error)
		}
	})
}

// TestForwarder_NotSentInTime checks that a run whose deadline has passed is no longer sent, and that its error names the peer
// that could not be asked. The peer would have refused it as an invalid request.
//
// Requirements: P5.
func TestForwarder_NotSentInTime(t *testing.T) {
	for name, lost := range map[string]error{"surely not sent": errUnsent, "perhaps sent": errLost} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newPair(t, toGlobex{grace: 10 * time.Second})
				p.execute(t, (*worker).finish)
				const within = 200 * time.Millisecond
				var asked atomic.Int64
				p.wire.before = func(c forward.Call) error {
					if !isForward(c) || asked.Add(1) > 1 {
						return nil
					}
					<-time.After(within + 50*time.Millisecond)
					return lost
				}
				p.node(t, "stk_acme_1")
				r := p.createWithin(t, "", within)
				got := p.ended(t, r.ID)
				if got.Status != run.Failed || got.Error.Code != string(fault.Unavailable) || got.Error.Details["peer"] != "globex" {
					t.Errorf("ended as %s: %+v", got.Status, got.Error)
				}
				if took := got.CompletedAt.Sub(got.CreatedAt); took > 5*time.Second || asked.Load() != 1 {
					t.Errorf("ended after %v and %d requests", took, asked.Load())
				}
			})
		})
	}
}
