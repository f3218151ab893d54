package node

import (
	"fmt"
	"strings"

	"github.com/nexixai/agentos/agent/agentcheck"
	"github.com/nexixai/agentos/api"
	"github.com/nexixai/agentos/api/a2a"
	anthropicwire "github.com/nexixai/agentos/api/anthropic"
	"github.com/nexixai/agentos/api/mcp"
	openaiwire "github.com/nexixai/agentos/api/openai"
	"github.com/nexixai/agentos/api/responses"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/responsestore"
	"github.com/nexixai/agentos/peer/forward"
	"github.com/nexixai/agentos/peer/offer"
	"github.com/nexixai/agentos/tenancy/budget"
)

// newAPI creates the server of the API and the admin calls.
func (n *Node) newAPI() (*api.Server, error) {
	w := &n.w
	large, medium := n.bodyMemory()
	pairs, seller := n.pairing(), offer.NewSeller(w.store, w.commands.offers, w.catalog)
	d, err := api.New(api.Options{
		Drill:            n.drill(),
		BodyMemory:       large,
		MediumBodyMemory: medium,
		Turns:            w.turns,
		Store:            w.store,
		Replica:          w.store,
		Tenants:          w.directory,
		Issuers:          w.issuers,
		Runs:             w.runs.Service,
		RunQueries:       w.runs.Query,
		History:          w.runs.History,
		ToolQueue:        w.runs.ToolQueue,
		Chats:            w.runs.Chat,
		Replays:          w.runs.Replay,
		Resumes:          w.runs.Resume,
		Deletions:        w.deletions,
		Events:           w.hub,
		Catalog:          w.catalog,
		ToolLogins:       w.toolAuth,
		AgentChecker:     agentcheck.Checker{Tools: w.tools, Tasks: w.outsideAgents},
		Budgets:          budget.New(budget.Options{Store: w.store, Commands: w.commands.budget, Logger: n.log}),
		Webhooks:         w.webhooks,
		Schedules:        w.schedules,
		Files:            w.files,
		Memory:           w.memory,
		Models:           w.gateway,
		Rulesets:         w.rulesets,
		Prices:           w.prices,
		Backends:         w.backends,
		Backups:          w.backups,
		FileBucket:       w.bucket,
		Feed:             w.feed,
		Cluster:          n.cluster.membership,
		Peerings:         pairs,
		Introductions:    n.startIntroductions(pairs, seller),
		Routes:           w.routes,
		Seller:           seller,
		Offered:          n.newCatalog(seller),
		Ledger:           w.ledger,
		Placement:        w.placer,
		OpenAI:           openaiwire.Dialect{Vocabulary: w.meter.Text},
		Anthropic:        anthropicwire.Dialect{},
		Responses:        responses.Service{Store: responsestore.New(w.store, w.commands.response), Policy: w.gateway},
		A2A:              a2a.Protocol{},
		MCP:              mcp.Protocol{Version: n.about().Version},
		BackendOutcomes:  n.backendOutcomes,
		BackendGaps:      n.backendGaps,
		Received:         w.metrics.Received,
		Denials:          w.denials,
		AuditRetention:   w.auditRetention,
		Observe:          w.metrics.Request,
		Dependencies:     n.dependencies,
		Behind:           n.behind,
		CheckClock:       n.checkClock,
		Diverged:         w.store.Diverged,
		Executor:         n.newExecutor(),
		About:            n.about(),
		Peers:            n.federation.peers,
		Checks:           n.newChecker(),
		Federation: &api.Federation{
			Active:         n.activePeering,
			Members:        n.federationAddresses,
			Nodes:          n.nodeNames,
			CAs:            n.peerCAs,
			Load:           n.load,
			Connected:      n.connected,
			RecordMismatch: n.federation.peers.RecordMismatch,
			RecordContact:  n.federation.peers.RecordCall,
			RecordActivity: n.federation.peers.RecordActivity,
			InstanceID:     n.instance.id,
			Instances:      n.federation.peers,
		},
		Recover:        n.recoverAdmin,
		Rekey:          n.rekey,
		Secrets:        n.listSecrets,
		AdminApart:     n.o.Mode == Prod,
		AdminPort:      n.o.AdminListen[strings.LastIndexByte(n.o.AdminListen, ':')+1:],
		AllowedOrigins: n.o.APIAllowOrigins,
		Logger:         n.log.Named("api"),
	})
	if err != nil {
		return nil, fmt.Errorf("api: %w", err)
	}
	n.federation.local.Serve(d.FederationHandler())
	return d, nil
}

// newExecutor returns the side at which the runs of other organisations arrive.
func (n *Node) newExecutor() *forward.Executor {
	return forward.NewExecutor(forward.ExecutorOptions{
		Store:     n.w.store,
		Commands:  n.w.commands.forward,
		Runs:      n.w.runs.Service,
		Queries:   n.w.runs.Query,
		Inbound:   n.w.runs.Inbound,
		Outbound:  n.w.runs.Outbound,
		ClusterID: n.dir.id.ClusterID,
	})
}

// newCatalog returns the catalog of what other organisations offer.
func (n *Node) newCatalog(seller *offer.Seller) *offer.Catalog {
	return offer.NewCatalog(offer.CatalogOptions{
		Store: n.w.store, Peers: n.federation.peers, Peerings: n.cluster.peerings, Routes: n.w.routes, Placer: n.w.placer,
		Agents: n.w.catalog, CheckSchema: n.w.tools.CheckSchema, Local: n.cluster.peerings, Seller: seller,
	})
}

// about describes this node.
func (n *Node) about() api.About {
	who, scheme := n.dir.id, "http"
	if n.o.APITLSCertFile != "" {
		scheme = "https"
	}
	return api.About{
		Version: n.o.Build.Version, Commit: n.o.Build.GitSHA, BuiltAt: n.o.Build.Timestamp, StackID: who.StackID,
		Organization: n.o.Organization, Region: n.o.Region, TrustDomain: n.o.TrustDomain, ClusterID: who.ClusterID, Mode: string(n.o.Mode),
		StoreEpoch: n.cluster.members.Load().Cluster().StoreEpoch, APIURL: scheme + "://" + n.o.APIAdvertise, FederationURL: n.o.federationURL(),
		MaxConcurrentRuns: n.w.maxRuns, Backends: n.backendNames(), Tiers: model.Tiers(),
		Capabilities: features, MaxEventStreams: n.w.descriptors.eventStreams(),
	}
}
