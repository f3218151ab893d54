package joining

import (
	"context"
	"net/http"

	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/cluster"
)

// Joins handles the requests of nodes that belong to no cluster yet, on the cluster listener.
type Joins interface {
	// Allow returns fault.RateLimited if a source calls too often. It is called before the body is
	// read.
	Allow(source string) error
	Join(ctx context.Context, source, correlationID string, body []byte) (*cluster.JoinResponse, error)
}

// Initiator is implemented by a Joins that can be asked to create the cluster.
type Initiator interface {
	Init(ctx context.Context, source, correlationID string, body []byte) (*cluster.InitResponse, error)
}

// JoinCluster handles a node's request to become a member.
func (h Handler) JoinCluster() error {
	source := h.SourceIP()
	if err := h.services.Joins.Allow(source); err != nil {
		return err
	}
	body, err := h.RawBody()
	if err != nil {
		return err
	}
	joined, err := h.services.Joins.Join(h.Context(), source, h.CorrelationID, body)
	return h.Result(0, err, http.StatusOK, reply.Inline(joined))
}

// InitCluster handles a request to create the cluster.
func (h Handler) InitCluster() error {
	source := h.SourceIP()
	if err := h.services.Joins.Allow(source); err != nil {
		return err
	}
	body, err := h.RawBody()
	if err != nil {
		return err
	}
	at, ok := h.services.Joins.(Initiator)
	if !ok {
		return fault.New(fault.Conflict, "This node already belongs to a cluster.")
	}
	made, err := at.Init(h.Context(), source, h.CorrelationID, body)
	return h.Result(0, err, http.StatusOK, reply.Inline(made))
}
