package node

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/bucket"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/feed"
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/loop"
	"github.com/nexixai/agentos/agent/memory"
	"github.com/nexixai/agentos/agent/postgres"
	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/agent/run/deletion"
	"github.com/nexixai/agentos/agent/run/retention"
	"github.com/nexixai/agentos/agent/run/wiring"
	"github.com/nexixai/agentos/agent/schedule"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/agent/toolauth"
	"github.com/nexixai/agentos/agent/toolseal"
	"github.com/nexixai/agentos/agent/webhook"
	"github.com/nexixai/agentos/api"
	"github.com/nexixai/agentos/backup"
	"github.com/nexixai/agentos/internal/capacity"
	"github.com/nexixai/agentos/internal/metric"
	"github.com/nexixai/agentos/internal/running"
	"github.com/nexixai/agentos/internal/safehttp"
	"github.com/nexixai/agentos/internal/turns"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/backend"
	"github.com/nexixai/agentos/model/limiter"
	"github.com/nexixai/agentos/model/meter"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/model/responsestore"
	"github.com/nexixai/agentos/model/route"
	"github.com/nexixai/agentos/node/internal/metrics"
	"github.com/nexixai/agentos/node/internal/migrate"
	"github.com/nexixai/agentos/peer/clock"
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
	"github.com/nexixai/agentos/tenancy/budget"
	"github.com/nexixai/agentos/tenancy/oidc"
	"github.com/nexixai/agentos/tenancy/session"
	"github.com/nexixai/agentos/tenancy/sweep"
)

// services holds the parts of a started node, from the store to the agent loop.
type services struct {
	metrics        *metrics.Metrics
	running        *running.Clock
	clock          *clock.Guard // nil in a node without a cluster listener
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
	postgres       *postgres.Sink  // nil without a database
	database       postgres.Server // nil means the server of the settings
	backups        *backup.Targets
	catalog        *agent.Catalog
	toolAuth       *toolauth.Service
	memory         *memory.Store
	fetchClient    webhook.Client // for addresses that a model chooses
	toolClient     webhook.Client // for the tools that a tenant has stored
	webhookClient  webhook.Client // for a tenant's webhooks
	serverClient   webhook.Client // like toolClient, for MCP servers and outside agents, which may take long
	tools          *tool.Set
	outsideAgents  *tool.A2A
	hub            *event.Hub
	sessions       *queue.Sessions
	maxRuns        int
	runMemory      *capacity.Budget // nil if workers is set
	backends       *backend.Backends
	router         *route.Router
	outsideTasks   clusterAgents
	modelLimiter   *limiter.Set
	limiters       []*limiter.Set
	gateway        *model.Gateway
	rulesets       *policy.Rulesets
	policy         *policy.Engine
	meter          *meter.Meter
	turns          *turns.Queue // of long computations
	prices         *meter.Prices
	routes         *placement.Routes
	placer         *placement.Placer
	runs           *wiring.Parts
	deletions      *deletion.Service
	feed           *feed.Service
	webhooks       *webhook.Service
	schedules      *schedule.Service
	files          *file.Service
	bucket         *bucket.Service
	objects        bucket.Objects // for the bucket; nil means the server of its settings
	// transport reaches model backends and the collector of traces; nil means the network.
	transport http.RoundTripper
	runtime   *loop.Runtime
	forwarder *forward.Forwarder
	ledger    *ledger.Service
	api       *api.Server
	// workersStopping is closed when the workers take no further runs, and workersStopped when they have ended.
	workersStopping, workersStopped chan struct{}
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
	bucket   *bucket.Commands
	memory   *memory.Commands
	queue    *queue.Commands
	run      *wiring.Commands
	toolAuth *toolauth.Commands
	toolSeal *toolseal.Commands
	budget   *budget.Commands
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
	c := commands{registry: reg}
	c.tenancy = tenancy.Define(reg)
	c.audit = audit.Define(reg)
	c.file = file.Define(reg)
	c.bucket = bucket.Define(reg)
	c.agent = agent.Define(reg)
	c.feed = feed.Define(reg)
	c.response = responsestore.Define(reg)
	c.sweep = sweep.Define(reg, session.Expire, c.file.Expire, c.response.Expire, retention.ExpireRemains)
	c.issuers = oidc.Define(reg)
	c.session = session.Define(reg)
	c.backup = backup.Define(reg)
	c.memory = memory.Define(reg)
	c.queue = queue.Define(reg)
	c.model = model.Define(reg)
	c.policy = policy.Define(reg)
	c.meter = meter.Define(reg)
	c.backend = backend.Define(reg)
	c.run = wiring.Define(reg, c.tenancy, c.agent)
	c.budget = budget.Define(reg)
	c.webhook = webhook.Define(reg)
	c.schedule = schedule.Define(reg)
	c.members = registry.Define(reg)
	c.peerings = registry.DefinePeerings(reg)
	c.toolAuth = toolauth.Define(reg, c.agent)
	c.toolSeal = toolseal.Define(reg, c.agent)
	c.routes = placement.Define(reg)
	c.offers = offer.Define(reg, c.agent, c.routes)
	c.reports = registry.DefineReports(reg)
	c.forward = forward.Define(reg, c.run.Runs, c.run.Outbound, c.run.Inbound)
	c.ledger = defineLedger(reg, c.forward)
	c.peerings.OnReattach(ledger.Reattach)
	c.peerings.OnRevoke(ledger.Revoke)
	migrate.Declare(reg, c.agent)
	return c
}

