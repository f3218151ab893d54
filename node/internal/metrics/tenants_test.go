package metrics_test

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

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

	want := []string{"other", "tnt_179", "tnt_stays"}
	if got := namedTenants(t, m); !slices.Equal(got, want) {
		t.Errorf("got the tenants %v, want %v", got, want)
	}
}

// A deleted tenant's series must also go on a node where no run ends.
func TestTenants_SeriesAreDeletedWhileIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := metrics.New("", "", func(string) string { return "" })
		present := []tenancy.Tenant{{ID: "tnt_a"}, {ID: "tnt_deleted"}}
		m.LabelTenants(func(int) ([]tenancy.Tenant, error) { return present, nil })
		for _, tenant := range present {
			m.Run(&run.Assignment{Lease: run.Lease{TenantID: tenant.ID}}, run.Completed)
			m.ToolCall(tenant.ID, &payload.ToolCallCompleted{ToolID: "tool.own"})
		}

		present = present[:1]
		<-time.After(time.Minute + time.Second)
		if got, want := namedTenants(t, m), []string{"other", "tnt_a"}; !slices.Equal(got, want) {
			t.Errorf("got the tenants %v, want %v", got, want)
		}
	})
}

// namedTenants returns the values of the label tenant in a scrape.
func namedTenants(t *testing.T, m *metrics.Metrics) []string {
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

	return slices.Sorted(maps.Keys(named))
}
