// Package runs has the handlers of Stack A: agents, tools, runs and their events, files, memory,
// schedules and webhooks. It also serves agents over MCP and A2A.
package runs

import (
	"context"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/agentcheck"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/memory"
	"github.com/nexixai/agentos/agent/run/deletion"
	"github.com/nexixai/agentos/agent/run/history"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/agent/run/replay"
	"github.com/nexixai/agentos/agent/run/resume"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/agent/run/toolqueue"
	"github.com/nexixai/agentos/agent/schedule"
	"github.com/nexixai/agentos/agent/toolauth"
	"github.com/nexixai/agentos/agent/trigger"
	"github.com/nexixai/agentos/agent/webhook"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/api/internal/warnings"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/peer/offer"
	"github.com/nexixai/agentos/peer/placement"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Services are all that the handlers of this package can reach. They must not be copied after their
// first use.
type Services struct {
	// Organization is the name of this cluster's organisation.
	Organization string
	// APIURL is the URL of this node's API, or "".
	APIURL string

	Store   storage.Store
	Tenants Tenants
	Catalog *agent.Catalog
	Models  Models

	Runs       *service.Service
	RunQueries *query.Service
	History    *history.Service
	Replays    *replay.Service
	Resumes    *resume.Service
	Deletions  *deletion.Service
	Events     *event.Hub

	ToolQueue    *toolqueue.Service
	ToolLogins   *toolauth.Service
	AgentChecker agentcheck.Checker
	Files        *file.Service
	Memory       *memory.Store
	Schedules    *schedule.Service
	Webhooks     *webhook.Service

	// Placement knows the agents that other organisations host, and Seller knows the agents that
	// are offered to other organisations.
	Placement *placement.Placer
	Seller    *offer.Seller

	A2A A2A
	MCP MCP

	// Streams counts the requests that wait for a run, and Fetches counts the requests of tool
	// workers.
	Streams, Fetches *request.StreamRegistry
	// Behind returns an error while this node doesn't learn what happens in its cluster.
	Behind func() error
	// AllowsOrigin reports whether the web pages of an origin may call the API.
	AllowsOrigin func(origin string) bool
	// CheckAcceptsEvents returns an error while this node can't accept the events of triggers.
	CheckAcceptsEvents func(context.Context) error
	// Warnings returns the finder of the warnings that several packages of handlers share.
	Warnings func(*request.Call) warnings.Finder

	uploads trigger.Uploads // the events that are being uploaded to triggers
}

// Tenants reads tenants.
type Tenants interface {
	Tenant(ctx context.Context, tenantID string) (*tenancy.Tenant, error)
	ListTenants(ctx context.Context, r storage.Read, cursor string, limit int) ([]tenancy.Tenant, string, uint64, error)
}

// Models describes the models that agents can use.
type Models interface {
	Explain(ctx context.Context, caller model.Caller, req *model.ChatRequest) (*model.Explanation, error)
	Backends() []model.Backend
}

// Handler serves one request to Stack A.
type Handler struct {
	*request.Call
	services *Services
}

// For returns the handler of a request.
func (s *Services) For(c *request.Call) Handler { return Handler{Call: c, services: s} }

func (h Handler) warnings() warnings.Finder { return h.services.Warnings(h.Call) }
