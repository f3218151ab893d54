package admin

import (
	"bufio"
	"cmp"
	"encoding/json"
	"net/http"

	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// ExportTenant streams what a tenant has: one JSON object a line, whose only member says what it is. The last line has the head of the audit log, so a
// copy without it broke off. What went wrong is then in a last line with an error, because the status was sent long before.
func (h Handler) ExportTenant() error {
	tenantID, err := h.administered()
	if err != nil {
		return err
	}
	index, err := h.services.Tenants.RecordExport(h.Context(), h.Actor(), tenantID)
	if err != nil {
		return err
	}
	read := storage.Read{MinIndex: index}
	err = h.services.Store.View(h.Context(), read, func(s storage.Snapshot) error { return tenancy.NotDeleting(s, tenantID) })
	if err != nil {
		return err
	}
	h.Index = index
	h.SetStandardHeaders()
	h.Writer.Header().Set("Content-Type", "application/jsonl")
	h.Wrote, h.Status = true, http.StatusOK
	h.Writer.WriteHeader(http.StatusOK)
	out := bufio.NewWriter(h.NewStreamWriter())
	if err = h.services.Tenants.Export(h.Context(), read, tenantID, out); err != nil {
		body, _ := reply.ErrorOf(err, false)
		_ = json.NewEncoder(out).Encode(map[string]any{"error": body}) // a client that misses it also misses the head
	}
	return cmp.Or(err, out.Flush())
}
