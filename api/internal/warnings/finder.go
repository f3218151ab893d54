// Package warnings finds the warnings that the responses of several packages of handlers have. A
// warning is no reason to fail, so what can't be found out now is omitted.
package warnings

import (
	"context"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/peer/offer"
	"github.com/nexixai/agentos/peer/placement"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy/oidc"
)

// Services are all that a Finder reads.
type Services struct {
	// Organization is the name of this cluster's organisation.
	Organization string

	Store     storage.Store
	Catalog   *agent.Catalog
	Models    Models
	Rulesets  *policy.Rulesets
	Issuers   *oidc.Issuers
	Routes    *placement.Routes
	Placement *placement.Placer
	Seller    *offer.Seller
}

// Models says which model would answer a request.
type Models interface {
	Explain(ctx context.Context, caller model.Caller, req *model.ChatRequest) (*model.Explanation, error)
}

// Finder finds the warnings for one request.
type Finder struct {
	*request.Call
	services *Services
}

// For returns the Finder of a request.
func (s *Services) For(c *request.Call) Finder { return Finder{Call: c, services: s} }
