package admin

import (
	"slices"
	"strings"

	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/tenancy/audit"
)

// omissionWarning accompanies a tenant's audit log that a viewer reads.
const omissionWarning = "The records of memory, files and conversations, and some details, are omitted, " +
	"because they name what the tenant has stored. Only an administrator can read or verify the whole log."

// omittedActions returns the prefixes of the actions that the caller may not read in an audit chain.
func (h Handler) omittedActions(chain string) []string {
	if chain == "" || h.Auth.Administers(chain) == nil {
		return nil
	}
	return []string{"conversation.", "file.", "memory."}
}

// hideDetails removes what a viewer may not read from the records of a tenant's audit log. Only the
// listed kinds of action keep details: other kinds have a webhook's URL, or an error that quotes an
// input.
func hideDetails(records []audit.Record) {
	shown := []string{
		"audit", "backend", "budget", "call", "http", "key", "offer", "policy", "route", "run", "tenant", "tier",
	}

	for i := range records {
		r := &records[i]
		kind, _, _ := strings.Cut(r.Action, ".")
		if !slices.Contains(shown, kind) {
			r.Details = nil
		}

		// A budget's id may contain that of its user, and only some records say whose budget it is.
		delete(r.Details, "budget_id")
		mayBeUsers := r.Details["per"] == nil || r.Details["per"] == "user"
		if mayBeUsers && strings.HasPrefix(r.Resource, "budget/") {
			r.Resource = "budget/***"
			delete(r.Details, "id")
		}

		if address, ok := r.Details["url"].(string); ok {
			r.Details["url"] = reply.MaskedURL(address)
		}

		code := fault.Code(r.Outcome)
		mayQuoteInput := code == fault.PolicyBlocked || code == fault.PayloadTooLarge
		if mayQuoteInput && r.Action == "http.post" { // a peer's run that was refused
			delete(r.Details, "reason")
		}
	}
}
