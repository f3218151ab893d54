package client_test

import (
	"encoding/json"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/tenancy"
)

// TestQuotas checks that the limits that have no fields in Quotas.Runs and Quotas.Storage are sent and read among the others.
func TestQuotas(t *testing.T) {
	var q client.Quotas
	q.Runs.MaxConcurrentRuns, q.MaxWaitingRuns, q.MaxFileBytes = new(int64(3)), new(int64(9_007_199_254_740_993)), new(int64(5))
	raw, err := json.Marshal(map[string]any{"q": q})
	if err != nil {
		t.Fatal(err)
	}
	var server struct{ Q tenancy.Quotas }
	if err := json.Unmarshal(raw, &server); err != nil || *server.Q.Runs.MaxWaitingRuns != *q.MaxWaitingRuns || *server.Q.Runs.MaxConcurrentRuns != 3 || *server.Q.Storage.MaxFileBytes != 5 {
		t.Errorf("the server reads %s, %v", raw, err)
	}
	var back struct{ Q client.Quotas }
	if err := json.Unmarshal(raw, &back); err != nil {
		t.Fatal(err)
	}
	q.Explicit = client.QuotaFields{MaxConcurrentRuns: true, MaxWaitingRuns: true, MaxFileBytes: true}
	if diff := cmp.Diff(q, back.Q); diff != "" {
		t.Error(diff)
	}

	for want, most := range map[string]client.Opt[*int64]{
		`{}`:                                 {},
		`{"runs":{"max_waiting_runs":null}}`: client.Some[*int64](nil),
		`{"runs":{"max_waiting_runs":7}}`:    client.Some(new(int64(7))),
	} {
		raw, err := json.Marshal(client.QuotasUpdate{MaxWaitingRuns: most})
		if err != nil || string(raw) != want {
			t.Errorf("%s, want %s, %v", raw, want, err)
		}
		var back client.QuotasUpdate
		if err := json.Unmarshal(raw, &back); err != nil || back.MaxWaitingRuns.IsZero() != most.IsZero() {
			t.Errorf("%s is read as %+v, %v", raw, back, err)
		}
	}
}
