package node

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/feed"
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/loop"
	"github.com/nexixai/agentos/agent/memory"
	"github.com/nexixai/agentos/agent/postgres"
	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/schedule"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/agent/toolauth"
	"github.com/nexixai/agentos/agent/webhook"
	"github.com/nexixai/agentos/backup"
	"github.com/nexixai/agentos/feature"
	"github.com/nexixai/agentos/internal/capacity"
	"github.com/nexixai/agentos/internal/mcp"
	"github.com/nexixai/agentos/internal/metric"
	"github.com/nexixai/agentos/internal/running"
	"github.com/nexixai/agentos/internal/safehttp"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/backend"
	"github.com/nexixai/agentos/model/meter"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/model/responsestore"
	"github.com/nexixai/agentos/model/route"
	"github.com/nexixai/agentos/peer/forward"
	"github.com/nexixai/agentos/peer/instance"
	"github.com/nexixai/agentos/peer/ledger"
	"github.com/nexixai/agentos/peer/offer"
	"github.com/nexixai/agentos/peer/placement"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/replica"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/audit"
	"github.com/nexixai/agentos/tenancy/oidc"
	"github.com/nexixai/agentos/tenancy/session"
	"github.com/nexixai/agentos/tenancy/sweep"
)

// heartbeat is the interval of keep-alive messages on an idle event stream.
const heartbeat = 15 * time.Second

// wiring holds the parts of a started node, from the store to the agent loop.
type wiring struct {
	metrics        *metrics
	running        *running.Clock
	descriptors    descriptors
	commands       commands
	store          *monitoredStore
	replica        *replica.Store
	bootClock      func() time.Duration // for sessions; nil means the machine's
	issuers        *oidc.Issuers
	outbound       safehttp.Policy
	directory      *tenancy.Directory
	denials        *audit.Denials
	auditRetention *audit.Retention
	postgres       *postgres.Sink // nil without a database
	backups        *backup.Targets
	catalog        *agent.Catalog
	toolAuth       *toolauth.Service
	memory         *memory.Store
	// public makes requests to addresses that a model chooses, outside those to tools that a tenant has stored, and informed those to its webhooks.
	public, outside, informed webhook.Client
	servers                   webhook.Client // like outside, for the long-lived streams of MCP servers
	tools                     *tool.Set
	hub                       *event.Hub
	sessions                  *queue.Sessions
	maxRuns                   int
	runMemory                 *capacity.Budget // nil if workers is set
	backends                  *backend.Backends
	router                    *route.Router
	gateway                   *model.Gateway
	rulesets                  *policy.Rulesets
	policy                    *policy.Engine
	meter                     *meter.Meter
	prices                    *meter.Prices
	routes                    *placement.Routes
	placer                    *placement.Placer
	runs                      *run.Service
	feed                      *feed.Service
	webhooks                  *webhook.Service
	schedules                 *schedule.Service
	files                     *file.Service
	runtime                   *loop.Runtime
	forwarder                 *forward.Forwarder
	ledger                    *ledger.Service
}

// commands holds the definitions of all changes that can be made to the store.
type commands struct {
	registry *storage.Registry
	tenancy  *tenancy.Commands
	issuers  *oidc.Commands
	session  *session.Commands
	audit    *audit.Commands
	sweep    *sweep.Commands
	backup   *backup.Commands
	agent    *agent.Commands
	feed     *feed.Commands
	file     *file.Commands
	memory   *memory.Commands
	queue    *queue.Commands
	run      *run.Commands
	toolAuth *toolauth.Commands
	webhook  *webhook.Commands
	schedule *schedule.Commands
	model    *model.Commands
	response *responsestore.Commands
	backend  *backend.Commands
	policy   *policy.Commands
	meter    *meter.Commands
	members  *registry.Commands
	peerings *registry.PeeringCommands
	routes   *placement.Commands
	offers   *offer.Commands
	reports  *registry.ReportCommands
	forward  *forward.Commands
	ledger   *ledger.Commands
}

