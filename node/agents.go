package node

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/loop"
	"github.com/nexixai/agentos/agent/memory"
	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/agent/rule"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/erasure"
	"github.com/nexixai/agentos/agent/run/reconcile"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/agent/run/wiring"
	"github.com/nexixai/agentos/agent/schedule"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/agent/tool/rest"
	"github.com/nexixai/agentos/agent/toolauth"
	"github.com/nexixai/agentos/agent/webhook"
	"github.com/nexixai/agentos/internal/mcp"
	"github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/peer/forward"
	"github.com/nexixai/agentos/peer/local"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/drill"
)

// heartbeat is the interval of keep-alive messages on an idle event stream. Python's httpx gives up after 5 s.
const heartbeat = 3 * time.Second

// openAgents creates Stack A. Its parts stop in the reverse of this order.
func (n *Node) openAgents(context.Context) error {
	n.openMemory()
	n.openWebhooks()
	n.openToolAuth()
	n.openTools()
	n.openCatalog()
	n.openToolSealing()
	n.openHub()
	n.openSessions()
	n.openLedger()
	n.openRuns()
	if err := n.openReceivers(); err != nil {
		return err
	}
	n.openDeleter()
	n.openDeletions()
	n.openSchedules()
	n.openLoop()
	n.openForwarding()
	return nil
}

func (n *Node) openMemory() {
	w := &n.w
	w.memory = memory.New(memory.Options{
		Store:         w.store,
		Commands:      w.commands.memory,
		Embedder:      newEmbedder(),
		Connected:     &connectedEmbedder{w.gateway, w.directory, w.backends, w.rulesets, w.store},
		Tenants:       activeTenants(w.directory),
		DefaultScreen: n.screenOldValues,
		OnDemand:      tool.IsRunMemory,
		Turns:         w.turns,
		IndexDir:      n.dir.SearchIndex(),
		CheckDisk:     n.checkIndexRoom,
		Logger:        n.log.Named("memory"),
	})
	n.openedMemory.Store(w.memory)
	n.down.close("memory", w.memory.Close)
}

// toleratedIndexLag is how long a search index may lag without a warning. Loading documents causes a short lag.
const toleratedIndexLag = time.Minute

// indexWarnings returns a warning if this node's search index can't be written, or lags.
func (n *Node) indexWarnings() []string {
	m := n.openedMemory.Load()
	if m == nil {
		return nil
	}

	switch h := m.IndexHealth(); {
	case h.Failing > 0:
		return []string{fmt.Sprintf("%s can't write its search index, so searches there may fail; check its free disk space and its log.",
			n.dir.id.StackID)}
	case h.Lag > toleratedIndexLag:
		return []string{fmt.Sprintf("The search index of %s has lagged for more than a minute, so searches there may wait or fail.",
			n.dir.id.StackID)}
	}
	return nil
}

func (n *Node) openWebhooks() {
	w := &n.w
	o := webhook.Options{Store: w.store, Commands: w.commands.webhook, Client: w.webhookClient, Logger: n.log.Named("webhook")}
	if seal := n.cluster.credentials.seal; seal != nil {
		o.Seal = n.guardSeal(seal)
	}
	w.webhooks = webhook.New(o)
	n.down.close("webhooks", w.webhooks.Close)
}

// openToolAuth opens the service that holds the OAuth tokens of MCP servers.
func (n *Node) openToolAuth() {
	w := &n.w
	o := toolauth.Options{
		Store:      w.store,
		Commands:   w.commands.toolAuth,
		Client:     w.serverClient,
		Public:     w.fetchClient,
		ConsoleURL: n.consoleURL,
		Drill:      n.drill() != nil,
		Version:    n.o.Build.Version,
	}
	if seal := n.cluster.credentials.seal; seal != nil {
		o.Seal = n.guardSeal(seal)
	}
	w.toolAuth = toolauth.New(o)
	n.down.close("tokens of tools", w.toolAuth.Close)

	cleanup := toolauth.StartCleanup(w.store, w.commands.toolAuth, n.log.Named("tool"))
	n.down.close("cleanup of personal logins", cleanup.Close)
}

