package api_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"
	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/bucket"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/feed"
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/loop"
	"github.com/nexixai/agentos/agent/memory"
	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/deletion"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/agent/run/wiring"
	"github.com/nexixai/agentos/agent/schedule"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/agent/toolauth"
	"github.com/nexixai/agentos/agent/webhook"
	"github.com/nexixai/agentos/api"
	"github.com/nexixai/agentos/api/a2a"
	"github.com/nexixai/agentos/api/anthropic"
	"github.com/nexixai/agentos/api/mcp"
	"github.com/nexixai/agentos/api/openai"
	"github.com/nexixai/agentos/api/responses"
	"github.com/nexixai/agentos/backup"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/backend"
	"github.com/nexixai/agentos/model/meter"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/model/provider/builtin"
	"github.com/nexixai/agentos/model/responsestore"
	"github.com/nexixai/agentos/model/route"
	"github.com/nexixai/agentos/peer/forward"
	"github.com/nexixai/agentos/peer/introduction"
	"github.com/nexixai/agentos/peer/ledger"
	"github.com/nexixai/agentos/peer/offer"
	"github.com/nexixai/agentos/peer/pairing"
	"github.com/nexixai/agentos/peer/placement"
	"github.com/nexixai/agentos/peer/propagation"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/peer/trust/trusttest"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/mem"
	"github.com/nexixai/agentos/storage/replica"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/audit"
	"github.com/nexixai/agentos/tenancy/budget"
	"github.com/nexixai/agentos/tenancy/oidc"
	"github.com/nexixai/agentos/tests/fake/s3server"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// heartbeat is the node's heartbeat interval.
const heartbeat = 15 * time.Second

// world is a complete node with an in-memory store, its API, and two tenants, tnt_a and tnt_b.
type world struct {
	t         testing.TB
	store     *mem.Store
	tenants   *tenancy.Directory
	runs      *wiring.Parts
	periods   *audit.Retention
	budgets   *budget.Service
	webhooks  *webhook.Service
	files     *file.Service
	bucket    *bucket.Service
	schedules *schedule.Service
	memory    *memory.Store
	catalog   *agent.Catalog
	sets      *policy.Rulesets
	backends  *backend.Backends
	issuers   *oidc.Issuers
	backups   *backup.Targets
	cut       storage.Call[cutArgs, struct{}]
	peerings  *pairing.Service
	routes    *placement.Routes
	others    *others
	server    *api.Server
	org       trusttest.Org
	// federation is the address of the federation listener, if it's open.
	federation string

	mu      sync.Mutex
	seen    []api.Observation
	refused []audit.Record

	// deletePrefix removes records, as they are missing in an old store.
	deletePrefix storage.Call[string, struct{}]
	// edit writes records directly.
	edit storage.Call[func(storage.Tx) error, struct{}]

	// stopWorkers ends the execution of runs, so that a test can take their leases from sessions.
	stopWorkers func()
	sessions    *queue.Sessions
}

// defineEdit defines a command that runs a function, which only a store in memory can do.
func defineEdit(reg *storage.Registry) storage.Call[func(storage.Tx) error, struct{}] {
	return storage.Define(reg, "test.edit", func(tx storage.Tx, do func(storage.Tx) error) (struct{}, error) {
		return struct{}{}, do(tx)
	})
}

// cutArgs removes events of a run, as retention does.
type cutArgs struct {
	TenantID, RunID string
	Before          uint64
}

// Refused implements Options.Denials.
func (w *world) Refused(r audit.Record) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.refused = append(w.refused, r)
}

func (w *world) observe(o api.Observation) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.seen = append(w.seen, o)
}

// newWorld returns a node of acme. change may modify the API's options.
func newWorld(t testing.TB, change func(*api.Options)) *world {
	t.Helper()
	return newWorldOf(t, "acme", change)
}

