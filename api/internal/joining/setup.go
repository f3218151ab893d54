package joining

import (
	"context"
	"net/http"

	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/cluster"
)

// Setups is implemented by a Joins that delivers files to new machines.
type Setups interface {
	CreateSetup(ctx context.Context, correlationID string, r cluster.SetupCreate) (*cluster.SetupCreated, error)
	Setup(ctx context.Context, source, correlationID string, body []byte) (*cluster.SetupResponse, error)
}

var _ Setups = (*cluster.Membership)(nil)

func (h Handler) setups() (Setups, error) {
	setups, ok := h.services.Joins.(Setups)
	if !ok {
		return nil, fault.New(fault.Unavailable, "This node is not part of a cluster yet.").With("service", "cluster")
	}
	return setups, nil
}

// CreateSetup takes the files of a new node from the owner of the socket.
func (h Handler) CreateSetup() error {
	var in cluster.SetupCreate
	if err := h.DecodeBody(&in); err != nil {
		return err
	}

	setups, err := h.setups()
	if err != nil {
		return err
	}

	created, err := setups.CreateSetup(h.Context(), h.CorrelationID, in)
	return h.Result(0, err, http.StatusCreated, reply.Inline(created))
}

// SendSetup handles a new machine's request for its files.
func (h Handler) SendSetup() error {
	source := h.SourceIP()
	if err := h.services.Joins.Allow(source); err != nil {
		return err
	}

	body, err := h.RawBody()
	if err != nil {
		return err
	}

	setups, err := h.setups()
	if err != nil {
		return err
	}

	files, err := setups.Setup(h.Context(), source, h.CorrelationID, body)
	return h.Result(0, err, http.StatusOK, reply.Inline(files))
}