// consoleURL returns where people find the console: where they sign in with an issuer, or else at this node.
func (n *Node) consoleURL() string {
	addresses := slices.Sorted(maps.Values(n.w.issuers.Consoles()))
	switch {
	case len(addresses) > 0 && n.drill() == nil: // a drill's issuers name the console of production
		return addresses[0]
	case n.o.APITLSCertFile != "":
		return "https://" + n.o.APIAdvertise
	}
	return "http://" + n.o.APIAdvertise
}

func (n *Node) openTools() {
	w := &n.w
	withOAuth := func(t *agent.Tool) (tool.Doer, error) { return w.toolAuth.Client(t) }
	withLogin := func(ctx context.Context, t *agent.Tool, owner string) (tool.Doer, string, error) {
		return w.toolAuth.PersonalClient(ctx, t, owner)
	}
	servers := tool.NewServer(tool.ServerOptions{
		Client:   w.serverClient,
		Runs:     func() tool.ServerRuns { return w.runs.Service },
		OAuth:    withOAuth,
		Personal: withLogin,
		Reported: n.reportedTools,
		Version:  n.o.Build.Version,
		CheckPersonal: func(ctx context.Context, tenantID, runID string) error {
			return w.runs.Service.CheckOwnHistory(ctx, tenantID, runID) // runs are opened after tools
		},
	})
	n.down.close("MCP servers", servers.Close)
	w.outsideAgents = n.openOutsideAgents(withOAuth)
	w.tools = tool.New(tool.Options{
		Kinds: n.o.withToolKinds(map[string]tool.Kind{
			tool.KindBuiltin: tool.NewBuiltin(tool.MemoryKV(w.memory), w.fetchClient),
			tool.KindHTTP:    tool.NewWebhook(w.toolClient),
			tool.KindWorker:  &tool.Worker{},
			tool.KindAgent:   tool.Agents{CheckSchema: n.checkOutputSchema},
			tool.KindMCP:     servers,
			tool.KindA2A:     w.outsideAgents,
			agent.KindREST:   &rest.Kind{Client: w.serverClient, OAuth: withOAuth},
			agent.KindSearch: tool.Search{Memory: w.memory},
		}),
		CheckKind: n.checkToolKind,
		Logger:    n.log.Named("tool"),
	})
}

// reportedTools returns the tools of an MCP server that only tool workers reach, as they have reported them.
func (n *Node) reportedTools(ctx context.Context, tenantID, queue string) ([]mcp.Tool, error) {
	offers, err := n.w.runs.ToolQueue.Offers(ctx, storage.Read{}, tenantID, queue)
	tools := make([]mcp.Tool, len(offers))
	for i, o := range offers {
		tools[i] = mcp.Tool(o)
	}
	return tools, err
}

// openOutsideAgents returns the kind of tools a2a, and starts the leader's task that follows their calls.
func (n *Node) openOutsideAgents(withOAuth func(*agent.Tool) (tool.Doer, error)) *tool.A2A {
	kind := &tool.A2A{Client: n.w.serverClient, Files: file.AnyType{Service: n.w.files}}
	kind.OAuth = withOAuth
	kind.Screen = func(ctx context.Context, tenantID, agentID, text string) error {
		return n.w.runs.Outbound.ScreenMessage(ctx, tenantID, agentID, text) // runs are opened after tools
	}
	kind.ScreenFile = func(ctx context.Context, tenantID, agentID, fileID string) error {
		return n.w.runs.Outbound.ScreenMessageFile(ctx, tenantID, agentID, fileID)
	}

	n.w.outsideTasks = clusterAgents{n: n, own: storedAgents{kind: kind, seal: n.toolSeal()}}
	poller := reconcile.NewTaskPoller(n.w.store, n.w.commands.run.Reconcile, n.w.outsideTasks, n.w.running, n.log.Named("run"))
	n.down.close("tasks of outside agents", poller.Close)
	return kind
}

