package api

import (
	"cmp"
	"context"

	"github.com/nexixai/agentos/api/internal/admin"
	"github.com/nexixai/agentos/api/internal/capabilities"
	"github.com/nexixai/agentos/api/internal/federation"
	"github.com/nexixai/agentos/api/internal/joining"
	"github.com/nexixai/agentos/api/internal/models"
	"github.com/nexixai/agentos/api/internal/offerhealth"
	"github.com/nexixai/agentos/api/internal/peerings"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/api/internal/runs"
	"github.com/nexixai/agentos/api/internal/warnings"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/route"
	"github.com/nexixai/agentos/storage"
)

// handlerServices has the services of each package of handlers.
type handlerServices struct {
	runs         *runs.Services
	models       *models.Services
	capabilities *capabilities.Services
	federation   *federation.Services
	peerings     *peerings.Services
	admin        *admin.Services
	joining      *joining.Services
}

// connect gives each package of handlers the services that it uses, and no others.
func (s *Server) connect(joins Joins) {
	finder := s.warningServices()
	s.services.runs = s.runServices(finder)
	s.services.models = s.modelServices(finder)

	judge := s.newOfferJudge()
	s.services.capabilities = s.capabilityServices(judge)
	s.services.federation = s.federationServices(judge)
	s.services.peerings = s.peeringServices(judge, finder)
	s.services.admin = s.adminServices(finder)
	s.services.joining = &joining.Services{Joins: joins}
}

func (s *Server) warningServices() *warnings.Services {
	o := &s.o
	return &warnings.Services{
		Organization: o.About.Organization,
		Store:        o.Store, Catalog: o.Catalog, Models: o.Models, Rulesets: o.Rulesets, Issuers: o.Issuers,
		Routes: o.Routes, Placement: o.Placement, Seller: o.Seller,
	}
}

func (s *Server) runServices(finder *warnings.Services) *runs.Services {
	o := &s.o
	return &runs.Services{
		Organization: o.About.Organization, APIURL: o.About.APIURL,
		Store: o.Store, Tenants: o.Tenants, Catalog: o.Catalog, Models: o.Models,
		Runs: o.Runs, RunQueries: o.RunQueries, History: o.History, Replays: o.Replays, Resumes: o.Resumes,
		Deletions: o.Deletions,
		Events:    o.Events, ToolQueue: o.ToolQueue, ToolLogins: o.ToolLogins, AgentChecker: o.AgentChecker,
		Files: o.Files, Memory: o.Memory, Schedules: o.Schedules, Webhooks: o.Webhooks,
		Placement: o.Placement, Seller: o.Seller, A2A: o.A2A, MCP: o.MCP,
		Streams: s.node.Streams, Fetches: s.fetches, Behind: o.Behind,
		AllowsOrigin: s.allowsOrigin, CheckAcceptsEvents: s.checkAcceptsEvents, Warnings: finder.For,
	}
}

func (s *Server) modelServices(finder *warnings.Services) *models.Services {
	o := &s.o
	return &models.Services{
		Organization: o.About.Organization,
		Store:        o.Store, Tenants: o.Tenants, Models: o.Models, Backends: o.Backends, Rulesets: o.Rulesets,
		Prices: o.Prices, Budgets: o.Budgets, Offered: o.Offered, Memory: o.Memory, Guard: s.guard,
		OpenAI: o.OpenAI, Anthropic: o.Anthropic, Responses: o.Responses,
		Catalog: o.Catalog, Placement: o.Placement, Runs: o.Runs, RunQueries: o.RunQueries, Chats: o.Chats,
		Events: o.Events, Files: o.Files, Stopping: s.draining.Load, WaitsEnded: s.waitsEnded.Load,
		BackendOutcomes: o.BackendOutcomes, BackendGaps: o.BackendGaps, Warnings: finder.For,
	}
}

// newOfferJudge returns the judge of this cluster's offers, which knows the outcomes of the backends.
func (s *Server) newOfferJudge() *offerhealth.Judge {
	o := &s.o
	return offerhealth.New(offerhealth.Options{
		Store: o.Store, Tenants: o.Tenants, Catalog: o.Catalog, Runs: o.RunQueries, ToolLogins: o.ToolLogins,
		Models: o.Models, Backends: o.Backends, Rulesets: o.Rulesets, Placement: o.Placement,
		Outcomes: func(ctx context.Context) map[string]route.ClusterOutcome {
			last, _ := s.services.models.LastOutcomes(ctx, false)
			return last
		},
	})
}

func (s *Server) capabilityServices(judge *offerhealth.Judge) *capabilities.Services {
	o := &s.o
	f := cmp.Or(o.Federation, new(Federation))
	return &capabilities.Services{
		Info: o.About.Info, Common: o.About.capabilities,
		Store: o.Store, Tenants: o.Tenants, Catalog: o.Catalog, Models: o.Models,
		Routes: o.Routes, Seller: o.Seller, OfferHealth: judge, Introductions: o.Introductions,
		NameInstance: s.nameInstance, Members: f.Members, Nodes: f.Nodes, CAs: f.CAs, Load: f.Load,
		RecordContact: f.RecordContact, RecordActivity: f.RecordActivity,
		TenantModels: func(c *request.Call, read storage.Read) ([]model.Info, error) {
			return s.services.models.For(c).TenantModels(read)
		},
	}
}

func (s *Server) federationServices(judge *offerhealth.Judge) *federation.Services {
	o := &s.o
	return &federation.Services{
		Executor: o.Executor, RunQueries: o.RunQueries, Events: o.Events, Seller: o.Seller, OfferHealth: judge,
		Ledger: o.Ledger, Introductions: o.Introductions, Peerings: o.Peerings, Checks: o.Checks, Received: o.Received,
		Deletions: o.Deletions,
		Runs:      func(c *request.Call) federation.Runs { return s.services.runs.For(c) },
	}
}

func (s *Server) peeringServices(judge *offerhealth.Judge, finder *warnings.Services) *peerings.Services {
	o := &s.o
	return &peerings.Services{
		APIURL: o.About.APIURL,
		Store:  o.Store, Peers: o.Peers, Peerings: o.Peerings, Checks: o.Checks, Introductions: o.Introductions,
		Seller: o.Seller, Offered: o.Offered, OfferHealth: judge, Routes: o.Routes, Placement: o.Placement,
		Ledger: o.Ledger, Catalog: o.Catalog, RunQueries: o.RunQueries, Rulesets: o.Rulesets,
		Members: s.services.capabilities.Members, Capabilities: s.services.capabilities.For, Warnings: finder.For,
	}
}

func (s *Server) adminServices(finder *warnings.Services) *admin.Services {
	o := &s.o
	return &admin.Services{
		Organization: o.About.Organization,
		Store:        o.Store, Tenants: o.Tenants, Issuers: o.Issuers, AuditRetention: o.AuditRetention, Cluster: o.Cluster,
		Backups: o.Backups, Files: o.Files, FileBucket: o.FileBucket, Feed: o.Feed, Peerings: o.Peerings, Drill: o.Drill,
		Catalog: o.Catalog, Routes: o.Routes, RunQueries: o.RunQueries, Schedules: o.Schedules,
		Recover: o.Recover, Rekey: o.Rekey, Secrets: o.Secrets, Warnings: finder.For,
		BackendWarnings: func(c *request.Call) []string { return s.services.models.For(c).BackendWarnings() },
	}
}
