package api_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/nexixai/agentos/api"
	"github.com/nexixai/agentos/model/provider/builtin"
	"github.com/nexixai/agentos/model/route"
	"github.com/nexixai/agentos/tenancy"
)

// The cluster's status names a member only while that member can't reach a backend, even if the member
// has made no call since an outage. One tenant's failures are no warning about the cluster.
func TestCluster_BackendWarnings(t *testing.T) {
	t.Parallel()
	circuit := route.ModelOutcome{Model: "m", At: time.Now(), Failure: "the server returns errors", TenantID: "tnt_b"}

	for name, c := range map[string]struct {
		remembered, rechecked route.Outcome
		want                  []any
	}{
		"an outage that has ended": {remembered: route.Outcome{Unreachable: true}},
		"one tenant's circuit":     {rechecked: route.Outcome{Models: []route.ModelOutcome{circuit}}},
		"an outage that lasts": {
			remembered: route.Outcome{Unreachable: true},
			rechecked:  route.Outcome{Unreachable: true},
			want:       []any{"The model backend builtin is unhealthy: The member stk_b can't reach the backend."},
		},
	} {
		w := newWorld(t, func(o *api.Options) {
			o.BackendOutcomes = func(_ context.Context, thorough bool) map[string]map[string]route.Outcome {
				outcome := c.remembered
				if thorough {
					outcome = c.rechecked
				}
				return map[string]map[string]route.Outcome{"stk_a": nil, "stk_b": {builtin.Name: outcome}}
			}
		})
		root, _ := w.key("tnt_a", tenancy.RolePlatformAdmin)

		status := w.want(200, request{method: "GET", path: "/v1/admin/cluster", key: root})
		got, _ := status.body["cluster"].(map[string]any)["warnings"].([]any)
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got the warnings %q, want %q", name, got, c.want)
		}
	}
}
