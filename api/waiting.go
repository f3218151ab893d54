package api

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/api/internal/joining"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// WaitingOptions configure the server of a node that belongs to no cluster yet.
type WaitingOptions struct {
	Joins joining.Joins
	// Waits returns what the node waits for.
	Waits func() error
	// RefuseAll answers every request but those for /healthz and /readyz with the error of Waits.
	RefuseAll bool

	About  About
	Logger *zap.Logger
}

// noStore is the store of a node without a cluster. Only its status can be read.
type noStore struct{ storage.Store }

// Status implements storage.Store.
func (noStore) Status() storage.Status { return storage.Status{} }

// NewWaiting returns a Server for a node that belongs to no cluster yet. It serves the health checks and the documents, and
// readiness says what the node waits for. All other requests are refused for the same reason.
func NewWaiting(o WaitingOptions) (*Server, error) {
	o.Logger = cmp.Or(o.Logger, zap.NewNop())
	s := newServer(Options{
		Store: noStore{}, About: o.About, Logger: o.Logger, BodyMemory: DefaultBodyMemory,
		Dependencies: func(context.Context) map[string]error { return map[string]error{"cluster": o.Waits()} },
	}, o.Joins)
	if o.RefuseAll {
		s.refuseAll = o.Waits
	}

	s.routes = slices.Clone(apiRoutes)
	for i := range s.routes {
		if r := &s.routes[i]; !r.needsNoCluster() {
			r.Open = true // there are no credentials yet
			r.serve = func(*call) error { return errNoCluster() }
		}
	}

	var err error
	if s.public, err = newRouter(append(s.pageRoutes(), s.routes...)); err != nil {
		return nil, err
	}
	s.admin, s.socket = s.public, s.public
	s.joining, err = newRouter(joinRoutes)
	return s, err
}

// needsNoCluster reports whether r is a health check or a document. Other open routes use services.
func (r *Route) needsNoCluster() bool {
	isProbe := r.Template == "/healthz" || r.Template == "/readyz" || strings.HasSuffix(r.Template, "/health")
	isDocument := strings.HasPrefix(r.Template, "/docs/") || strings.HasPrefix(r.Template, "/openapi/")
	return r.Open && (isProbe || isDocument)
}

func errNoCluster() error {
	return fault.New(fault.Unavailable, "This node has not joined a cluster yet; see GET /readyz for the reason.").
		With("service", "cluster").After(time.Second)
}

// checkWaiting returns the error with which a server refuses the request, if it refuses all but probes.
func (c *call) checkWaiting() error {
	if c.s.refuseAll == nil || c.Request.URL.Path == "/healthz" || c.Request.URL.Path == "/readyz" {
		return nil
	}
	return c.s.refuseAll()
}
