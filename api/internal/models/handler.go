// Package models has the handlers of Stack B: model calls in each wire format, agents as models,
// backends and tiers, rulesets, prices, budgets and usage.
package models

import (
	"context"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/memory"
	"github.com/nexixai/agentos/agent/run/chat"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/api/internal/warnings"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/backend"
	"github.com/nexixai/agentos/model/meter"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/model/route"
	"github.com/nexixai/agentos/peer/eligibility"
	"github.com/nexixai/agentos/peer/offer"
	"github.com/nexixai/agentos/peer/placement"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/budget"
	"github.com/nexixai/agentos/tenancy/ownership"
)

// Services are all that the handlers of this package can reach. A Services value must not be copied
// after its first use.
type Services struct {
	// Organization is the name of this cluster's organisation.
	Organization string

	Store    storage.Store
	Tenants  Tenants
	Models   Gateway
	Backends *backend.Backends
	Rulesets *policy.Rulesets
	Prices   *meter.Prices
	Budgets  *budget.Service
	// Offered knows the customers, and the budgets that sellers have granted.
	Offered *offer.Catalog
	// Memory knows the models that embed the tenants' memory.
	Memory *memory.Store
	// Guard checks that a tenant member owns the files in its messages.
	Guard ownership.Guard

	OpenAI    OpenAI
	Anthropic Anthropic
	Responses Responses

	// These services answer the calls of agents as models.
	Catalog    *agent.Catalog
	Placement  *placement.Placer
	Runs       *service.Service
	RunQueries *query.Service
	Chats      *chat.Service
	Events     *event.Hub
	Files      *file.Service

	// Stopping reports whether the node refuses new work. WaitsEnded reports whether no node is left
	// that could continue a run.
	Stopping, WaitsEnded func() bool
	// BackendOutcomes and BackendGaps are described in api.Options. Both may be nil.
	BackendOutcomes func(ctx context.Context, thorough bool) map[string]map[string]route.Outcome
	BackendGaps     func(context.Context) []eligibility.Gap
	// Warnings returns the finder of the warnings that several packages of handlers share.
	Warnings func(*request.Call) warnings.Finder

	probes recentProbes
}

// Tenants reads tenants.
type Tenants interface {
	Tenant(ctx context.Context, tenantID string) (*tenancy.Tenant, error)
}

// Gateway is the model gateway.
type Gateway interface {
	Chat(
		ctx context.Context, caller model.Caller, req *model.ChatRequest, sink func(model.Delta) error,
	) (*model.ChatResult, error)
	Embed(ctx context.Context, caller model.Caller, req *model.EmbedRequest) (*model.EmbedResult, error)
	Models(ctx context.Context, t *tenancy.Tenant) ([]model.Info, error)
	Check(ctx context.Context, caller model.Caller, text, ruleset string) (model.PolicyOutcome, string, error)
	Explain(ctx context.Context, caller model.Caller, req *model.ChatRequest) (*model.Explanation, error)
	CountInput(ctx context.Context, caller model.Caller, req *model.ChatRequest) (int64, error)
	ExplainEmbed(ctx context.Context, caller model.Caller, req *model.EmbedRequest) (*model.Explanation, error)
	Probe(ctx context.Context, caller model.Caller, backend, name string) error
	Health(ctx context.Context) map[string]error
	Backends() []model.Backend
	MayUse(t *tenancy.Tenant, backend string) bool
}

// Handler serves one request to Stack B.
type Handler struct {
	*request.Call
	services *Services
}

// For returns the handler of a request.
func (s *Services) For(c *request.Call) Handler { return Handler{Call: c, services: s} }

func (h Handler) warnings() warnings.Finder { return h.services.Warnings(h.Call) }
