package peerings

import (
	"cmp"
	"net/http"
	"slices"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/facts"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/ledger"
	"github.com/nexixai/agentos/peer/receipt"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// RunReceipt responds with the receipt of a run, which outlasts the run.
func (h Handler) RunReceipt() error {
	runID, read, err := h.ReadOne("run_id")
	if err != nil {
		return err
	}
	withContent, err := h.Flag("content")
	if err != nil {
		return err
	}
	role := run.Side(h.Query.Get("role"))
	if h.Query.Has("role") && role != run.AsOrigin && role != run.AsExecutor {
		return fault.Invalid("role", "role must be origin or executor.")
	}
	record, err := h.findReceipt(read, runID, role)
	if err != nil {
		return err
	}
	receipts, err := record.Page.Receipts(record.Certificates, record.Position)
	if err == nil && withContent {
		receipts[0].Content, err = h.receiptContent(read, runID, record.Ledger.Role, receipts[0].Summary.Input)
	}
	if err != nil {
		return err
	}
	return h.Reply(http.StatusOK, reply.Inline(receipts[0]))
}

// findReceipt returns the run's line on a page, or else an error that says why the run has no such
// line. Without a role, it returns the line of the hop on which this cluster is the origin, if
// there is such a hop.
func (h Handler) findReceipt(read storage.Read, runID string, role run.Side) (*ledger.Record, error) {
	var crossings []query.Crossing
	var none error
	err := h.services.Store.View(h.Context(), read, func(s storage.Snapshot) error {
		if none = facts.NoReceipt(s, h.Auth.TenantID, runID); none == nil {
			crossings, none = facts.Crossings(s, h.Auth.TenantID, runID)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	records, err := h.services.Ledger.Receipts(h.Context(), read, h.Auth.TenantID, runID)
	if err != nil {
		return nil, err
	}
	if role == "" && len(crossings) > 0 {
		role = crossings[0].Side
	}
	i := slices.IndexFunc(records, func(r ledger.Record) bool { return role == "" || r.Ledger.Role == role })
	absent := func(reason, message string, args ...any) (*ledger.Record, error) {
		return nil, fault.New(fault.NotFound, message, args...).With("reason", reason)
	}
	switch {
	case i >= 0 && records[i].Page != nil:
		return &records[i], nil
	case i >= 0 && records[i].State == receipt.Missing:
		return absent("missing", "The run has no receipt: %s has not sent its ledger entry for the run.",
			records[i].Ledger.Organization)
	case i >= 0 && records[i].Ledger.State != ledger.Open:
		return absent("unsettled", "The run has no receipt: the %s ended before the run's entry was signed.",
			records[i].Ledger.Title())
	case i < 0 && none != nil:
		return nil, none
	case i < 0 && !slices.ContainsFunc(crossings, func(x query.Crossing) bool { return x.Side == role }):
		return absent("not_forwarded", "This cluster is not the %s of the run.", role)
	}
	return absent("pending",
		"The run has no receipt yet: its ledger entry is waiting to be signed. Retry in a few seconds.")
}

func (h Handler) receiptContent(
	read storage.Read, runID string, role run.Side, input receipt.Hash,
) (*receipt.Content, error) {
	var content *facts.Content
	err := h.services.Store.View(h.Context(), read, func(s storage.Snapshot) (err error) {
		content, err = facts.ReadContent(s, h.Auth.TenantID, runID, role, input.String())
		return err
	})
	if fault.Is(err, fault.NotFound) {
		return nil, fault.New(fault.NotFound,
			"Cannot include the run's content in the receipt: the run has been deleted; "+
				"request the receipt without content.").
			With("reason", "content_deleted")
	}
	if err != nil {
		return nil, err
	}
	shown := &receipt.Content{Salt: content.Salt, Output: string(content.Output)}
	if content.Input != nil {
		shown.Input = new(string(content.Input))
	}
	return shown, nil
}

// receiptFilter returns the tenant and the filter that the query of a list of receipts names.
func (h Handler) receiptFilter() (tenantID string, f ledger.Filter, err error) {
	q := h.Query
	tenantID, f = cmp.Or(q.Get("tenant_id"), h.Auth.TenantID), ledger.Filter{
		Organization: q.Get("organization"), AgentID: q.Get("agent_id"), Month: receipt.Month(q.Get("month")),
		State: receipt.State(q.Get("state")), Role: ledger.Role(q.Get("role")),
	}
	switch {
	case q.Has("month") && !f.Month.Valid():
		err = fault.Invalid("month", "month must be a year and a month, such as 2026-12.")
	case q.Has("state") && !slices.Contains(receipt.States(), f.State):
		err = fault.Invalid("state", "state must be one of %s.", receipt.States())
	case q.Has("role") && f.Role != ledger.Origin && f.Role != ledger.Executor:
		err = fault.Invalid("role", "role must be origin or executor.")
	case q.Has("agent_id"):
		err = request.ValidID("agent_id", f.AgentID)
	}
	if q.Has("tenant_id") {
		err = cmp.Or(err, request.ValidID("tenant_id", q.Get("tenant_id")), h.Auth.Views(tenantID))
	}
	return tenantID, f, err
}

// ListReceipts responds with the receipts of a tenant's runs, and with the tenant's lines that are
// on no page.
func (h Handler) ListReceipts() error {
	read, cursor, limit, err := h.Page()
	if err != nil {
		return err
	}
	tenantID, filter, err := h.receiptFilter()
	if err != nil {
		return err
	}
	after, err := tenancy.ParseCursor(cursor, tenantID, "receipts", "")
	if err != nil {
		return err
	}
	records, next, err := h.services.Ledger.Lines(h.Context(), read, tenantID, filter, after, limit)
	if err != nil {
		return err
	}
	var unsigned []receipt.Summary
	for _, r := range records {
		if r.Page == nil {
			line := r.Ledger.Parties().Summarize(&r.Line)
			line.State = r.State
			unsigned = append(unsigned, line)
		}
	}
	records = slices.DeleteFunc(records, func(r ledger.Record) bool { return r.Page == nil })
	positions := map[*receipt.Page][]int{}
	for _, r := range records {
		positions[r.Page] = append(positions[r.Page], r.Position)
	}
	receipts := make([]receipt.Receipt, len(records))
	ofPage := map[*receipt.Page][]receipt.Receipt{} // so that each page's tree is built once
	for i, r := range records {
		if ofPage[r.Page] == nil {
			if ofPage[r.Page], err = r.Page.Receipts(r.Certificates, positions[r.Page]...); err != nil {
				return err
			}
		}
		receipts[i], ofPage[r.Page] = ofPage[r.Page][0], ofPage[r.Page][1:]
	}
	return h.Reply(http.StatusOK, reply.List("receipts", receipts), reply.List("unsigned_lines", unsigned),
		reply.Cursor(tenancy.Cursor(tenantID, "receipts", "", next)))
}
