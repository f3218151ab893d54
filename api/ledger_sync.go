package api

import (
	"net/http"

	"github.com/nexixai/agentos/peer/ledger"
)

// syncLedger takes an origin's countersignatures, and returns the pages that it lacks.
func (c *call) syncLedger() error {
	var q ledger.SyncRequest
	if err := c.body(&q); err != nil {
		return err
	}
	a, err := c.s.o.Ledger.Serve(c.ctx(), &c.peer.peering, &q)
	return c.result(0, err, http.StatusOK, member{"", a})
}
