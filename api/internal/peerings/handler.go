// Package peerings has the handlers that our own users call about other organisations: peers,
// peerings and introductions, grants, offers and the catalogue, routes, receipts and statements.
package peerings

import (
	"context"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/api/internal/capabilities"
	"github.com/nexixai/agentos/api/internal/offerhealth"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/api/internal/warnings"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/peer/check"
	"github.com/nexixai/agentos/peer/introduction"
	"github.com/nexixai/agentos/peer/ledger"
	"github.com/nexixai/agentos/peer/offer"
	"github.com/nexixai/agentos/peer/pairing"
	"github.com/nexixai/agentos/peer/placement"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Services are all that the handlers of this package can reach.
type Services struct {
	// APIURL is the URL of this node's API, or "".
	APIURL string

	Store         storage.Store
	Peers         Peers
	Peerings      Peerings
	Checks        Checks
	Introductions *introduction.Service
	Seller        *offer.Seller
	Offered       *offer.Catalog
	OfferHealth   *offerhealth.Judge
	Routes        *placement.Routes
	Placement     *placement.Placer
	Ledger        *ledger.Service
	Catalog       *agent.Catalog
	RunQueries    *query.Service
	Rulesets      *policy.Rulesets

	// Members returns the federation addresses of this cluster's nodes. It may be nil.
	Members func() []string
	// Capabilities returns the handler that describes this node to the caller.
	Capabilities func(*request.Call) capabilities.Handler
	// Warnings returns the finder of the warnings that several packages of handlers share.
	Warnings func(*request.Call) warnings.Finder
}

// Peerings manages the relationships with other organisations.
type Peerings interface {
	Invite(
		ctx context.Context, by tenancy.Actor, w pairing.InvitationRequest,
	) (*pairing.Invitation, bool, uint64, error)
	Accept(ctx context.Context, by tenancy.Actor, r pairing.AcceptRequest) (*registry.Peering, bool, uint64, error)
	// Get takes a peering's id, or the other organisation's name.
	Get(ctx context.Context, r storage.Read, name string) (*registry.Peering, uint64, error)
	List(ctx context.Context, r storage.Read, cursor string, limit int) ([]registry.Peering, string, uint64, error)
	SetExports(
		ctx context.Context, by tenancy.Actor, peeringID string, exports []registry.Grant,
	) (*registry.Peering, uint64, error)
	SetAddresses(
		ctx context.Context, by tenancy.Actor, peeringID string, addresses []string,
	) (*registry.Peering, uint64, error)
	SetCA(ctx context.Context, by tenancy.Actor, peeringID, bundle string) (*registry.Peering, uint64, error)
	SetState(
		ctx context.Context, by tenancy.Actor, peeringID string, state registry.PeeringState,
	) (*registry.Peering, bool, uint64, error)
	Reattach(
		ctx context.Context, by tenancy.Actor, peeringID, clusterID string, unseen bool,
	) (*registry.Peering, bool, uint64, error)
}

// Checks diagnoses peerings.
type Checks interface {
	Check(ctx context.Context, r check.Request) (*check.Result, error)
}

// Handler serves one request about other organisations.
type Handler struct {
	*request.Call
	services *Services
}

// For returns the handler of a request.
func (s *Services) For(c *request.Call) Handler { return Handler{Call: c, services: s} }

func (h Handler) warnings() warnings.Finder { return h.services.Warnings(h.Call) }

func (h Handler) capabilities() capabilities.Handler { return h.services.Capabilities(h.Call) }
