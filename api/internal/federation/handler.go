// Package federation has the handlers that the nodes of other organisations call: forwarded runs
// with their files and events, offers, ledgers, pairing and introductions. Package capabilities
// serves their requests for information about this node.
package federation

import (
	"context"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/api/internal/offerhealth"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/peer/check"
	"github.com/nexixai/agentos/peer/forward"
	"github.com/nexixai/agentos/peer/introduction"
	"github.com/nexixai/agentos/peer/ledger"
	"github.com/nexixai/agentos/peer/offer"
	"github.com/nexixai/agentos/peer/pairing"
	"github.com/nexixai/agentos/peer/refusal"
	"github.com/nexixai/agentos/peer/registry"
)

// Services are all that another organisation's request can reach. They must not be copied after
// their first use.
type Services struct {
	Executor      *forward.Executor
	RunQueries    *query.Service
	Events        *event.Hub
	Seller        *offer.Seller
	OfferHealth   *offerhealth.Judge
	Ledger        *ledger.Service
	Introductions *introduction.Service
	Peerings      Peerings
	Checks        Checks
	Deletions     Deletions

	// Received counts a peer's forward as accepted or refused. It may be nil.
	Received func(organization, outcome string)
	// Runs returns the code of package runs that also serves peers.
	Runs func(*request.Call) Runs

	refusedRuns refusal.Limiter
}

// Peerings handles the requests of invited clusters, which have no certificate yet. Join audits its
// own refusals.
type Peerings interface {
	Allow(source string) error
	Join(ctx context.Context, source, correlationID string, body []byte) (*pairing.JoinResponse, error)
}

// Checks takes part in the checks that peers make.
type Checks interface {
	WayBack(ctx context.Context, peering *registry.Peering) ([]check.Path, error)
	AllowRun(peeringID string) error
}

// Runs is the part of runs.Handler that a peer's request may use.
type Runs interface {
	GetRun() error
	RunEvents() error
	FileContent() error
	ReadForward() (req *forward.Request, agentID string, create run.Request, err error)
	ReadOutcome() (runID, callID string, outcome run.Resolve, err error)
	CheckRequiredApprovals(prefix, agentID string, toolIDs []string) error
}

// Handler serves one request of another organisation.
type Handler struct {
	*request.Call
	services *Services
}

// For returns the handler of a request.
func (s *Services) For(c *request.Call) Handler { return Handler{Call: c, services: s} }

func (h Handler) runs() Runs { return h.services.Runs(h.Call) }
