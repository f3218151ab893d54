package federation

import (
	"net/http"

	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/peer/ledger"
)

// SyncLedger takes an origin's countersignatures, and returns the pages that the origin lacks.
func (h Handler) SyncLedger() error {
	var q ledger.SyncRequest
	if err := h.DecodeBody(&q); err != nil {
		return err
	}
	a, err := h.services.Ledger.Serve(h.Context(), &h.Peer.Peering, &q)
	return h.Result(0, err, http.StatusOK, reply.Inline(a))
}
