package runs

import (
	"net/http"

	"github.com/nexixai/agentos/agent/run/deletion"
	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/api/internal/request"
)

// DeleteRuns deletes a run or a user's data, decides about a buyer's requests, or shows what that would do.
func (h Handler) DeleteRuns() error {
	var body struct {
		Deletion deletion.Order `json:"deletion"`
	}
	if err := h.DecodeBody(&body); err != nil {
		return err
	}

	reports, index, err := h.services.Deletions.Delete(h.Context(), h.Actor(), body.Deletion)
	if err != nil {
		return request.Within("deletion", err)
	}
	return h.Result(index, nil, http.StatusOK, reply.Of("deletions", reports), reply.Of("notes", deletion.Notes()))
}

// ListDeletions responds with one page of the tenant's deletion requests that have not ended.
func (h Handler) ListDeletions() error {
	read, cursor, limit, err := h.Page()
	if err != nil {
		return err
	}

	list, next, index, err := h.services.Deletions.ListOpen(h.Context(), read, h.Auth.TenantID, cursor, limit)
	return h.Result(index, err, http.StatusOK, reply.List("deletions", list), reply.Cursor(next))
}