// parts returns everything that a node consists of, in the order in which it starts. Each part pushes its teardown as soon as it
// exists, so the node stops in reverse order.
func (n *Node) parts() []func(context.Context) error {
	return []func(context.Context) error{
		n.findRenewal,      // of a restore or a recovery
		n.prepare,          // what all parts use
		n.openTransport,    // the cluster listener. A node without a cluster waits here until it has one
		n.confineDrill,     // a node that joins has only now learnt whether its cluster is one
		n.openStore,        // the replicated store, which doesn't take part in the cluster yet
		n.openCluster,      // the other members: their list, gossip, requests, and the reconciler
		n.openTenancy,      // tenants, permissions and audit
		n.openModels,       // Stack B
		n.openPeers,        // other organisations, whose nodes Stack A can place runs on
		n.openOutside,      // the clients for tools and webhooks
		n.openAgents,       // Stack A
		n.startMembership,  // from here on the node votes, leads and follows
		n.reachFloor,       // a store of an older release is upgraded before anything uses it
		n.seed,             // what a first start creates
		n.watchEligibility, // whether its configuration lets it take work
		n.openAPI,          // the handlers
		n.startListeners,   // for everybody but the other members
	}
}

func (n *Node) prepare(context.Context) error {
	w := &n.w
	w.metrics, w.commands, w.running = metrics.New(n.o.Build.Version, n.o.Build.GitSHA, n.organizationOf), define(), running.NewClock()
	n.down.close("clock", w.running.Close)
	n.planDescriptors()
	w.metrics.Total("connections_evicted_total", "Idle or unauthenticated connections that were closed to make room for new ones.",
		w.descriptors.inbound.Evicted)
	w.metrics.Total("log_dropped_lines_total", "Log lines that were dropped because standard error did not accept them.", n.droppedLogLines)
	n.instance.id, n.instance.started = instance.NewID(n.dir.id.ServerID), time.Now()
	n.instance.duplicates = instance.NewDuplicates(n.log)
	if n.o.OwnsProcess {
		if err := metric.NewSink(w.metrics.Registry, 0); err != nil { // before raft is created, which looks up its sink only once
			return fmt.Errorf("failed to set up metrics for third-party libraries: %w", err)
		}
	}
	n.openResolver()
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
	w.issuers = oidc.New(oidc.Options{
		Store: w.store, Commands: w.commands.issuers, Outbound: n.outboundForReads(), Now: n.clusterTime, Logger: n.log.Named("issuers"),
	})
	n.down.close("issuers", w.issuers.Close)
	w.metrics.Total("issuer_fetches_total", "Successful fetches of issuer keys.", func() int64 { answered, _ := w.issuers.Fetches(); return answered })
	w.metrics.Total("issuer_fetch_failures_total", "Failed fetches of issuer keys.", func() int64 { _, failed := w.issuers.Fetches(); return failed })
	n.openFiles()
	exporters := map[string]tenancy.Exporter{
		file.ExportedContent:  w.files.ExportContent,
		memory.ExportedBuyers: memory.ExportBuyers(w.store),
	}
	w.directory = tenancy.New(tenancy.Options{
		Store:       w.store,
		Commands:    w.commands.tenancy,
		Tokens:      w.issuers,
		Now:         n.clusterTime,
		Unended:     retention.Unended,
		Exporters:   exporters,
		AuditCopied: n.o.PostgresURLFile != "",
		Logger:      n.log.Named("tenancy"),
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

// openAPI creates the API. The listeners that serve it close after its streams have ended.
func (n *Node) openAPI(context.Context) (err error) {
	w := &n.w
	n.serving.Store(true)
	n.down.close("session", w.sessions.Close) // it outlasts the requests, although it begins after the listeners

	if w.api, err = n.newAPI(); err != nil {
		return err
	}

	who := n.dir.id
	n.down.background("leadership", n.watchLeader)
	n.down.background("former address", func(ctx context.Context) { n.watchFormerAddress(ctx, who) })
	n.down.background("capabilities", n.exchangeCapabilities)
	n.down.background("audit of secrets", n.auditSecrets)

	w.workersStopping = make(chan struct{})
	w.workersStopped = make(chan struct{})
	n.down.background("late leases", n.returnLateLeases)
	n.down.background("waiting requests", func(ctx context.Context) { n.endWaitsIfAlone(ctx, w.api.EndWaits) })

	return nil
}

// startListeners serves peers, joining nodes, administrators, metrics and the API, in that order.
func (n *Node) startListeners(ctx context.Context) error {
	s := n.w.api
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

	return n.serveHTTP(ctx, "api", n.o.APIListen, public)
}

// startWorkers ends a start, and can't fail. The store leases runs to the session at once, and takes
// each lease that ends without progress for a crash of its run. So whatever can fail belongs in parts.
//
// At a stop, the workers finish their steps while event streams still deliver the results.
func (n *Node) startWorkers() {
	w := &n.w

	n.down.push("streams", func(ctx context.Context) error {
		w.api.Drain(ctx)
		return nil
	})
	n.down.push("workers", func(ctx context.Context) error {
		defer close(w.workersStopped)

		w.api.Refuse()
		return n.stopWorkers(ctx)
	})

	w.sessions.Start()
	w.runtime.Start()
	w.forwarder.Start()

	n.notify("READY=1\nSTATUS=serves; /readyz says whether it accepts work") // also without a quorum, which no restart brings back
}
