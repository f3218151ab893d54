package forward_test

import (
	"context"
	"encoding/json"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/forward"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// unsure is a store that loses its leader after every command, so that each command has already been executed when it is retried.
type unsure struct{ storage.Store }

func (s unsure) Do(ctx context.Context, cmd storage.Command) (any, uint64, error) {
	if _, index, err := s.Store.Do(ctx, cmd); err != nil {
		return nil, index, err
	}
	return s.Store.Do(ctx, cmd)
}

// TestExecutor_LostLeader checks that the token of a call counts as used once, however often the store retries the same command.
// Otherwise an accepted run would be refused, and the origin would go on to the next target.
//
// Requirements: P5.
func TestExecutor_LostLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, toGlobex{finalAck: true})
		p.globex.executor = p.globex.through(unsure{p.globex.store})
		p.execute(t, (*worker).finish)
		p.node(t, "stk_acme_1")
		r := p.create(t, "")
		if got := p.ended(t, r.ID); got.Status != run.Completed || got.Placement.LastRefusal != nil || p.wire.posts.Load() != 1 {
			t.Errorf("ended as %s after %d requests; refused with %+v", got.Status, p.wire.posts.Load(), got.Placement.LastRefusal)
		}
		until(t, func() bool { return p.globex.get(t, r.ID).Status == run.Completed }) // it was told of the end

		p.acme.keep(t, &globexPeering)
		p.acme.executor = p.acme.through(unsure{p.acme.store})
		head := event.Head{TenantID: tenantID, AgentID: agentID, RunID: "run_other", Traceparent: traceparent}
		pushed := event.AppendEnvelope(nil, &head, &event.Draft{ID: "evt_1", Type: event.RunStarted, Payload: json.RawMessage(`{}`)}, 3, time.Now())
		done, _, err := p.acme.executor.Ingest(t.Context(), pusher(), tenantID, forward.Ingest{SourceStackID: "stk_globex_1"}, []json.RawMessage{pushed})
		if err != nil || fmt.Sprint(done.Rejections) != "[{evt_1 not_owner 0}]" {
			t.Errorf("pushed: %+v, %v", done, err)
		}
	})
}

// unreadable is a store in which nothing is found until the second request has been sent.
type unreadable struct {
	storage.Store
	wire *wire
}

func (s unreadable) View(ctx context.Context, r storage.Read, read func(storage.Snapshot) error) error {
	if s.wire.posts.Load() < 2 {
		return fault.New(fault.NotFound, "There is no such run.")
	}

	return s.Store.View(ctx, r, read)
}

// TestExecutor_ErrorAfterAccepting checks that no error after a run's acceptance looks like a refusal.
// Otherwise the origin would send the run to its next target too.
//
// Requirements: P5.
func TestExecutor_ErrorAfterAccepting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, toGlobex{})
		p.globex.runs.Query = query.New(query.Options{Store: unreadable{p.globex.store, p.wire}})
		p.globex.executor = p.globex.through(p.globex.store)
		p.execute(t, (*worker).finish)
		p.node(t, "stk_acme_1")

		got := p.ended(t, p.create(t, "").ID)
		if got.Status != run.Completed || got.Placement.LastRefusal != nil || p.wire.posts.Load() != 2 {
			t.Errorf("got %s after %d requests, with the refusal %+v; want it completed after two, and no refusal",
				got.Status, p.wire.posts.Load(), got.Placement.LastRefusal)
		}
	})
}

// behind is a store whose local copy lacks a key that the cluster has.
type behind struct {
	storage.Store
	lacks string
}

func (s behind) View(ctx context.Context, r storage.Read, read func(storage.Snapshot) error) error {
	return s.Store.View(ctx, r, func(v storage.Snapshot) error {
		if r.Consistency != storage.Linearizable {
			v = lacking{v, s.lacks}
		}
		return read(v)
	})
}

type lacking struct {
	storage.Snapshot
	key string
}

func (l lacking) Get(key string) ([]byte, error) {
	if key == l.key {
		return nil, nil
	}
	return l.Snapshot.Get(key)
}

