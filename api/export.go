package api

import (
	"bufio"
	"cmp"
	"encoding/json"
	"net/http"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// exportTenant streams what a tenant has: one JSON object a line, whose only member says what it is. The last line has the head of the audit log, so a
// copy without it broke off. What went wrong is then in a last line with an error, because the status was sent long before.
func (c *call) exportTenant() error {
	tenantID, err := c.administered()
	if err != nil {
		return err
	}
	index, err := c.s.o.Tenants.RecordExport(c.ctx(), c.actor(), tenantID)
	if err != nil {
		return err
	}
	read := storage.Read{MinIndex: index}
	err = c.s.o.Store.View(c.ctx(), read, func(s storage.Snapshot) error { return tenancy.NotDeleting(s, tenantID) })
	if err != nil {
		return err
	}
	c.index = index
	c.outHeaders()
	c.w.Header().Set("Content-Type", "application/jsonl")
	c.wrote, c.status = true, http.StatusOK
	c.w.WriteHeader(http.StatusOK)
	out := bufio.NewWriter(c.newSink())
	if err = c.s.o.Tenants.Export(c.ctx(), read, tenantID, out); err != nil {
		body, _ := errorValue(err, false)
		_ = json.NewEncoder(out).Encode(map[string]any{"error": body}) // a client that misses it also misses the head
	}
	return cmp.Or(err, out.Flush())
}
