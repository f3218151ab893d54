package forward_test

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/agent/run/wiring"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/model/limiter"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/peer/forward"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/mem"
	"github.com/nexixai/agentos/tenancy"
)

const (
	tenantID = "tnt_demo"
	agentID  = "agt_there"
)

// cell is one organisation's cluster on an in-memory store, without workers.
type cell struct {
	forwarder atomic.Pointer[forward.Forwarder] // of the latest node
	name      string
	store     *mem.Store
	tenants   *tenancy.Directory
	catalog   *agent.Catalog
	runs      *wiring.Parts
	hub       *event.Hub
	queue     *queue.Commands
	commands  *forward.Commands
	executor  *forward.Executor
	origin    origin
	put       storage.Call[[2]string, struct{}]
	asked     asked
	ledger    *fakeLedger
}

// counted counts the offers that needed a separate command, and lets the first ones fail, as many as faults says.
type counted struct {
	forward.Runs
	offers, faults atomic.Int64
}

func (c *counted) Offer(ctx context.Context, l run.Lease, target int, stackID, offerID string, skipped ...run.PassedTarget) error {
	c.offers.Add(1)
	if c.faults.Add(-1) >= 0 {
		return errors.New("something is broken")
	}
	return c.Runs.Offer(ctx, l, target, stackID, offerID, skipped...)
}

// asked is the session of the node that receives create requests; there is none until one is set.
type asked struct {
	at atomic.Pointer[queue.Sessions]
}

func (a *asked) ID() string {
	if s := a.at.Load(); s != nil {
		return s.ID()
	}
	return ""
}
func (*asked) Free() int { return 0 }

// origin is where a cell tells of runs that go on: nowhere, until its executor is set.
type origin struct {
	at atomic.Pointer[forward.Executor]
}

func (*origin) Unsent(error) bool { return false }

func (o *origin) Do(ctx context.Context, c forward.Call) (*http.Response, error) {
	to := o.at.Load()
	if to == nil {
		return nil, errUnsent
	}
	var body struct{ Runs []run.News }
	if err := json.Unmarshal(c.Body, &body); err != nil || c.Path != "/v1/federation/runs:notify" || c.Claims != nil {
		return answer(nil, fault.Invalid("body", "%s: %v", c.Path, err)), nil
	}
	found, _, err := to.Notify(ctx, "prg_1", body.Runs)
	return answer(map[string]any{"found": found}, err), nil
}

// toGlobex sends every run to globex, and then to the others. live says that globex responds, finalAck that it is told how runs
// end, and waiting that runs may wait there.
type toGlobex struct {
	lostAfterMS    int64
	maxHoldMS      int64
	live, finalAck bool
	waiting        bool
	multiHop       bool          // globex may pass runs on, and acme may approve their calls
	grace          time.Duration // after a run's deadline; 0 means one second
	others         []run.Target
	receipts       bool
	noClientTools  bool
	redact         *string            // the ID of a ruleset, whose values are restored in the answers
	marks          bool               // the values of redact are not restored
	terms          *negotiation.Terms // that the route has accepted
}

func (a toGlobex) Place(context.Context, run.Placing, bool) (*run.Placed, error) {
	return &run.Placed{RouteID: "rte_1", Live: a.live, Targets: append([]run.Target{{
		PeeringID: "prg_1", Organization: "globex", ClusterID: "clu_globex", StackID: "stk_globex_1", TenantID: tenantID, LostAfterMS: a.lostAfterMS, FinalAck: a.finalAck, Waiting: a.waiting,
		MultiHop: a.multiHop, Approving: a.multiHop, Receipts: a.receipts, Terms: a.terms, MaxHoldMS: a.maxHoldMS,
		NoClientTools: a.noClientTools, Redact: a.redact, RestoreValues: a.redact != nil && !a.marks,
	}}, a.others...)}, nil
}

// places is globex's own Placer: every run that arrives is executed there, until none is set.
type places struct {
	none        atomic.Bool
	unavailable atomic.Int64 // number of calls that fail as unavailable
}

func (p *places) Place(context.Context, run.Placing, bool) (*run.Placed, error) {
	if p.unavailable.Add(-1) >= 0 {
		return nil, fault.New(fault.Unavailable, "The places can't be looked up at the moment.")
	}
	if p.none.Load() {
		return nil, fault.New(fault.UnsupportedCapability, "No place may take this run.")
	}
	return &run.Placed{Local: true}, nil
}

