package federation

import (
	"context"
	"net/http"

	"github.com/nexixai/agentos/agent/run/deletion"
	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/peer/propagation"
)

// Deletions takes the deletion requests of buyers.
type Deletions interface {
	Receive(ctx context.Context, a deletion.Arrival) (deletion.Outcome, error)
}

// ReceiveDeletion takes a peer's request to delete data that the peer has sent, and responds with its outcome.
func (h Handler) ReceiveDeletion() error {
	var body propagation.Request
	if err := h.DecodeBody(&body); err != nil {
		return err
	}

	arrival, err := body.Arrival(&h.Peer.Peering)
	if err != nil {
		return err
	}
	arrival.CorrelationID = h.CorrelationID

	outcome, err := h.services.Deletions.Receive(h.Context(), arrival)
	if err != nil {
		return err
	}
	return h.Reply(http.StatusOK, reply.Of("deletion", outcome))
}
