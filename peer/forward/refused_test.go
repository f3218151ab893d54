package forward_test

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/forward"
)

// start begins a run and leaves it unfinished.
func (w *worker) start() {
	w.add(event.RunStarted, `{"status":"running","stack_id":"stk_globex_1","attempt":1}`)
}

// refusing makes globex refuse every call as long as the returned error is set.
func (p *pair) refusing() *atomic.Pointer[fault.Error] {
	no := new(atomic.Pointer[fault.Error])
	p.wire.instead = func(forward.Call) *http.Response {
		if e := no.Load(); e != nil {
			return answer(nil, e)
		}
		return nil
	}
	return no
}

// running creates a run that has started at globex.
func (p *pair) running(t *testing.T) *run.Run {
	t.Helper()
	r := p.create(t, "")
	until(t, func() bool { return p.acme.get(t, r.ID).Status == run.Running })
	return r
}

// A peer that has deleted the tenant says so for good: a run there ends, with the reason, whether the peer was known to have it or not. Nothing is left
// that goes on asking.
//
// Requirements: P5, T8.
func TestForwarder_TenantDeleted(t *testing.T) {
	for name, offered := range map[string]bool{"accepted": false, "offered": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newPair(t, toGlobex{finalAck: true})
				p.execute(t, (*worker).start)
				no := p.refusing()
				deleted := fault.New(fault.Forbidden, "There is no grant.").With("reason", forward.TenantDeleted)
				if offered {
					p.wire.after = func(forward.Call) error {
						if no.CompareAndSwap(nil, deleted) {
							return errLost
						}
						return nil
					}
				}
				p.node(t, "stk_acme_1")
				var r *run.Run
				if offered {
					r = p.create(t, "")
				} else {
					r = p.running(t)
					no.Store(deleted)
					p.wire.drop()
				}
				got := p.ended(t, r.ID)
				if got.Status != run.Failed || got.Error.Code != string(fault.Unavailable) || got.Error.Details["reason"] != forward.TenantDeleted || got.Error.Details["peer"] != "globex" ||
					!strings.Contains(got.Error.Message, "deleted the run's tenant") {
					t.Errorf("ended as %s: %+v", got.Status, got.Error)
				}
				until(t, func() bool { return p.relays(t) == 0 })
			})
		})
	}
}

// A grant that is withdrawn and given back costs no run.
//
// Requirements: P5.
func TestForwarder_GrantWithdrawn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, toGlobex{})
		goOn := make(chan struct{})
		p.execute(t, func(w *worker) {
			w.start()
			<-goOn
			w.add(event.RunCompleted, `{"status":"completed","output":{"type":"text","text":"done"}}`)
		})
		no := p.refusing()
		p.node(t, "stk_acme_1")
		r := p.running(t)
		no.Store(fault.New(fault.Forbidden, "There is no grant."))
		p.wire.drop()
		until(t, func() bool { w := p.acme.get(t, r.ID).Waiting; return w != nil && w.For == run.ForPeer })
		close(goOn)
		no.Store(nil)
		if got := p.ended(t, r.ID); got.Status != run.Completed {
			t.Errorf("ended as %s: %+v", got.Status, got.Error)
		}
	})
}

// A cancel ends a run at once whose peer doesn't serve its origin, and the peer is told when it does again.
//
// Requirements: P5.
func TestForwarder_CancelRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, toGlobex{finalAck: true})
		p.execute(t, (*worker).start)
		no := p.refusing()
		p.node(t, "stk_acme_1")
		r := p.running(t)
		no.Store(fault.New(fault.Forbidden, "There is no grant."))
		p.wire.drop()
		began := time.Now()
		if _, _, _, err := p.acme.runs.Service.Cancel(t.Context(), actor(), r.ID); err != nil {
			t.Fatal(err)
		}
		if got := p.ended(t, r.ID); got.Status != run.Canceled || time.Since(began) > 10*time.Second {
			t.Errorf("ended as %s after %v: %+v", got.Status, time.Since(began), got.Error)
		}
		no.Store(nil)
		until(t, func() bool { return p.globex.get(t, r.ID).CancelRequestedAt != nil })
	})
}

// Revoking a peering is for good, so a run at the other side of it ends.
//
// Requirements: P5.
func TestForwarder_PeeringRevoked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, toGlobex{finalAck: true})
		p.execute(t, (*worker).start)
		p.node(t, "stk_acme_1")
		r := p.running(t)
		p.peers.over.Store(true)
		p.peers.set(false)
		p.wire.drop()
		got := p.ended(t, r.ID)
		if got.Status != run.Failed || got.Error.Details["reason"] != "peering_revoked" {
			t.Errorf("ended as %s: %+v", got.Status, got.Error)
		}
	})
}
