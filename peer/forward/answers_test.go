package forward_test

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/peer/forward"
	"github.com/nexixai/agentos/storage"
)

// TestForwarder_LostAnswers loses the answers to forwarded runs and stops the relaying nodes. There must still be only one run
// per idempotency key, whether it is offered at its creation or later.
//
// Requirements: P5.
func TestForwarder_LostAnswers(t *testing.T) {
	for _, live := range []bool{false, true} {
		t.Run(fmt.Sprint("live=", live), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { loseAnswers(t, toGlobex{live: live}) })
		})
	}
}

func loseAnswers(t *testing.T, a toGlobex) {
	p := newPair(t, a)
	p.execute(t, (*worker).finish)
	var seen sync.Map
	p.wire.after = func(c forward.Call) error {
		_, rest, ok := strings.Cut(string(c.Body), `"run_id":"`)
		if !ok {
			return nil
		}
		runID, _, _ := strings.Cut(rest, `"`)
		if _, again := seen.LoadOrStore(runID, true); again {
			return nil
		}
		return errLost
	}
	stop := p.node(t, "stk_acme_1")
	var runs []*run.Run
	for i := range 60 {
		runs = append(runs, p.create(t, fmt.Sprint("key-", i)))
		if i%20 == 10 {
			stop()
			stop = p.node(t, fmt.Sprint("stk_acme_", i))
		}
	}
	for _, r := range runs {
		if got := p.ended(t, r.ID); got.Status != run.Completed {
			t.Fatalf("%s ended as %s: %+v", r.ID, got.Status, got.Error)
		}
		if ours, theirs := p.acme.journal(t, r.ID), p.globex.journal(t, r.ID); !slices.Equal(ours, theirs) {
			t.Errorf("the journals of %s differ:\n%s\n%s", r.ID, strings.Join(ours, "\n"), strings.Join(theirs, "\n"))
		}
	}
	list, _, _, err := p.globex.runs.Query.List(t.Context(), storage.Read{}, tenantID, query.Filter{}, "", 500)
	if err != nil || len(list) != len(runs) {
		t.Errorf("%d runs there, of %d keys here; %v", len(list), len(runs), err)
	}
}

// TestForwarder_UnsureAnswer checks that a run is not offered again after an answer that leaves open whether the run was
// accepted. Such answers come from proxies, or from a peer whose store did not answer in time.
//
// Requirements: P5.
func TestForwarder_UnsureAnswer(t *testing.T) {
	for name, body := range map[string]string{
		"a proxy":   "<html>503</html>",
		"no quorum": `{"error":{"code":"dependency_unavailable","message":"It may or may not have happened.","details":{"service":"quorum"}}}`,
		"a fault":   `{"error":{"code":"internal_error","message":"Something went wrong."}}`,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newPair(t, toGlobex{})
				p.execute(t, (*worker).finish)
				p.wire.instead = func(c forward.Call) *http.Response {
					if c.Method != http.MethodPost || p.wire.posts.Load() > 0 {
						return nil
					}
					_ = p.wire.serve(t.Context(), c).Body.Close()
					return &http.Response{StatusCode: http.StatusServiceUnavailable, Body: io.NopCloser(strings.NewReader(body))}
				}
				p.node(t, "stk_acme_1")
				r := p.create(t, "")
				if got := p.ended(t, r.ID); got.Status != run.Completed || p.runs.offers.Load() != 1 || got.Placement.LastRefusal != nil {
					t.Errorf("ended as %s: %+v, after %d offers; refused with %+v", got.Status, got.Error, p.runs.offers.Load(), got.Placement.LastRefusal)
				}
			})
		})
	}
}

// TestForwarder_SurelyNotTaken checks that a peer that can't accept a run at the moment, and says that it hasn't, doesn't keep
// the run from the next target.
//
// Requirements: P5.
func TestForwarder_SurelyNotTaken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		next := run.Target{PeeringID: "prg_1", Organization: "initech", ClusterID: "clu_globex", StackID: "stk_globex_2", TenantID: tenantID}
		p := newPair(t, toGlobex{others: []run.Target{next}})
		p.execute(t, (*worker).finish)
		p.there.unavailable.Store(2) // both of its nodes
		p.node(t, "stk_acme_1")
		got := p.ended(t, p.create(t, "").ID)
		if got.Status != run.Completed || got.Placement.Organization != "initech" || got.Placement.LastRefusal == nil || p.runs.offers.Load() != 2 {
			t.Errorf("ended as %s: %+v, after %d offers, at %+v", got.Status, got.Error, p.runs.offers.Load(), got.Placement)
		}
	})
}

// TestForwarder_OneNodeRestarts checks that a run stays with a target of which only one node is
// stopping or stopped.
//
// Requirements: P5.
func TestForwarder_OneNodeRestarts(t *testing.T) {
	for name, stop := range map[string]func(*pair){
		"stopping": func(p *pair) { p.there.unavailable.Store(1) },
		"stopped": func(p *pair) {
			p.wire.before = func(c forward.Call) error {
				if c.StackID == "stk_globex_1" {
					return errUnsent
				}
				return nil
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newPair(t, toGlobex{others: []run.Target{{Local: true, Organization: "acme"}}})
				p.execute(t, (*worker).finish)
				stop(p)
				p.node(t, "stk_acme_1")

				got := p.ended(t, p.create(t, "").ID)
				if got.Status != run.Completed || got.Placement.Organization != "globex" || p.runs.offers.Load() != 1 {
					t.Errorf("got %s at %+v after %d offers, want it completed at globex after one",
						got.Status, got.Placement, p.runs.offers.Load())
				}
			})
		})
	}
}

// TestForwarder_NotTakenButBefore checks that a request that was definitely not accepted says nothing about an earlier one whose
// answer was lost.
//
// Requirements: P5.
func TestForwarder_NotTakenButBefore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		next := run.Target{PeeringID: "prg_1", Organization: "initech", ClusterID: "clu_globex", StackID: "stk_globex_2", TenantID: tenantID}
		p := newPair(t, toGlobex{others: []run.Target{next}})
		p.execute(t, (*worker).finish)
		var asked atomic.Int64
		p.wire.after = func(c forward.Call) error {
			if isForward(c) && asked.Add(1) == 1 {
				p.there.unavailable.Store(1)
				return errLost
			}
			return nil
		}
		p.node(t, "stk_acme_1")
		got := p.ended(t, p.create(t, "").ID)
		if got.Status != run.Completed || got.Placement.Organization != "globex" || got.Placement.LastRefusal != nil || asked.Load() != 3 {
			t.Errorf("ended as %s: %+v, after %d requests, at %+v", got.Status, got.Error, asked.Load(), got.Placement)
		}
	})
}
