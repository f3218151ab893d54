package admin

import (
	"net/http"

	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/internal/fault"
)

// RecoverAdmin issues a platform administrator's key; its secret is only returned once.
func (h Handler) RecoverAdmin() error {
	var in struct {
		RevokeOthers bool `json:"revoke_others"`
	}
	if err := h.DecodeOptionalBody(&in); err != nil {
		return err
	}
	if h.services.Recover == nil {
		return fault.New(fault.NotFound, "There is no such path.")
	}
	r, index, err := h.services.Recover(h.Context(), h.CorrelationID, in.RevokeOthers)
	return h.Result(index, err, http.StatusCreated, reply.Inline(r))
}
