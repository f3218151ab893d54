package metrics

import (
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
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

// labelOf returns the label of a tenant. The caller holds m.tenants.mu, also while it uses the label
// for a series, which could otherwise outlast the label.
func (m *Metrics) labelOf(tenantID string) string {
	l := &m.tenants
	outdated := len(l.own) < ownTenants || time.Since(l.at) > time.Minute
	if !l.own[tenantID] && l.list != nil && outdated {
		if first, err := l.list(ownTenants); err == nil {
			m.replaceOwn(first)
		}
	}

	if l.own[tenantID] {
		return tenantID
	}
	return other
}

// replaceOwn gives labels to the first tenants, and deletes the series of those that have lost theirs.
func (m *Metrics) replaceOwn(first []tenancy.Tenant) {
	l := &m.tenants
	former := l.own
	l.own = make(map[string]bool, len(first))
	l.at = time.Now()
	for i := range first {
		l.own[first[i].ID] = true
	}

	for tenantID := range former {
		if !l.own[tenantID] {
			m.tenantRuns.DeletePartialMatch(prometheus.Labels{"tenant": tenantID})
			m.tenantToolCalls.DeletePartialMatch(prometheus.Labels{"tenant": tenantID})
			delete(l.tools, tenantID)
		}
	}
}

// TenantLabel returns the label of a tenant's time series.
func (m *Metrics) TenantLabel(tenantID string) string {
	m.tenants.mu.Lock()
	defer m.tenants.mu.Unlock()
	return m.labelOf(tenantID)
}

// tenantRun counts a run that has ended.
func (m *Metrics) tenantRun(tenantID string, status run.Status) {
	m.tenants.mu.Lock()
	defer m.tenants.mu.Unlock()

	tenant := m.labelOf(tenantID)
	for _, known := range finalStatuses {
		m.tenantRuns.WithLabelValues(tenant, string(known))
	}
	m.tenantRuns.WithLabelValues(tenant, string(status)).Inc()
}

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

	l := &m.tenants
	l.mu.Lock()
	defer l.mu.Unlock()

	tenant := m.labelOf(tenantID)
	tool := call.ToolID
	switch own := l.tools[tenant]; {
	case slices.Contains(own, tool):
	case outcome == "ok" || tenant == other || len(own) == ownTools:
		tool = other
	default:
		l.tools[tenant] = append(own, tool)
	}
	m.tenantToolCalls.WithLabelValues(tenant, tool, outcome).Inc()
}