func (n *Node) openCatalog() {
	w := &n.w
	w.catalog = agent.New(agent.Options{
		Store:             w.store,
		Commands:          w.commands.agent,
		Builtins:          tool.Builtins(),
		Kinds:             slices.Collect(maps.Keys(n.o.ToolKinds)),
		CheckTool:         n.checkTool,
		PrepareTool:       w.toolAuth.Prepare,
		UnsealTool:        w.toolAuth.Unseal,
		OAuthBinding:      toolauth.Binding,
		Seal:              n.toolSeal(),
		MaySeal:           n.maySealPut,
		CheckOutputSchema: n.checkOutputSchema,
		ToolWarnings:      w.tools.Warnings,
		Offers:            w.tools.Offers,
		Card:              w.tools.Card,
		Logger:            n.log,
	})
}

func (n *Node) checkTool(t *agent.Tool) error {
	if err := n.w.tools.Check(t); err != nil {
		return err
	}
	return rule.CheckTool(t)
}

func (n *Node) openHub() {
	w := &n.w
	w.hub = event.New(event.Options{
		Store:        w.store,
		Organization: n.o.Organization,
		Heartbeat:    heartbeat,
		Memory:       n.hubMemory(),
	})
	n.down.close("event hub", w.hub.Close)
}

func (n *Node) openSessions() {
	w := &n.w
	n.planCapacity()
	var leaderLost <-chan struct{}
	if w.replica != nil {
		leaderLost = w.replica.LeaderLosses()
	}

	w.sessions = queue.New(queue.Options{
		Store:      w.store,
		Commands:   w.commands.queue,
		StackID:    n.dir.id.StackID,
		Region:     n.o.Region,
		Workers:    w.maxRuns,
		TTL:        n.o.SessionTTL,
		Boot:       w.bootClock,
		Logger:     n.log.Named("queue"),
		Adaptive:   w.runMemory != nil,
		LeaderLost: leaderLost,
	})
}

func (n *Node) openRuns() {
	w := &n.w
	placer, monitor := n.newPlacer()
	w.placer = placer

	w.runs = wiring.New(wiring.Options{
		Store:         w.store,
		Commands:      w.commands.run,
		QueueCommands: w.commands.queue,
		ClusterID:     n.dir.id.ClusterID,
		StackID:       n.dir.id.StackID,
		Organization:  n.o.Organization,
		Region:        n.o.Region,
		Session:       n.ownSession(),
		Policy:        w.gateway,
		Rulesets:      w.policy,
		Placer:        w.placer,
		PeerOutlook:   n.peerOutlook,
		Files:         file.AnyType{Service: w.files},
		FilePolicy:    w.gateway,
		Repeatable:    n.repeatable,
		CheckValue:    n.checkValue,
		Principals:    w.directory,
		Peerings:      forward.Grants{},
		Checks: service.Checks{
			InputValue:        w.tools.InputValue,
			CheckAnswer:       w.tools.CheckAnswer,
			CheckToolInput:    n.checkEditedInput,
			CheckOutputSchema: n.checkOutputSchema,
		},
		StillServed: n.stillServed,
		Resumed:     w.running.Resumed,
		Now:         w.running.Now,
		OwnSession:  w.sessions.Renews,
		Logger:      n.log.Named("run"),
	})
	n.down.close("runs", w.runs.Close)
	if w.replica != nil {
		w.replica.WatchRefusals(func(serverID string, unreachable time.Duration) {
			w.runs.Reconciler.Refusing(cluster.StackOf(serverID), unreachable)
		})
	}

	monitor.Start(w.runs.Query)
	n.down.close("monitor of targets", monitor.Close)
}