func define() commands {
	reg := storage.NewRegistry()
	c := commands{registry: reg, tenancy: tenancy.Define(reg), audit: audit.Define(reg), file: file.Define(reg), agent: agent.Define(reg)}
	c.feed = feed.Define(reg)
	c.response = responsestore.Define(reg)
	c.sweep = sweep.Define(reg, session.Expire, c.file.Expire, c.response.Expire)
	c.issuers = oidc.Define(reg)
	c.session = session.Define(reg)
	c.backup = backup.Define(reg)
	c.memory, c.queue, c.model = memory.Define(reg), queue.Define(reg), model.Define(reg)
	c.policy, c.meter = policy.Define(reg), meter.Define(reg)
	c.backend = backend.Define(reg)
	c.run = run.Define(reg, c.tenancy, c.agent)
	c.webhook, c.schedule = webhook.Define(reg), schedule.Define(reg)
	c.members, c.peerings = registry.Define(reg), registry.DefinePeerings(reg)
	c.toolAuth = toolauth.Define(reg, c.agent)
	c.routes = placement.Define(reg)
	c.offers = offer.Define(reg, c.agent)
	c.reports = registry.DefineReports(reg)
	c.forward = forward.Define(reg, c.run)
	c.ledger = defineLedger(reg, c.forward)
	c.peerings.OnReattach(ledger.Reattach)
	return c
}

// parts returns everything that a node consists of, in the order in which it starts. Each part pushes its teardown as soon as it
// exists, so the node stops in reverse order.
func (n *Node) parts() []func(context.Context) error {
	return []func(context.Context) error{
		n.prepare,         // what all parts use
		n.openTransport,   // the cluster listener. A node without a cluster waits here until it has one
		n.openStore,       // the replicated store, which doesn't take part in the cluster yet
		n.openCluster,     // the other members: their list, gossip, requests, and the reconciler
		n.openTenancy,     // tenants, permissions and audit
		n.openModels,      // Stack B
		n.openPeers,       // other organisations, whose nodes Stack A can place runs on
		n.openOutside,     // the clients for tools and webhooks
		n.openAgents,      // Stack A
		n.startMembership, // from here on the node votes, leads and follows
		n.seed,            // what a first start creates
		n.serve,           // the workers, and the listeners for everybody else
	}
}

func (n *Node) prepare(context.Context) error {
	w := &n.w
	w.metrics, w.commands, w.running = newMetrics(n.o.Build), define(), running.NewClock()
	n.down.close("clock", w.running.Close)
	n.planDescriptors()
	w.metrics.total("connections_evicted_total", "Idle or unauthenticated connections that were closed to make room for new ones.",
		w.descriptors.inbound.Evicted)
	w.metrics.total("log_dropped_lines_total", "Log lines that were dropped because standard error did not accept them.", n.droppedLogLines)
	n.instance.id, n.instance.started = instance.NewID(n.dir.id.ServerID), time.Now()
	n.instance.duplicates = instance.NewDuplicates(n.log)
	if n.o.OwnsProcess {
		if err := metric.NewSink(w.metrics.registry, 0); err != nil { // before raft is created, which looks up its sink only once
			return fmt.Errorf("figures of libraries: %w", err)
		}
	}
	if err := n.loadCarrier(); err != nil {
		return err
	}
	if err := n.loadOutbound(); err != nil {
		return err
	}
	return n.loadCertificate() // a node that can't serve anybody must not take part in the cluster first
}

func (n *Node) openTenancy(context.Context) error {
	w := &n.w
	w.issuers = oidc.New(oidc.Options{Store: w.store, Commands: w.commands.issuers, Outbound: w.outbound, Logger: n.log.Named("issuers")})
	n.down.close("issuers", w.issuers.Close)
	w.metrics.total("issuer_fetches_total", "Successful fetches of issuer keys.", func() int64 { answered, _ := w.issuers.Fetches(); return answered })
	w.metrics.total("issuer_fetch_failures_total", "Failed fetches of issuer keys.", func() int64 { _, failed := w.issuers.Fetches(); return failed })
	w.directory = tenancy.New(tenancy.Options{
		Store: w.store, Commands: w.commands.tenancy, Tokens: w.issuers, Unended: run.Unended,
		AuditCopied: n.o.PostgresURLFile != "", Logger: n.log.Named("tenancy"),
	})
	n.down.close("tenants", w.directory.Close)
	sweeper := sweep.New(sweep.Options{Store: w.store, Commands: w.commands.sweep, Logger: n.log.Named("sweep")})
	n.down.close("sweeper", sweeper.Close)
	w.denials = audit.New(audit.Options{Store: w.store, Commands: w.commands.audit, Logger: n.log.Named("audit")})
	n.down.close("refusals", w.denials.Close)
	retention := audit.RetentionOptions{Store: w.store, Commands: w.commands.audit, Signer: signer{n.cluster.credentials.tls, n}, Logger: n.log.Named("audit")}
	if n.o.PostgresURLFile != "" {
		retention.Copied = func(tenantID string) uint64 { return w.postgres.Copied(tenantID) } // which is opened before the store starts
	}
	w.auditRetention = audit.NewRetention(retention)
	n.down.close("audit retention", w.auditRetention.Close)
	n.openBackups()
	return nil
}

