package request

import (
	"context"
	"net/http"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/turns"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Node is what all requests to a node share.
type Node struct {
	Store storage.Store
	// Tenants reads the caller's tenant.
	Tenants interface {
		Tenant(ctx context.Context, tenantID string) (*tenancy.Tenant, error)
	}
	// Behind returns an error while the node doesn't learn what happens in its cluster.
	Behind  func() error
	Streams *StreamRegistry
	Turns   *turns.Queue
	// LargeBodies counts the memory of bodies beyond their first MiB, and MediumBodies counts the
	// first MiB.
	LargeBodies, MediumBodies BodyPool
	Log                       *zap.Logger
}

// NewCall returns the Call for a request that has just arrived.
func (n *Node) NewCall(w http.ResponseWriter, r *http.Request, checks Checks) Call {
	return Call{
		Checks: checks, Log: n.Log, node: n,
		Writer: w, Request: r, Start: time.Now(), RequestID: id.New(id.Request),
	}
}