func newCell(t *testing.T, name string, placer run.Placer) *cell {
	t.Helper()
	reg := storage.NewRegistry()
	c := &cell{name: name}
	tenantCommands, agentCommands := tenancy.Define(reg), agent.Define(reg)
	c.queue = queue.Define(reg)
	runCommands := wiring.Define(reg, tenantCommands, agentCommands)
	c.commands = forward.Define(reg, runCommands.Runs, runCommands.Outbound, runCommands.Inbound)
	c.put = storage.Define(reg, "test.put", func(tx storage.Tx, kv [2]string) (struct{}, error) {
		tx.Set(kv[0], []byte(kv[1]))
		return struct{}{}, nil
	})
	c.ledger = newFakeLedger(reg, c.commands)
	c.store = mem.New(mem.Options{Registry: reg})
	c.tenants = tenancy.New(tenancy.Options{Store: c.store, Commands: tenantCommands})
	c.catalog = agent.New(agent.Options{Store: c.store, Commands: agentCommands})
	c.hub = event.New(event.Options{Store: c.store, Organization: name, Heartbeat: 20 * time.Millisecond})
	grace := time.Second
	if a, ok := placer.(toGlobex); ok && a.grace != 0 {
		grace = a.grace
	}
	c.runs = wiring.New(wiring.Options{
		Store: c.store, Commands: runCommands, QueueCommands: c.queue, StackID: "stk_" + name + "_1", Organization: name, Region: "r1",
		Session: &c.asked, Placer: placer, Grace: grace, CheckValue: checkValue, ClusterID: "clu_" + name,
		Peerings: forward.Grants{}, Rulesets: policy.New(policy.Options{}),
		PeerOutlook: func(it queue.Item, targets []run.Target) queue.Outlook {
			if f := c.forwarder.Load(); f != nil {
				return f.Outlook(it, targets)
			}
			return queue.Outlook{}
		},
	})
	c.executor = c.through(c.store)
	away := new(peers)
	away.set(true)
	notifier := forward.NewNotifier(forward.NotifierOptions{Store: c.store, News: c.runs.Inbound, Peers: away, Wire: &c.origin})
	t.Cleanup(func() {
		c.store.Close()
		notifier.Close()
		c.runs.Close()
		c.hub.Close()
		c.tenants.Close()
	})
	raw := json.RawMessage(`{"tenant_id":"` + tenantID + `","name":"demo","plan_tier":"enterprise"}`)
	var create tenancy.TenantCreate
	if err := json.Unmarshal(raw, &create); err != nil {
		t.Fatal(err)
	}
	if _, _, err := c.tenants.EnsureTenant(t.Context(), create); err != nil {
		t.Fatal(err)
	}
	c.keep(t, &acmePeering)
	c.store.Start()
	return c
}

// through returns an executor of the cell that uses s, which wraps the cell's store.
func (c *cell) through(s storage.Store) *forward.Executor {
	return forward.NewExecutor(forward.ExecutorOptions{
		Store: s, Commands: c.commands, ClusterID: "clu_" + c.name,
		Runs: c.runs.Service, Queries: c.runs.Query, Inbound: c.runs.Inbound, Outbound: c.runs.Outbound,
	})
}

// keep writes a peering to the cell's store.
func (c *cell) keep(t *testing.T, p *registry.Peering) {
	t.Helper()
	raw, err := json.Marshal(p)
	if err == nil {
		_, _, err = c.put.Do(t.Context(), c.store, "", [2]string{"peerings/records/" + p.ID, string(raw)})
	}
	if err != nil {
		t.Fatal(err)
	}
}

var acmePeering = registry.Peering{
	ID: "prg_acme", Organization: "acme", TrustDomain: "acme.example", ClusterID: "clu_acme", State: registry.PeeringActive,
	Exports: []registry.Grant{{TenantID: tenantID, LocalTenantID: tenantID, Scopes: []tenancy.Scope{tenancy.RunsCreate, tenancy.RunsRead, tenancy.RunsCancel}}},
}

func actor() tenancy.Actor {
	return tenancy.Actor{Auth: &tenancy.Auth{
		TenantID: tenantID, Principal: tenancy.Principal{ID: "usr_one", Type: tenancy.User},
		Scopes: tenancy.ScopesOf([]tenancy.Role{tenancy.RoleTenantAdmin}),
	}, CorrelationID: "corr_1"}
}

const traceparent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"

// pair consists of acme, whose runs go to globex, and globex, which has the agent.
type pair struct {
	limiter      *limiter.Set
	files        forward.Files // of acme's runs; nil means none
	acme, globex *cell
	runs         *counted // acme's
	wire         *wire
	network      forward.Wire // replaces wire, unless it is nil
	peers        *peers
	there        *places // globex's
	now          func() time.Time
	confirm      func(context.Context, ...string) bool
	workers      int // of globex; 0 means 100
}

func newPair(t *testing.T, a toGlobex) *pair {
	t.Helper()
	p := &pair{acme: newCell(t, "acme", a), peers: new(peers), there: new(places)}
	p.globex = newCell(t, "globex", p.there)
	if _, _, _, err := p.globex.catalog.PutAgent(t.Context(), actor(), agent.Agent{ID: agentID}); err != nil {
		t.Fatal(err)
	}
	p.runs = &counted{Runs: p.acme.runs.Outbound}
	p.wire = &wire{to: p.globex}
	p.globex.origin.at.Store(p.acme.executor)
	p.peers.set(true)
	return p
}

