package metrics

import (
	"slices"
	"sync"
	"time"

	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/tenancy"
)

// ownTenants is how many tenants have time series of their own: the first by id, which are the same on every node. All others share the
// label "other", so the number of series is bounded.
const ownTenants = 50

// tenantLabels says which label a tenant has.
type tenantLabels struct {
	mu   sync.Mutex
	list func(limit int) ([]tenancy.Tenant, error) // nil before there are any
	own  map[string]bool
	at   time.Time
	// tools are those with a label of their own, by tenant.
	tools map[string][]string
}

// of returns the label of a tenant.
func (l *tenantLabels) of(tenantID string) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.own[tenantID] && l.list != nil && (len(l.own) < ownTenants || time.Since(l.at) > time.Minute) {
		if first, err := l.list(ownTenants); err == nil {
			l.own, l.at = make(map[string]bool, len(first)), time.Now()
			for i := range first {
				l.own[first[i].ID] = true
			}
		}
	}
	if l.own[tenantID] {
		return tenantID
	}
	return other
}

// TenantLabel returns the label of a tenant's time series.
func (m *Metrics) TenantLabel(tenantID string) string { return m.tenants.of(tenantID) }

// LabelTenants gives the tenants that list returns labels of their own. list returns the first ones by id.
func (m *Metrics) LabelTenants(list func(limit int) ([]tenancy.Tenant, error)) {
	m.tenants.mu.Lock()
	defer m.tenants.mu.Unlock()
	m.tenants.list = list
}

// ownTools is how many tools of a tenant have time series of their own: the first that fail on this node.
const ownTools = 20

// tenantToolCall counts a call that says whether its tool works.
func (m *Metrics) tenantToolCall(tenantID string, call *payload.ToolCallCompleted) {
	outcome := "ok"
	if call.Error.OfTool() {
		outcome = "failed"
	} else if call.Error != nil {
		return
	}
	l, tenant, tool := &m.tenants, m.tenants.of(tenantID), call.ToolID
	l.mu.Lock()
	defer l.mu.Unlock()
	switch own := l.tools[tenant]; {
	case slices.Contains(own, tool):
	case outcome == "ok" || tenant == other || len(own) == ownTools:
		tool = other
	default:
		l.tools[tenant] = append(own, tool)
	}
	m.tenantToolCalls.WithLabelValues(tenant, tool, outcome).Inc()
}
