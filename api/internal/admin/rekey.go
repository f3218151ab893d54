package admin

import (
	"context"
	"net/http"

	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/secret"
	"github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/storage"
)

// Rekey takes a new seal key from the owner of the socket.
func (h Handler) Rekey() error {
	var in cluster.RekeyRequest
	if err := h.DecodeBody(&in); err != nil {
		return err
	}
	if h.services.Rekey == nil {
		return fault.New(fault.NotFound, "There is no such path.")
	}

	response, err := h.services.Rekey(h.Context(), h.CorrelationID, in)
	return h.Result(0, err, http.StatusOK, reply.Inline(response))
}

// ListSecrets lists the secrets that only their sources can replace. The response has no pages, because
// each page would have to read all tenants again to put administrators' keys first.
func (h Handler) ListSecrets() error {
	read, err := h.ReadOptions()
	if err != nil {
		return err
	}

	list := h.services.Secrets
	if list == nil {
		list = func(context.Context, storage.Read) ([]secret.Listed, uint64, error) { return nil, 0, nil }
	}

	secrets, index, err := list(h.Context(), read)
	return h.Result(index, err, http.StatusOK, reply.Of("secrets", append([]secret.Listed{}, secrets...)))
}