// newWorldOf returns a node of an organisation.
func newWorldOf(t testing.TB, organization string, change func(*api.Options)) *world {
	t.Helper()
	reg := storage.NewRegistry()
	tenantCommands, agentCommands, memoryCommands, queueCommands := tenancy.Define(reg), agent.Define(reg), memory.Define(reg), queue.Define(reg)
	modelCommands, policyCommands, meterCommands := model.Define(reg), policy.Define(reg), meter.Define(reg)
	memberCommands, peeringCommands := registry.Define(reg), registry.DefinePeerings(reg)
	runCommands, routeCommands := wiring.Define(reg, tenantCommands, agentCommands), placement.Define(reg)
	offerCommands := offer.Define(reg, agentCommands, routeCommands)
	forwardCommands := forward.Define(reg, runCommands.Runs, runCommands.Outbound, runCommands.Inbound)
	w := &world{t: t, org: trusttest.New(t, organization+".test"), federation: "127.0.0.1:8421"}
	w.cut = storage.Define(reg, "test.cut", func(tx storage.Tx, a cutArgs) (none struct{}, err error) {
		tx.DeleteRange(storage.Range{From: event.Key(a.TenantID, a.RunID, 0), To: event.Key(a.TenantID, a.RunID, a.Before)})
		return none, nil
	})
	w.deletePrefix = storage.Define(reg, "test.delete", func(tx storage.Tx, prefix string) (none struct{}, err error) {
		tx.DeleteRange(storage.Prefix(prefix))
		return none, nil
	})
	w.edit = defineEdit(reg)
	w.store = mem.New(mem.Options{Registry: reg})
	record := registry.Cluster{ID: "clu_" + organization, Organization: organization, TrustDomain: w.org.CA.TrustDomain(), CA: w.org.CA.CertificatePEM()}
	w.peerings = pairing.New(pairing.Options{
		Store: w.store, Commands: peeringCommands, Denials: w, Cluster: func() registry.Cluster { return record },
		Addresses: func() []string { return []string{w.federation} },
	})
	w.issuers = oidc.New(oidc.Options{Store: w.store, Commands: oidc.Define(reg)})
	w.bucket = bucket.New(bucket.Options{
		Store: w.store, Commands: bucket.Define(reg), ClusterID: "clu_a", Seal: trust.NewSealKey(), Objects: new(s3server.Bucket),
	})
	w.files = file.New(file.Options{Store: w.store, Commands: file.Define(reg), Bucket: w.bucket})
	exporters := map[string]tenancy.Exporter{
		file.ExportedContent:  w.files.ExportContent,
		memory.ExportedBuyers: memory.ExportBuyers(w.store),
	}
	w.tenants = tenancy.New(tenancy.Options{Store: w.store, Commands: tenantCommands, Tokens: w.issuers, Exporters: exporters})
	w.periods = audit.NewRetention(audit.RetentionOptions{Store: w.store, Commands: audit.Define(reg), Signer: unsigned{}})
	w.memory = memory.New(memory.Options{Store: w.store, Commands: memoryCommands})
	w.sets = policy.NewRulesets(w.store, policyCommands, zap.NewNop())
	tariff, err := meter.New(meter.Options{})
	w.must(err)
	prices := meter.NewPrices(meter.PricesOptions{Store: w.store, Commands: meterCommands, Meter: tariff})
	w.backends, err = backend.New(backend.Options{Store: w.store, Commands: backend.Define(reg), Taken: []string{builtin.Name}, Seal: trust.NewSealKey()})
	w.must(err)
	w.backups = backup.New(backup.Options{
		Store: w.store, Commands: backup.Define(reg), Seal: trust.NewSealKey(),
		Backup: func(context.Context, backup.Request) (*replica.Backup, error) {
			return nil, errors.New("this store has no copies")
		},
	})
	gateway, err := model.New(model.Options{
		Providers: []model.Provider{builtin.New()}, Connected: w.backends.Connected,
		Policy: policy.New(policy.Options{Lookup: w.sets.Lookup, Key: w.sets.Key}), Routes: route.New(route.Options{}),
		Meter: tariff, Budget: model.NewLedger(w.store, modelCommands), NodeID: "stk_a", Files: w.files,
	})
	w.must(err)
	tools := tool.New(tool.Options{Kinds: map[string]tool.Kind{
		tool.KindBuiltin: tool.NewBuiltin(tool.MemoryKV(w.memory), noFetch{}), tool.KindHTTP: askingKind{tool.NewWebhook(noFetch{})},
		tool.KindAgent: tool.Agents{}, tool.KindWorker: &tool.Worker{},
	}})
	w.catalog = agent.New(agent.Options{Store: w.store, Commands: agentCommands, Builtins: tool.Builtins(), CheckTool: tools.Check, ToolWarnings: tools.Warnings})
	toolLogins := toolauth.New(toolauth.Options{Store: w.store, Commands: toolauth.Define(reg, agentCommands)})
	w.budgets = budget.New(budget.Options{Store: w.store, Commands: budget.Define(reg)})
	w.webhooks = webhook.New(webhook.Options{Store: w.store, Commands: webhook.Define(reg), Client: noFetch{}, Seal: trust.NewSealKey()})
	w.routes, w.others = placement.NewRoutes(placement.RoutesOptions{Store: w.store, Commands: routeCommands}), new(others)
	placer := placement.New(placement.Options{
		Routes: w.routes, Agents: w.catalog, Nodes: w.others, Peers: w.others, Peerings: w.others, StackID: "stk_a", Organization: "acme",
	})
	hub := event.New(event.Options{Store: w.store, Heartbeat: heartbeat})
	booted := time.Now()
	sessions := queue.New(queue.Options{
		Store: w.store, Commands: queueCommands, StackID: "stk_a", Region: "local", Workers: 16,
		Boot: func() time.Duration { return time.Since(booted) }, // the machine's clock ignores virtual time
	})
	w.runs = wiring.New(wiring.Options{
		Store: w.store, Commands: runCommands, QueueCommands: queueCommands, StackID: "stk_a", Organization: "acme", Region: "local", Session: sessions, Policy: gateway, Placer: placer, Files: w.files,
	})
	w.schedules = schedule.New(schedule.Options{
		Store: w.store, Commands: schedule.Define(reg), Runs: w.runs.Service, Queries: w.runs.Query, Principals: w.tenants,
		Seal: trust.NewSealKey(),
	})
	runtime := loop.New(loop.Options{
		StackID: "stk_a", Runs: w.runs.Service, History: w.runs.History, Leases: sessions, Agents: w.catalog, Tenants: w.tenants, Gateway: gateway, Tools: tools, Deltas: hub.Delta,
	})
	w.sessions = sessions
	w.stopWorkers = sync.OnceFunc(runtime.Close)
	ledgers := ledger.New(ledger.Options{Store: w.store, Commands: ledger.Define(reg, ledger.StoredRuns{}), ClusterID: record.ID, Peerings: w.others})
	deletions := deletion.New(deletion.Options{
		Store: w.store, Commands: runCommands.Deletion, Outbound: w.runs.Outbound, Archive: noArchive{}, Logger: zap.NewNop(),
		Peers: propagation.Peers{Ledger: ledgers},
	})
	o := api.Options{
		Executor: forward.NewExecutor(forward.ExecutorOptions{
			Store: w.store, Commands: forwardCommands, ClusterID: record.ID,
			Runs: w.runs.Service, Queries: w.runs.Query, Inbound: w.runs.Inbound, Outbound: w.runs.Outbound,
		}),
		Budgets: w.budgets,

		Store: w.store, Tenants: w.tenants, Issuers: w.issuers, Events: hub, Catalog: w.catalog, Webhooks: w.webhooks, Schedules: w.schedules, Files: w.files, Memory: w.memory, Models: gateway, Backends: w.backends, Backups: w.backups, Rulesets: w.sets, Prices: prices, AuditRetention: w.periods,
		FileBucket: w.bucket,
		Feed:       feed.New(feed.Options{Store: w.store, Commands: feed.Define(reg)}),
		Cluster:    nobody{}, Peers: acquaintances{}, Checks: noChecks{}, Peerings: w.peerings, Routes: w.routes, Placement: placer, OpenAI: openai.Dialect{}, A2A: a2a.Protocol{}, Denials: w, Observe: w.observe,
		Runs: w.runs.Service, RunQueries: w.runs.Query, History: w.runs.History, ToolQueue: w.runs.ToolQueue, Chats: w.runs.Chat,
		Replays:    w.runs.Replay,
		Resumes:    w.runs.Resume,
		Deletions:  deletions,
		MCP:        mcp.Protocol{},
		ToolLogins: toolLogins,
		Ledger:     ledgers,
		Anthropic:  anthropic.Dialect{},
		Responses:  responses.Service{Store: responsestore.New(w.store, responsestore.Define(reg)), Policy: gateway},
		Seller:     offer.NewSeller(w.store, offerCommands, w.catalog),
		Offered:    offer.NewCatalog(offer.CatalogOptions{Store: w.store, Peerings: w.others, Routes: w.routes, Agents: w.catalog}),

		Introductions: introduction.New(introduction.Options{Store: w.store, Commands: peeringCommands, Pairing: w.peerings}),

		About: api.About{
			Version: "1.0", StackID: "stk_a", Organization: "acme", MaxConcurrentRuns: 16,
			Capabilities: func() map[string]bool { return map[string]bool{"events_stream": true} },
		},
	}
	if change != nil {
		change(&o)
	}
	w.server, err = api.New(o)
	w.must(err)
	w.store.Start()
	runtime.Start()
	sessions.Start()
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		w.server.Drain(ctx)
		w.stopWorkers()
		sessions.Close()
		deletions.Close()
		w.runs.Close()
		prices.Close()
		w.webhooks.Close()
		w.schedules.Close()
		gateway.Close()
		w.backends.Close()
		w.issuers.Close()
		w.backups.Close()
		w.bucket.Close()
		hub.Close()
		w.routes.Close()
		ledgers.Close()
		w.memory.Close()
		w.store.Close()
		w.tenants.Close()
	})
	_, _, err = memberCommands.Init.Do(t.Context(), w.store, "", record)
	w.must(err)
	w.furnish()
	return w
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// furnish creates two tenants, and one object of each kind in tnt_a.
func (w *world) furnish() {
	w.t.Helper()
	for _, tenantID := range []string{"tnt_a", "tnt_b"} {
		var create tenancy.TenantCreate
		w.must(json.Unmarshal(fmt.Appendf(nil, `{"tenant_id":%q,"name":"n","plan_tier":"enterprise","quotas":{}}`, tenantID), &create))
		_, _, err := w.tenants.EnsureTenant(w.t.Context(), create)
		w.must(err)
	}
	by := actor("tnt_a")
	_, _, _, err := w.catalog.PutAgent(w.t.Context(), by, agent.Agent{ID: "agt_a", Name: "a", ModelRef: "tier:fast", ToolIDs: []string{"tool.echo"}, A2A: agent.Tenant})
	w.must(err)
	_, _, _, err = w.catalog.PutTool(w.t.Context(), by, agent.Tool{ID: "tool.mine", Kind: "http", Config: json.RawMessage(`{"url":"https://example.com/hook"}`)})
	w.must(err)
	_, _, _, err = w.memory.Put(w.t.Context(), by, memory.Write{Namespace: "notes", Key: "k", Value: json.RawMessage(`"a note"`)})
	w.must(err)
	_, _, _, err = w.sets.Put(w.t.Context(), by, policy.Definition{Ruleset: policy.Ruleset{ID: "pol_a"}})
	w.must(err)
	_, _, _, err = w.routes.Put(w.t.Context(), by, placement.Definition{Route: placement.Route{
		ID: "rte_a", Match: placement.Match{AgentID: "agt_far"}, Targets: []placement.Target{{Organization: "globex"}},
	}})
	w.must(err)
	_, _, _, err = w.peerings.Invite(w.t.Context(), by, pairing.InvitationRequest{PeeringID: "prg_a"})
	w.must(err)
}

