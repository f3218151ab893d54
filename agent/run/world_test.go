package run_test

import (
	"context"
	"encoding/json"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/chat"
	"github.com/nexixai/agentos/agent/run/history"
	"github.com/nexixai/agentos/agent/run/inbound"
	"github.com/nexixai/agentos/agent/run/outbound"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/agent/run/reconcile"
	"github.com/nexixai/agentos/agent/run/retention"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/agent/run/toolqueue"
	"github.com/nexixai/agentos/agent/run/wiring"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/mem"
	"github.com/nexixai/agentos/tenancy"
)

const (
	tenantID = "tnt_demo"
	agentID  = "agt_echo"
	stackID  = "stk_one"
)

// world is the storage side of a node, on an in-memory store.
type world struct {
	files    *file.Commands
	reg      *storage.Registry
	store    *mem.Store
	tenants  *tenancy.Directory
	catalog  *agent.Catalog
	runs     *services
	hub      *event.Hub
	queue    *queue.Commands
	commands *wiring.Commands
	session  *fakeSession
	ahead    atomic.Int64 // the store clock's lead over the real time
	// group executes many commands as one group, like an engine's writer.
	group   storage.Call[[]storage.Command, struct{}]
	writing time.Duration // spent in group
	// ingest adds events that globex pushes.
	ingest storage.Call[[]outbound.Pushed, []outbound.Verdict]
}

// services has the methods of all parts, since most tests follow a run through several of them.
type services struct {
	*wiring.Parts
	*changes
	*queries
	*histories
	*toolQueue
	*relays
	*arrivals
	*deleter
	*chats
	*reconcile.Reviewer
	store storage.Store
}

type (
	changes   = service.Service
	queries   = query.Service
	histories = history.Service
	toolQueue = toolqueue.Service
	relays    = outbound.Service
	arrivals  = inbound.Service
	deleter   = retention.Service
	chats     = chat.Service
)

func newServices(o wiring.Options) *services {
	p := wiring.New(o)
	return &services{p, p.Service, p.Query, p.History, p.ToolQueue, p.Outbound, p.Inbound, p.Retention, p.Chat, p.Reviewer, o.Store}
}

func (s *services) Close() { s.Parts.Close() }

// Sweep runs the leader's task for sessions once.
func (s *services) Sweep(ctx context.Context) error {
	_, err := s.Reconciler.ReclaimAndDispatch(ctx)
	return err
}

// Overrun runs the leader's tasks for deadlines and for notes once, by the store's clock.
func (s *services) Overrun(ctx context.Context) error {
	var first []string
	err := s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		return r.Scan(storage.Prefix("deadline/"), func(key string, _ []byte) bool {
			first = append(first, key)
			return len(first) < 64
		})
	})
	if err == nil && len(first) > 0 {
		_, err = s.Reconciler.Overrun(ctx, first)
	}
	if err == nil {
		_, err = s.Reconciler.DeleteExpiredNotes(ctx)
	}
	return err
}

// fakeSession is a session whose node does nothing on its own.
type fakeSession struct {
	id   string
	free int
}

func (f *fakeSession) ID() string { return f.id }
func (f *fakeSession) Free() int  { return f.free }

// mustWorld creates a world with one tenant (with the given quotas) and one agent. The store's leader tasks don't run until
// Start.
func mustWorld(tb testing.TB, quotas tenancy.Quotas, change ...func(*wiring.Options)) *world {
	tb.Helper()
	w := &world{reg: storage.NewRegistry(), session: &fakeSession{}}
	tenantCommands := tenancy.Define(w.reg)
	agentCommands := agent.Define(w.reg)
	w.queue = queue.Define(w.reg)
	w.files = file.Define(w.reg)
	w.commands = wiring.Define(w.reg, tenantCommands, agentCommands)
	w.group = storage.Define(w.reg, "test.group", func(tx storage.Tx, cmds []storage.Command) (none struct{}, err error) {
		began := time.Now()
		defer func() { w.writing += time.Since(began) }()
		for _, cmd := range cmds {
			if _, err := w.reg.Evaluate(tx.(*storage.Group), cmd); err != nil {
				return none, err
			}
		}
		return none, nil
	})
	w.ingest = storage.Define(w.reg, "test.ingest", func(tx storage.Tx, events []outbound.Pushed) ([]outbound.Verdict, error) {
		by := outbound.Pusher{PeeringID: globex.PeeringID, TenantID: tenantID, TheirTenant: tenantID}
		return w.commands.Outbound.Ingest(tx, by, events)
	})
	w.store = mem.New(mem.Options{Registry: w.reg, Now: func() time.Time { return time.Now().Add(time.Duration(w.ahead.Load())) }})
	exporters := map[string]tenancy.Exporter{
		file.ExportedContent: file.New(file.Options{Store: w.store, Commands: w.files}).ExportContent,
	}
	w.tenants = tenancy.New(tenancy.Options{Store: w.store, Commands: tenantCommands, Exporters: exporters})
	w.catalog = agent.New(agent.Options{Store: w.store, Commands: agentCommands})
	w.hub = event.New(event.Options{Store: w.store})
	o := wiring.Options{
		Store: w.store, Commands: w.commands, QueueCommands: w.queue,
		StackID: stackID, Organization: "acme", Region: "usw2", Session: w.session,
	}
	for _, f := range change {
		f(&o)
	}
	w.runs = newServices(o)
	tb.Cleanup(func() {
		w.store.Close()
		w.runs.Close()
		w.hub.Close()
		w.tenants.Close()
	})
	mustTenant(tb, w, tenantID, quotas)
	if _, _, _, err := w.catalog.PutAgent(tb.Context(), actor(tenantID), agent.Agent{ID: agentID}); err != nil {
		tb.Fatal(err)
	}
	return w
}

