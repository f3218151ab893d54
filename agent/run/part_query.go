package run

import (
	"go.uber.org/zap"

	"github.com/nexixai/agentos/storage"
)

// QueryOptions configure a QueryService.
type QueryOptions struct {
	Store storage.Store
	// StackID and Organization are this node's.
	StackID, Organization string
	// Peerings, if set, say what other organisations may see of their runs.
	Peerings Peerings
	Logger   *zap.Logger
}

// QueryService reads and lists runs. It is safe for concurrent use.
type QueryService struct {
	store        storage.Store
	stackID, org string
	peerings     Peerings
	log          *zap.Logger
}

// NewQuery returns a QueryService.
func NewQuery(o QueryOptions) *QueryService {
	return &QueryService{store: o.Store, stackID: o.StackID, org: o.Organization, peerings: o.Peerings, log: o.Logger}
}