func (n *Node) openWebhooks() {
	w := &n.w
	o := webhook.Options{Store: w.store, Commands: w.commands.webhook, Client: w.informed, Logger: n.log.Named("webhook")}
	if seal := n.cluster.credentials.seal; seal != nil {
		o.Seal = seal
	}
	w.webhooks = webhook.New(o)
	n.down.close("webhooks", w.webhooks.Close)
}

// reportedTools returns the tools of an MCP server that only tool workers reach, as they have reported them.
func (n *Node) reportedTools(ctx context.Context, tenantID, queue string) ([]mcp.Tool, error) {
	offers, err := n.w.runs.Offers(ctx, storage.Read{}, tenantID, queue)
	tools := make([]mcp.Tool, len(offers))
	for i, o := range offers {
		tools[i] = mcp.Tool(o)
	}
	return tools, err
}

func (n *Node) openAgents(context.Context) error {
	w, who := &n.w, n.dir.id
	w.memory = memory.New(memory.Options{
		Store: w.store, Commands: w.commands.memory, Embedder: newEmbedder(), Connected: &connectedEmbedder{w.gateway, w.directory},
		Tenants: everyTenant(w.directory), Logger: n.log.Named("memory"),
	})
	n.down.close("memory", w.memory.Close)
	n.openWebhooks()
	n.openToolAuth()
	servers := tool.NewServer(tool.ServerOptions{
		Client:   w.servers,
		Runs:     func() tool.ServerRuns { return w.runs },
		Durable:  n.gate(feature.ToolSessions),
		OAuth:    func(t *agent.Tool) (tool.Doer, error) { return w.toolAuth.Client(t) },
		Usable:   n.gate(feature.ToolWorkers),
		Waits:    n.gate(feature.ServerQuestions),
		Reported: n.reportedTools,
		Version:  n.o.Build.Version,
	})
	n.down.close("MCP servers", servers.Close)
	w.tools = tool.New(tool.Options{
		Kinds: n.o.withToolKinds(map[string]tool.Kind{
			tool.KindBuiltin: tool.NewBuiltin(tool.MemoryKV(w.memory), w.public),
			tool.KindHTTP:    tool.NewWebhook(w.outside),
			tool.KindWorker:  &tool.Worker{Usable: n.gate(feature.ToolWorkers)},
			tool.KindAgent:   tool.Agents{OptionsUsable: n.gate(feature.ToolConversations), CheckSchema: n.checkOutputSchema},
			tool.KindMCP:     servers,
			tool.KindA2A:     n.openOutsideAgents(),
		}),
		Logger: n.log.Named("tool"),
	})
	w.catalog = agent.New(agent.Options{
		Store:             w.store,
		Commands:          w.commands.agent,
		Builtins:          tool.Builtins(),
		Kinds:             slices.Collect(maps.Keys(n.o.ToolKinds)),
		CheckTool:         w.tools.Check,
		PrepareTool:       w.toolAuth.Prepare,
		CheckOutputSchema: n.checkOutputSchema,
		ToolWarnings:      w.tools.Warnings,
		Offers:            w.tools.Offers,
		Card:              w.tools.Card,
		Logger:            n.log,
	})
	w.hub = event.New(event.Options{Store: w.store, Organization: n.o.Organization, Heartbeat: heartbeat, Memory: n.hubMemory()})
	n.down.close("event hub", w.hub.Close)
	n.planCapacity()
	w.sessions = queue.New(queue.Options{
		Store: w.store, Commands: w.commands.queue, StackID: who.StackID, Region: n.o.Region, Workers: w.maxRuns, TTL: n.o.SessionTTL, Boot: w.bootClock, Logger: n.log.Named("queue"),
		Adaptive: w.runMemory != nil,
	})
	n.openLedger()
	w.placer = n.newPlacer()
	w.runs = run.New(run.Options{
		Store:             w.store,
		Commands:          w.commands.run,
		QueueCommands:     w.commands.queue,
		ClusterID:         who.ClusterID,
		StackID:           who.StackID,
		Organization:      n.o.Organization,
		Region:            n.o.Region,
		Session:           n.ownSession(),
		Policy:            w.gateway,
		Rulesets:          w.policy,
		Placer:            w.placer,
		Files:             w.files,
		FilePolicy:        w.gateway,
		CheckValue:        n.checkValue,
		Principals:        w.directory,
		Peerings:          forward.Grants{},
		InputValue:        w.tools.InputValue,
		CheckAnswer:       w.tools.CheckAnswer,
		CheckToolInput:    n.checkEditedInput,
		StillServed:       n.stillServed,
		CheckOutputSchema: n.checkOutputSchema,
		Resumed:           w.running.Resumed,
		Logger:            n.log.Named("run"),
	})
	n.down.close("runs", w.runs.Close)
	if err := n.openReceivers(); err != nil {
		return err
	}
	deleter := tenancy.NewDeleter(tenancy.DeleterOptions{
		Store: w.store, Commands: w.commands.tenancy, EndRuns: w.runs.EndAll, Logger: n.log.Named("tenancy"),
		AwaitsAudit: func(tenantID string, sequence uint64) bool {
			return w.postgres != nil && w.postgres.AwaitsAudit(tenantID, sequence)
		},
	})
	n.down.close("deletion of tenants", deleter.Close)
	w.schedules = schedule.New(schedule.Options{Store: w.store, Commands: w.commands.schedule, Runs: w.runs, Principals: w.directory, Logger: n.log.Named("schedule")})
	n.down.close("schedules", w.schedules.Close)
	w.runtime = loop.New(loop.Options{
		StackID: who.StackID, Runs: w.runs, Waits: w.runs, Leases: w.sessions, Agents: w.catalog, Tenants: w.directory, Gateway: w.gateway, Tools: w.tools,
		Deltas: w.hub.Delta, Workers: n.o.Workers, Observer: w.metrics, Logger: n.log.Named("loop"),
		Memory: w.runMemory, Unstarted: w.sessions.Unstarted(),
	})
	w.forwarder = forward.New(forward.Options{
		Runs: w.runs, Leases: w.sessions, Peers: n.federation.peers, Peerings: n.cluster.peerings, Wire: wire{n.federation.links},
		Files: w.runs, CheckOutput: w.runs.CheckOutput, Confirm: n.federation.peers.Confirm, Recovering: w.ledger.Recovering,
		ClusterID: n.dir.id.ClusterID, StackID: who.StackID, Deltas: w.hub.Delta, Now: w.running.Now, Observer: w.metrics, Logger: n.log.Named("forward"),
	})
	notifier := forward.NewNotifier(forward.NotifierOptions{
		Store:  w.store,
		News:   w.runs,
		Peers:  n.federation.peers,
		Wire:   wire{n.federation.links},
		Logger: n.log.Named("notify"),
	})
	n.down.close("notifier", notifier.Close)
	return nil
}

