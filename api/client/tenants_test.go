package client_test

import (
	"encoding/json"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/tenancy"
)

// TestTenantUpdate: a member that is left out, one that is null and one with a value are encoded differently, as the server
// expects.
func TestTenantUpdate(t *testing.T) {
	u := client.TenantUpdate{Name: client.Some("New")}
	u.Quotas.Runs.MaxConcurrentRuns = client.Some[*int64](nil)
	u.Quotas.Models.MaxTokensPerRequest = client.Some(new(int64))
	u.Entitlements.ToolIDsAllowed = client.Some([]string{})
	raw, err := json.Marshal(u)
	if err != nil {
		t.Fatal(err)
	}
	want := `{"name":"New","entitlements":{"tool_ids_allowed":[]},"quotas":{"runs":{"max_concurrent_runs":null},"models":{"max_tokens_per_request":0}}}`
	if diff := cmp.Diff(want, string(raw)); diff != "" {
		t.Error(diff)
	}
	var server tenancy.TenantUpdate
	if err := json.Unmarshal(raw, &server); err != nil || !server.Quotas.Runs.MaxConcurrentRuns.Set || server.Quotas.Runs.MaxConcurrentRuns.Value != nil || server.Quotas.Runs.RunCreateQPS.Set {
		t.Errorf("the server reads %+v, %v", server, err)
	}
	var back client.TenantUpdate
	if err := json.Unmarshal(raw, &back); err != nil {
		t.Fatal(err)
	}
	if again, err := json.Marshal(back); err != nil || string(again) != want {
		t.Errorf("read back it is %s, %v", again, err)
	}
}
