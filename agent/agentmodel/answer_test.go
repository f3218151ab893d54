package agentmodel

import (
	"testing"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
)

// A seller withholds the id of its budget, but says when the budget resets.
func TestFailureOf_SellersBudget(t *testing.T) {
	const want = "2027-02-01T00:00:00Z"
	exhausted := &run.Error{Code: string(fault.QuotaExceeded), Details: map[string]any{"peer": "acme", "resets_at": want}}

	got := fault.Of(failureOf(&run.Run{Error: exhausted}, "acme"))
	if got.Code != fault.InvalidRequest || got.Details["resets_at"] != want {
		t.Errorf("got %s with %v, want invalid_request with resets_at %s", got.Code, got.Details, want)
	}
}
