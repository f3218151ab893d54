package api

import (
	"context"

	"github.com/nexixai/agentos/api/internal/admin"
	"github.com/nexixai/agentos/api/internal/federation"
	"github.com/nexixai/agentos/api/internal/joining"
	"github.com/nexixai/agentos/api/internal/models"
	"github.com/nexixai/agentos/api/internal/peerings"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/peer/check"
	"github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/peer/pairing"
	"github.com/nexixai/agentos/tenancy"
)

// Tenants authenticates callers, and administers tenants and their keys.
type Tenants interface {
	admin.Tenants
	Recognizes(ctx context.Context, secret string) bool
	Authenticate(ctx context.Context, secret string, src tenancy.Source) (*tenancy.Auth, error)
	ActFor(auth *tenancy.Auth, tenantID string) (*tenancy.Auth, error)
	ViewFor(auth *tenancy.Auth, tenantID string) (*tenancy.Auth, error)
	Tenant(ctx context.Context, tenantID string) (*tenancy.Tenant, error)
	Deleted(ctx context.Context, tenantID string) (bool, error)
}

// Models is the model gateway.
type Models interface {
	models.Gateway
}

// Cluster manages the membership of this node's cluster.
type Cluster interface {
	admin.Cluster
	Joins
}

// Joins handles the requests of nodes that belong to no cluster yet, on the cluster listener.
type Joins = joining.Joins

// Initiator is implemented by a Joins that can be asked to create the cluster.
type Initiator = joining.Initiator

// Peerings manages the relationships with other organisations.
type Peerings interface {
	peerings.Peerings
	federation.Peerings
}

// Checks diagnoses peerings, and takes part in the checks that peers make.
type Checks interface {
	peerings.Checks
	federation.Checks
}

var (
	_ Tenants  = (*tenancy.Directory)(nil)
	_ Models   = (*model.Gateway)(nil)
	_ Cluster  = (*cluster.Membership)(nil)
	_ Peerings = (*pairing.Service)(nil)
	_ Checks   = (*check.Checker)(nil)
)