func mustTenant(tb testing.TB, w *world, id string, quotas tenancy.Quotas) {
	tb.Helper()
	raw, err := json.Marshal(map[string]any{"tenant_id": id, "name": id, "plan_tier": "enterprise", "quotas": quotas})
	if err != nil {
		tb.Fatal(err)
	}
	var create tenancy.TenantCreate
	if err := json.Unmarshal(raw, &create); err != nil {
		tb.Fatal(err)
	}
	if _, _, err := w.tenants.EnsureTenant(tb.Context(), create); err != nil {
		tb.Fatal(err)
	}
}

func actor(tenant string) tenancy.Actor {
	return tenancy.Actor{Auth: &tenancy.Auth{
		TenantID:  tenant,
		Principal: tenancy.Principal{ID: "usr_one", Type: tenancy.User},
		Scopes:    tenancy.ScopesOf([]tenancy.Role{tenancy.RoleTenantAdmin}),
		Roles:     []tenancy.Role{tenancy.RoleTenantAdmin},
	}, CorrelationID: "corr_test"}
}

func text(s string) run.Request { return run.Request{Input: run.Input{Type: "text", Text: s}} }

const traceparent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"

var meta = run.Meta{Traceparent: traceparent, CorrelationID: "corr_test"}

func (w *world) mustCreate(tb testing.TB, req run.Request) *run.Run {
	tb.Helper()
	r, _, _, err := w.runs.Create(tb.Context(), actor(tenantID), agentID, req, meta)
	if err != nil {
		tb.Fatal(err)
	}
	return r
}

// mustOpen opens a session with this number of workers, like a node.
func (w *world) mustOpen(tb testing.TB, stack string, workers int) *queue.Sessions {
	tb.Helper()
	start := time.Now()
	s := queue.New(queue.Options{
		Store: w.store, Commands: w.queue, StackID: stack, Region: "usw2", Workers: workers,
		Boot: func() time.Duration { return time.Since(start) },
	})
	s.Start()
	tb.Cleanup(s.Close)
	return s
}

func draft(t event.Type, payload string) event.Draft {
	return event.Draft{ID: id.New(id.Event), Type: t, StepID: id.New(id.Step), Payload: json.RawMessage(payload)}
}

func (w *world) get(ctx context.Context, tb testing.TB, runID string) *run.Run {
	tb.Helper()
	r, _, err := w.runs.Get(ctx, storage.Read{}, tenantID, runID)
	if err != nil {
		tb.Fatal(err)
	}
	return r
}

// mustSession opens a session in the store that nobody renews, and returns its id.
func (w *world) mustSession(tb testing.TB, stack string, workers int) string {
	tb.Helper()
	session := id.New(id.Session)
	err := w.queue.Open(tb.Context(), w.store, queue.Session{ID: session, StackID: stack, Region: "usw2", Workers: workers, TTL: time.Minute})
	if err != nil {
		tb.Fatal(err)
	}
	return session
}

// mustLease creates a run that is leased to a session that nobody renews.
func (w *world) mustLease(tb testing.TB, req run.Request) run.Lease {
	tb.Helper()
	return w.mustLeaseOf(tb, 1000, req)
}

func (w *world) mustLeaseOf(tb testing.TB, workers int, req run.Request) run.Lease {
	tb.Helper()
	w.session.id, w.session.free = w.mustSession(tb, stackID, workers), 1
	r := w.mustCreate(tb, req)
	return run.Lease{TenantID: tenantID, RunID: r.ID, SessionID: w.session.id, Epoch: 1}
}