// serve starts the workers and the listeners. Their teardowns run in this order: the workers finish their steps while event streams
// still deliver the results; then the listeners close.
func (n *Node) serve(ctx context.Context) error {
	w := &n.w
	w.sessions.Start()
	n.down.close("session", w.sessions.Close)
	s, err := n.newAPI()
	if err != nil {
		return err
	}
	n.down.background("leadership", n.watchLeader)
	who := n.dir.id
	n.down.background("former address", func(ctx context.Context) { n.watchFormerAddress(ctx, who) })
	n.down.background("capabilities", n.exchangeCapabilities)
	n.down.background("audit of secrets", n.auditSecrets)
	if err := n.serveFederation(ctx, s.FederationHandler()); err != nil {
		return err
	}
	n.gauges()
	n.serveJoins(s.JoinHandler())
	public, admin, err := n.consoles(s)
	if err != nil {
		return err
	}
	n.serveSocket(ctx, s.SocketHandler())
	if err := n.serveHTTP(ctx, "admin", n.o.AdminListen, n.adminHandler(admin)); err != nil {
		return err
	}
	if err := n.serveMetrics(ctx); err != nil {
		return err
	}
	if err := n.serveHTTP(ctx, "api", n.o.APIListen, public); err != nil {
		return err
	}
	n.notify("READY=1\nSTATUS=serves; /readyz says whether it accepts work") // also without a quorum, which no restart brings back
	n.down.push("streams", func(ctx context.Context) error { s.Drain(ctx); return nil })
	n.down.push("workers", func(ctx context.Context) error {
		s.Refuse()
		w.sessions.Drain()
		w.forwarder.Close() // other nodes take over its relays at once
		bounded, cancel := context.WithTimeout(ctx, n.o.DrainTimeout/3)
		defer cancel()
		err := w.runtime.Drain(bounded)
		w.runtime.Close()
		if errors.Is(err, context.DeadlineExceeded) {
			n.log.Info("steps were cut off; their runs continue after the next start")
			err = nil
		}
		return err
	})
	w.runtime.Start()
	w.forwarder.Start()
	return nil
}