func (n *Node) openDeleter() {
	w := &n.w
	closer := local.Closer{Store: w.store, Commands: w.commands.peerings, Ledgers: w.ledger, EndRuns: w.runs.Retention.EndAll}
	eraser := erasure.New(erasure.Options{
		Store: w.store, Commands: w.commands.run.Erasure, Runs: w.runs.Service, Outbound: w.runs.Outbound,
		Sellers: registry.LocalSellers, PseudonymKey: registry.PseudonymKey,
	})
	deleter := tenancy.NewDeleter(tenancy.DeleterOptions{
		Store:    w.store,
		Commands: w.commands.tenancy,
		EndRuns:  closer.End,
		Purge:    w.bucket.Purge,
		Erase:    eraser.Erase,
		Logger:   n.log.Named("tenancy"),
		AwaitsAudit: func(tenantID string, sequence uint64) bool {
			return w.postgres != nil && n.drill().Allows(drill.Feeds) && w.postgres.AwaitsAudit(tenantID, sequence)
		},
	})
	n.down.close("deletion of tenants", deleter.Close)
}

func (n *Node) openSchedules() {
	w := &n.w
	o := schedule.Options{
		Store:      w.store,
		Commands:   w.commands.schedule,
		Runs:       w.runs.Service,
		Queries:    w.runs.Query,
		Principals: w.directory,
		Logger:     n.log.Named("schedule"),
	}
	if seal := n.cluster.credentials.seal; seal != nil {
		o.Seal = n.guardSeal(seal)
	}

	w.schedules = schedule.New(o)
	n.down.close("schedules", w.schedules.Close)
}

// repeatable reports whether a call of a tenant's tool may be repeated. That of a deleted tool may not.
func (n *Node) repeatable(ctx context.Context, tenantID, toolID string, input json.RawMessage) bool {
	t, _, err := n.w.catalog.GetTool(ctx, storage.Read{Consistency: storage.Stale}, tenantID, toolID)

	return err == nil && n.w.tools.Repeatable(t, input)
}

func (n *Node) openLoop() {
	w := &n.w
	w.runtime = loop.New(loop.Options{
		StackID:   n.dir.id.StackID,
		Runs:      w.runs.Service,
		History:   w.runs.History,
		Waits:     w.runs.Service,
		Leases:    w.sessions,
		Agents:    w.catalog,
		Tenants:   w.directory,
		Gateway:   w.gateway,
		Limiter:   n.w.modelLimiter,
		Ended:     n.runEnded,
		Tools:     w.tools,
		Rulesets:  w.policy,
		Deltas:    w.hub.Delta,
		Workers:   n.o.Workers,
		Observer:  w.metrics,
		Logger:    n.log.Named("loop"),
		Memory:    w.runMemory,
		Unstarted: w.sessions.Unstarted(),
		Clock:     w.running,
		Time:      w.clock.Time,
	})
}

// peerOutlook asks the forwarder, which is opened after the services of runs.
func (n *Node) peerOutlook(it queue.Item, targets []run.Target) queue.Outlook {
	return n.w.forwarder.Outlook(it, targets)
}

func (n *Node) openForwarding() {
	w := &n.w
	w.forwarder = forward.New(forward.Options{
		Runs:          w.runs.Outbound,
		Holder:        w.runs.Service,
		Limiter:       n.peerLimiter(),
		Leases:        w.sessions,
		Peers:         n.federation.peers,
		Peerings:      n.cluster.peerings,
		Wire:          wire{n.federation.links},
		Files:         w.runs.Outbound,
		Results:       w.files,
		CheckOutput:   w.runs.Outbound.CheckOutput,
		ReviewTargets: w.runs.Outbound.ReviewTargets,
		Confirm:       n.federation.peers.Confirm,
		AwaitPeers:    n.federation.peers.AwaitLoaded,
		Hurry:         n.federation.peers.Hurry,
		OtherPath:     n.newHandoverFinder().Find,
		Recovering:    w.ledger.Recovering,
		ClusterID:     n.dir.id.ClusterID,
		StackID:       n.dir.id.StackID,
		Deltas:        w.hub.Delta,
		Now:           w.running.Now,
		Time:          w.clock.Time,
		Observer:      w.metrics,
		Logger:        n.log.Named("forward"),
	})
	notifier := forward.NewNotifier(forward.NotifierOptions{
		Store:  w.store,
		News:   w.runs.Inbound,
		Peers:  n.federation.peers,
		Wire:   wire{n.federation.links},
		Logger: n.log.Named("notify"),
	})
	n.down.close("notifier", notifier.Close)
}