func actor(tenantID string) tenancy.Actor {
	roles := []tenancy.Role{tenancy.RolePlatformAdmin}
	return tenancy.Actor{Auth: &tenancy.Auth{
		TenantID: tenantID, HomeTenantID: tenantID, Principal: tenancy.Principal{ID: "usr_root", Type: tenancy.User}, Roles: roles, Scopes: tenancy.ScopesOf(roles),
	}, CorrelationID: "corr_test"}
}

// key issues a key in a tenant. Without scopes, the key has all those of the role.
func (w *world) key(tenantID string, role tenancy.Role, scopes ...tenancy.Scope) (secret, keyID string) {
	w.t.Helper()
	k, _, _, err := w.tenants.IssueKey(w.t.Context(), actor(tenantID), tenantID, tenancy.KeyCreate{
		PrincipalID: "usr_" + string(role), PrincipalType: tenancy.User, Roles: []tenancy.Role{role}, Scopes: scopes,
	})
	w.must(err)
	return k.Secret, k.ID
}

// keyOfRoles issues a key with several roles, and returns its secret.
func (w *world) keyOfRoles(tenantID string, roles ...tenancy.Role) string {
	w.t.Helper()
	k, _, _, err := w.tenants.IssueKey(w.t.Context(), actor(tenantID), tenantID, tenancy.KeyCreate{PrincipalID: "svc_roles", Roles: roles})
	w.must(err)
	return k.Secret
}

