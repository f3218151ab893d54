package api

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/zaplog"
	"github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/storage"
)

// Joins handles the requests of nodes that belong to no cluster yet, on the cluster listener.
type Joins interface {
	// Allow returns fault.RateLimited if a source calls too often. It is called before the body is read.
	Allow(source string) error
	Join(ctx context.Context, source, correlationID string, body []byte) (*cluster.JoinResponse, error)
}

// Initiator is implemented by a Joins that can be asked to create the cluster.
type Initiator interface {
	Init(ctx context.Context, source, correlationID string, body []byte) (*cluster.InitResponse, error)
}

// WaitingOptions configure the server of a node that belongs to no cluster yet.
type WaitingOptions struct {
	Joins Joins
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
	s := &Server{
		o: Options{
			Store: noStore{}, About: o.About, Logger: o.Logger,
			Dependencies: func(context.Context) map[string]error { return map[string]error{"cluster": o.Waits()} },
		},
		log: o.Logger, joins: o.Joins, streams: newStreamRegistry(maxStreams), fetches: newStreamRegistry(maxStreams),
		pages: sync.OnceValues(loadPages), refusals: zaplog.NewLimiter(time.Minute),
		largeBodies: bodyPool{limit: DefaultBodyMemory},
	}
	if o.RefuseAll {
		s.refuseAll = o.Waits
	}
	s.routes = slices.Clone(apiRoutes)
	for i := range s.routes {
		if r := &s.routes[i]; !r.Open {
			r.Open = true // there are no credentials yet
			r.serve = func(*call) error {
				return fault.New(fault.Unavailable, "This node has not joined a cluster yet; see GET /readyz for the reason.").With("service", "cluster").After(time.Second)
			}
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

// checkWaiting returns the error with which a server refuses the request, if it refuses all but probes.
func (c *call) checkWaiting() error {
	if c.s.refuseAll == nil || c.r.URL.Path == "/healthz" || c.r.URL.Path == "/readyz" {
		return nil
	}
	return c.s.refuseAll()
}

// initCluster handles a request to create the cluster.
func (c *call) initCluster() error {
	source := c.sourceIP()
	if err := c.s.joins.Allow(source); err != nil {
		return err
	}
	body, err := c.rawBody()
	if err != nil {
		return err
	}
	at, ok := c.s.joins.(Initiator)
	if !ok {
		return fault.New(fault.Conflict, "This node already belongs to a cluster.")
	}
	made, err := at.Init(c.ctx(), source, c.correlationID, body)
	return c.result(0, err, http.StatusOK, member{"", made})
}
