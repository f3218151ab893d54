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

// ExportTenant streams a tenant's data as one JSON object per line. The only field of each object
// says what the object is. The last line has the head of the audit log, so a copy without the head
// is truncated. The last line then has the error, because the status was sent long before.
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
	err = h.services.Store.View(h.Context(), read, func(s storage.Snapshot) error {
		return tenancy.NotDeleting(s, tenantID)
	})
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
		// A client that misses this line also misses the head.
		_ = json.NewEncoder(out).Encode(map[string]any{"error": body})
	}
	return cmp.Or(err, out.Flush())
}