// create creates a run of tnt_a.
func (w *world) create(text string, conversation ...string) string {
	w.t.Helper()
	var turn *run.Conversation
	for _, id := range conversation {
		turn = &run.Conversation{ID: id, IfBusy: run.Enqueue}
	}
	r, _, _, err := w.runs.Service.Create(w.t.Context(), actor("tnt_a"), "agt_a", run.Request{
		Input: run.Input{Type: "text", Text: text}, Options: run.RunOptions{StreamEvents: true}, Conversation: turn,
	}, run.Meta{Traceparent: "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01", CorrelationID: "corr_test"})
	w.must(err)
	return r.ID
}

// waiting returns a run of tnt_a that waits for an approval, and the call.
func (w *world) waiting() (runID, callID string) {
	w.t.Helper()
	r, _, _, err := w.runs.Service.Create(w.t.Context(), actor("tnt_a"), "agt_a", run.Request{
		Input: run.Input{Type: "text", Text: `/call tool.echo {"a":1}`}, Tooling: run.Tooling{RequireApproval: []string{"tool.echo"}},
	}, run.Meta{CorrelationID: "corr_test"})
	w.must(err)
	for deadline := time.After(time.Minute); ; {
		calls, _, _, err := w.runs.Query.ListCalls(w.t.Context(), storage.Read{}, "tnt_a", query.CallFilter{RunID: r.ID}, "", 1)
		w.must(err)
		if len(calls) == 1 {
			return r.ID, calls[0].ID
		}
		select {
		case <-time.After(5 * time.Millisecond):
		case <-deadline:
			w.t.Fatal("the run never waits")
		}
	}
}

// delivery creates the webhook whk_a of tnt_a, and returns a delivery to it.
func (w *world) delivery() (eventID string) {
	w.t.Helper()
	_, _, _, err := w.webhooks.Put(w.t.Context(), actor("tnt_a"), webhook.Webhook{ID: "whk_a", URL: "https://example.com/hook"})
	w.must(err)
	w.create("x")
	for deadline := time.After(time.Minute); ; {
		list, _, _, err := w.webhooks.Deliveries(w.t.Context(), storage.Read{}, "tnt_a", "whk_a", "", 1)
		w.must(err)
		if len(list) == 1 {
			return list[0].ID
		}
		select {
		case <-time.After(5 * time.Millisecond):
		case <-deadline:
			w.t.Fatal("the webhook is told of nothing")
		}
	}
}

// noArchive is a deletion.Archive that doesn't exist.
type noArchive struct{ deletion.Archive }

func (noArchive) Exists(storage.Reader) (bool, error) { return false, nil }
