// Package capabilities has the peer-info endpoints, which say what this node is and what it can do.
// Our own tenants and other organisations both call these endpoints, and each caller learns only
// what it may use.
package capabilities

import (
	"context"
	"net/http"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/api/internal/offerhealth"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/peer/introduction"
	"github.com/nexixai/agentos/peer/offer"
	"github.com/nexixai/agentos/peer/placement"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Services are all that the handlers of this package can reach. They only read.
type Services struct {
	// Info describes this node, and Common returns the capabilities that are the same for every caller.
	Info   func() registry.Info
	Common func() registry.Capabilities

	Store         Store
	Tenants       Tenants
	Catalog       Catalog
	Models        Models
	Routes        *placement.Routes
	Seller        *offer.Seller
	OfferHealth   *offerhealth.Judge
	Introductions *introduction.Service
	// TenantModels returns the models that the caller's tenant may use.
	TenantModels func(*request.Call, storage.Read) ([]model.Info, error)

	// NameInstance adds this process's instance id to the header of a response.
	NameInstance func(http.Header)
	// These functions are the functions of the same names in api.Federation. Each function may be
	// nil.
	Members, Nodes func() []string
	CAs            func() *registry.PeerCAs
	Load           func() (ready bool, freeSlots int)
	RecordContact  func(peeringID string, addresses ...string)
	RecordActivity func(peeringID string)
}

// Store reads the replicated store.
type Store interface {
	View(ctx context.Context, r storage.Read, view func(storage.Snapshot) error) error
}

// Tenants reads tenants.
type Tenants interface {
	Tenant(ctx context.Context, tenantID string) (*tenancy.Tenant, error)
}

// Catalog reads the definitions of agents and tools.
type Catalog interface {
	GetAgent(ctx context.Context, r storage.Read, tenantID, agentID string) (*agent.Agent, uint64, error)
	GetTool(ctx context.Context, r storage.Read, tenantID, toolID string) (*agent.Tool, uint64, error)
	ListAgents(
		ctx context.Context, r storage.Read, tenantID, cursor string, limit int,
	) ([]agent.Agent, string, uint64, error)
	ListTools(
		ctx context.Context, r storage.Read, tenantID, cursor string, limit int,
	) ([]agent.Tool, string, uint64, error)
}

// Models lists the models that a tenant may use.
type Models interface {
	Models(ctx context.Context, t *tenancy.Tenant) ([]model.Info, error)
}

// Handler serves one request about this node.
type Handler struct {
	*request.Call
	services *Services
}

// For returns the handler of a request.
func (s *Services) For(c *request.Call) Handler { return Handler{Call: c, services: s} }
