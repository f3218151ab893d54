package metrics_test

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/node/internal/metrics"
	"github.com/nexixai/agentos/tenancy"
)

// Without it, each tenant that was ever among the first would keep its series until a restart.
func TestTenants_SeriesAreDeleted(t *testing.T) {
	m := metrics.New("", "", func(string) string { return "" })
	present := []tenancy.Tenant{{ID: "tnt_stays"}, {}}
	m.LabelTenants(func(int) ([]tenancy.Tenant, error) { return present, nil })

	for i := range 180 {
		present[1].ID = fmt.Sprint("tnt_", i)
		for _, tenant := range present {
			m.Run(&run.Assignment{Lease: run.Lease{TenantID: tenant.ID}}, run.Completed)
			m.ToolCall(tenant.ID, &payload.ToolCallCompleted{ToolID: "tool.own"})
		}
	}

	families, err := m.Registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	named := map[string]bool{}
	for _, family := range families {
		for _, series := range family.GetMetric() {
			for _, label := range series.GetLabel() {
				if label.GetName() == "tenant" {
					named[label.GetValue()] = true
				}
			}
		}
	}

	want := []string{"other", "tnt_179", "tnt_stays"}
	if got := slices.Sorted(maps.Keys(named)); !slices.Equal(got, want) {
		t.Errorf("got the tenants %v, want %v", got, want)
	}
}