// TestExecutor_Behind checks that a node whose copy is behind the origin's journal is not treated as diverged. Otherwise a run
// would be given up whenever its stream is resumed at a node that has just started.
//
// Requirements: P7.
func TestExecutor_Behind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, toGlobex{})
		p.node(t, "stk_acme_1")
		r := p.create(t, "")
		until(t, func() bool { return len(p.globex.journal(t, r.ID)) == 2 })
		last, err := event.ScanOwn([]byte(p.globex.journal(t, r.ID)[1]))
		if err != nil {
			t.Fatal(err)
		}
		by := &forward.Caller{Peering: acmePeering, Auth: &tenancy.Auth{TenantID: tenantID}}
		executor := p.globex.through(behind{p.globex.store, event.Key(tenantID, r.ID, 2)})
		if err := executor.Owns(t.Context(), storage.Read{}, by, r.ID, &forward.Position{Sequence: 2, EventID: string(last.ID)}); err != nil {
			t.Errorf("the event is on its way here: %v", err)
		}
		for sequence, eventID := range map[uint64]string{2: "evt_else", 3: "evt_else"} {
			if err := executor.Owns(t.Context(), storage.Read{}, by, r.ID, &forward.Position{Sequence: sequence, EventID: eventID}); !fault.Is(err, fault.Conflict) {
				t.Errorf("event %d is not %s: %v", sequence, eventID, err)
			}
		}
	})
}

// TestExecutor_Owner checks that a forwarded run doesn't exist for another tenant of the peer, although both act as the same tenant
// here.
//
// Requirements: P6, T2.
func TestExecutor_Owner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, toGlobex{})
		p.node(t, "stk_acme_1")
		r := p.create(t, "")
		until(t, func() bool { return len(p.globex.journal(t, r.ID)) == 2 })
		call := func(tenant string) (errs [3]error) {
			by := func() *forward.Caller {
				return &forward.Caller{
					Peering: acmePeering, StackID: "stk_acme_1", TenantID: tenant,
					Claims: &trust.ForwardClaims{ID: id.New(id.Request), ExpiresAt: time.Now().Add(time.Minute)},
					Auth:   &tenancy.Auth{TenantID: tenantID, Scopes: []tenancy.Scope{tenancy.RunsRead, tenancy.RunsCancel}},
				}
			}
			errs[0] = p.globex.executor.Owns(t.Context(), storage.Read{}, by(), r.ID, nil)
			_, _, errs[1] = p.globex.executor.Conclude(t.Context(), by(), []forward.Final{{RunID: r.ID, Sequence: 9, EventID: "evt_9"}}, "corr_1")
			_, errs[2] = p.globex.executor.Cancel(t.Context(), by(), r.ID, "corr_1")
			return errs
		}
		for i, err := range call("tnt_other") {
			if !fault.Is(err, fault.NotFound) {
				t.Errorf("call %d for another tenant: %v", i, err)
			}
		}
		if got := p.globex.get(t, r.ID); got.Status.Final() || got.CancelRequestedAt != nil {
			t.Errorf("the run was stopped: %+v", got)
		}
		for _, tenant := range []string{tenantID, ""} { // an earlier release names none
			for i, err := range call(tenant) {
				if err != nil {
					t.Errorf("call %d for %q: %v", i, tenant, err)
				}
			}
		}
		if from, err := p.globex.executor.Sender(t.Context(), acmePeering.ID, tenantID, r.ID); from != tenantID || err != nil {
			t.Errorf("the run was sent for %q, %v", from, err)
		}
		for _, missing := range [][2]string{{acmePeering.ID, "run_none"}, {"prg_other", r.ID}} {
			if from, err := p.globex.executor.Sender(t.Context(), missing[0], tenantID, missing[1]); from != "" || err != nil {
				t.Errorf("%v was sent for %q, %v", missing, from, err)
			}
		}
	})
}

// TestExecutor_RefusesNothingTaken checks that an accepted run is not refused, whatever has changed since. Otherwise an origin
// that has lost the first answer would go on to the next target.
//
// Requirements: P5.
func TestExecutor_RefusesNothingTaken(t *testing.T) {
	without := acmePeering
	without.Exports = nil
	for name, change := range map[string]func(*testing.T, *pair){
		"the grant":  func(t *testing.T, p *pair) { p.globex.keep(t, &without) },
		"the places": func(_ *testing.T, p *pair) { p.there.none.Store(true) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newPair(t, toGlobex{})
				p.execute(t, (*worker).finish)
				var asked atomic.Int64
				p.wire.after = func(c forward.Call) error {
					if len(c.Body) == 0 || asked.Add(1) > 1 {
						return nil
					}
					change(t, p)
					return errLost
				}
				p.node(t, "stk_acme_1")
				r := p.create(t, "")
				if got := p.ended(t, r.ID); got.Status != run.Completed || got.Placement.LastRefusal != nil {
					t.Errorf("ended as %s: %+v; refused with %+v", got.Status, got.Error, got.Placement.LastRefusal)
				}
			})
		})
	}
}