// node starts a node of acme that relays.
func (p *pair) node(t *testing.T, name string) (stop func()) {
	t.Helper()
	began := time.Now()
	sessions := queue.New(queue.Options{
		Store: p.acme.store, Commands: p.acme.queue, StackID: name, Region: "r1", Workers: 1, TTL: time.Second, Boot: func() time.Duration { return time.Since(began) },
	})
	f := forward.New(forward.Options{
		Runs: p.runs, Holder: p.acme.runs.Service,
		Leases: sessions, Peers: p.peers, Peerings: p.peers, Wire: cmp.Or[forward.Wire](p.network, p.wire),
		ClusterID: "clu_acme", StackID: "stk_acme_1", Deltas: p.acme.hub.Delta, Now: p.now,
		CheckOutput: p.acme.runs.Outbound.CheckOutput, Files: p.files, Confirm: p.confirm, Limiter: p.limiter,
	})
	p.acme.asked.at.Store(sessions)
	p.acme.forwarder.Store(f)
	sessions.Start()
	f.Start()
	stop = sync.OnceFunc(func() { f.Close(); sessions.Close() })
	t.Cleanup(stop)
	return stop
}

// execute starts globex's workers, which call work for every run that they lease.
func (p *pair) execute(t *testing.T, work func(w *worker)) {
	t.Helper()
	began := time.Now()
	sessions := queue.New(queue.Options{
		Store: p.globex.store, Commands: p.globex.queue, StackID: "stk_globex_1", Region: "r1", Workers: cmp.Or(p.workers, 100), Boot: func() time.Duration { return time.Since(began) },
	})
	sessions.Start()
	var all sync.WaitGroup
	all.Go(func() {
		for l := range sessions.Leases() {
			all.Go(func() { work(&worker{t: t, c: p.globex, lease: l}) })
		}
	})
	t.Cleanup(func() { sessions.Close(); all.Wait() })
}

// worker writes the journal of one run.
type worker struct {
	t     *testing.T
	c     *cell
	lease run.Lease
	last  uint64
}

// add appends an event, and reports whether that was still possible.
func (w *worker) add(kind event.Type, payload string) bool {
	if w.last == 0 {
		work, err := w.c.runs.Service.Load(context.Background(), w.lease)
		if err != nil {
			return false
		}
		w.last = uint64(len(work.Journal))
	}
	a := service.Append{Lease: w.lease, After: w.last, Events: []event.Draft{{ID: id.New(id.Event), Type: kind, Payload: json.RawMessage(payload)}}}
	last, err := w.c.runs.Service.Append(context.Background(), a)
	var f *fault.Error
	if errors.As(err, &f) && f.Details["last_sequence"] != nil {
		w.last = 0
		return w.add(kind, payload)
	}
	w.last = last
	return err == nil
}

func (w *worker) finish() {
	if w.add(event.RunStarted, `{"status":"running","stack_id":"stk_globex_1","attempt":1}`) {
		w.add(event.RunCompleted, `{"status":"completed","output":{"type":"text","text":"done"}}`)
	}
}

var (
	errUnsent = errors.New("connection refused")
	errLost   = errors.New("the answer was lost")
)

func (p *pair) create(t *testing.T, key string) *run.Run {
	t.Helper()
	return p.createWithin(t, key, 0)
}

// createWithin creates a run with the time limit d; 0 means the default.
func (p *pair) createWithin(t *testing.T, key string, d time.Duration) *run.Run {
	t.Helper()
	r, _, _, err := p.acme.runs.Service.Create(t.Context(), actor(), agentID, run.Request{
		Input: run.Input{Type: "text", Text: "hi"}, IdempotencyKey: key, Options: run.RunOptions{TimeoutMS: d.Milliseconds()},
	}, run.Meta{Traceparent: traceparent, CorrelationID: "corr_1"})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func (c *cell) get(t *testing.T, runID string) *run.Run {
	t.Helper()
	r, _, err := c.runs.Query.Get(t.Context(), storage.Read{}, tenantID, runID)
	if err != nil {
		t.Fatalf("%s: %v", c.name, err)
	}
	return r
}

// ended waits for the end of a run at acme.
func (p *pair) ended(t *testing.T, runID string) *run.Run {
	t.Helper()
	var r *run.Run
	until(t, func() bool { r = p.acme.get(t, runID); return r.Status.Final() })
	return r
}

// until polls ok for 20 s of virtual time. Every test with a pair runs in a synctest bubble, since
// sessions and routes have timeouts that a busy machine would exceed.
func until(t *testing.T, ok func() bool) {
	t.Helper()
	deadline := time.Now().Add(20 * time.Second)
	for !ok() {
		if time.Now().After(deadline) {
			t.Fatal("it did not come to be")
		}
		select {
		case <-t.Context().Done():
		case <-time.After(2 * time.Millisecond):
		}
	}
}

// journal returns the stored envelopes of a run.
func (c *cell) journal(t *testing.T, runID string) []string {
	t.Helper()
	var out []string
	err := c.store.View(t.Context(), storage.Read{}, func(s storage.Snapshot) error {
		return s.Scan(storage.Prefix(event.JournalPrefix(tenantID, runID)), func(key string, v []byte) bool {
			for _, envelope := range event.Unpack(key, v) {
				out = append(out, string(envelope))
			}
			return true
		})
	})
	if err != nil {
		t.Fatal(err)
	}
	return out
}
