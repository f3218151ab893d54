package node

import (
	"cmp"
	"context"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/webhook"
	"github.com/nexixai/agentos/internal/metric"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

// exhaustedAt is the share from which on a budget counts as used up: calls that might take more than what is left are refused, so the last of it
// is never spent.
const exhaustedAt = 0.95

// tenantMetrics are figures of all tenants, which the store has.
type tenantMetrics struct {
	n *Node

	mu    sync.Mutex
	now   tenantFigures
	until time.Time // when now is outdated
}

type tenantFigures struct {
	tenants    map[string]*tenantFigure // by label
	exhausted  int                      // tenants with a budget that is used up
	deliveries int64                    // of webhooks, that have not ended

	sold, bought map[string]int64 // nano-dollars this month, by organisation
}

type tenantFigure struct {
	activeRuns  float64
	waitingRuns int64
	runBytes    int64
	quotas      map[string]float64 // the share of each limit that is used; the highest, if several tenants have the label
}

func newTenantMetrics(n *Node) *tenantMetrics {
	t := &tenantMetrics{n: n}
	n.labelTenants()
	n.w.metrics.Deliveries.Add("webhooks", func() metric.Delivery {
		d := n.w.webhooks.Figures()
		d.Backlog = t.figures().deliveries
		return d
	})
	return t
}

// labelTenants gives the first tenants labels of their own.
func (n *Node) labelTenants() {
	n.w.metrics.LabelTenants(func(limit int) (first []tenancy.Tenant, err error) {
		first, _, _, err = n.w.directory.ListTenants(context.Background(), storage.Read{Consistency: storage.Stale}, "", limit)
		return first, err
	})
}

func (t *tenantMetrics) collect(set metric.Set) {
	f := t.figures()
	for tenant, one := range f.tenants {
		set("tenant_active_runs", "Run slots that a tenant uses; a run that waits for a person has none.", one.activeRuns, "tenant", tenant)
		set("tenant_waiting_runs", "Runs of a tenant that wait without a slot, for example for a person.",
			float64(one.waitingRuns), "tenant", tenant)
		set("tenant_run_storage_bytes", "Estimated disk space used by a tenant's runs on this node.", float64(one.runBytes), "tenant", tenant)
		for name, used := range one.quotas {
			set("tenant_quota_used_ratio", "Fraction of a tenant's quota that is used.", used, "tenant", tenant, "quota", name)
		}
	}
	unreachable := t.n.federation.peers.UnreachableByOrganization()
	seen := map[string]bool{"": true} // an invitation has no organisation yet
	for _, p := range t.n.cluster.peerings.All() {
		if name := p.Organization; !seen[name] {
			seen[name] = true
			t.n.w.metrics.KnownPeer(name)
			set("peer_unreachable_listeners", "Federation listeners of a peer that don't respond to this node.",
				float64(unreachable[name]), "organization", name)
			set("month_sales_usd", "What a peer was charged this month.", quota.USD(f.sold[name]), "organization", name)
			set("month_purchases_usd", "What a peer has charged this month.", quota.USD(f.bought[name]), "organization", name)
		}
	}
	if own := t.n.o.Organization; !seen[own] && f.sold[own] > 0 { // to customers and departments
		set("month_sales_usd", "What a peer was charged this month.", quota.USD(f.sold[own]), "organization", own)
	}
	set("budgets_exhausted", "Tenants that have used 95 % or more of a budget for models.", float64(f.exhausted))
}

// figures returns the present figures. With many tenants it takes a while to read them, so they are kept for a hundred times as long.
func (t *tenantMetrics) figures() tenantFigures {
	t.mu.Lock()
	defer t.mu.Unlock()
	began := time.Now()
	if began.Before(t.until) {
		return t.now
	}
	now := tenantFigures{tenants: make(map[string]*tenantFigure), sold: map[string]int64{}, bought: map[string]int64{}}
	if err := t.read(&now); err != nil {
		t.n.log.Warn("failed to read tenant metrics", zap.Error(err))
	} else {
		t.now = now
	}
	t.until = time.Now().Add(100 * time.Since(began))
	return t.now
}

func (t *tenantMetrics) read(f *tenantFigures) error {
	ctx, stale := context.Background(), storage.Read{Consistency: storage.Stale}
	for cursor := ""; ; {
		tenants, next, _, err := t.n.w.directory.ListTenants(ctx, stale, cursor, 200)
		if err != nil {
			return err
		}
		err = t.n.w.store.View(ctx, stale, func(r storage.Snapshot) error {
			for i := range tenants {
				if err := t.add(f, r, &tenants[i]); err != nil {
					return err
				}
			}
			return nil
		})
		if cursor = next; err != nil || cursor == "" {
			return err
		}
	}
}

func (t *tenantMetrics) add(f *tenantFigures, r storage.Reader, tenant *tenancy.Tenant) error {
	label := t.n.w.metrics.TenantLabel(tenant.ID)
	one := f.tenants[label]
	if one == nil {
		one = &tenantFigure{quotas: make(map[string]float64)}
		f.tenants[label] = one
	}
	limits, err := quota.Status(r, tenant, time.Now())
	if err != nil {
		return err
	}
	exhausted := false
	for _, l := range limits {
		if l.Name == quota.MaxConcurrentRuns {
			one.activeRuns += l.Used
		}
		if l.Limit != nil && *l.Limit > 0 {
			used := l.Used / *l.Limit
			one.quotas[l.Name] = max(one.quotas[l.Name], used)
			exhausted = exhausted || used >= exhaustedAt && (l.Name == quota.MaxTokens || l.Name == quota.MaxCost)
		}
	}
	if exhausted {
		f.exhausted++
	}

	waiting, err := quota.WaitingRuns(r, tenant.ID)
	if err != nil {
		return err
	}
	one.waitingRuns += waiting

	size, err := t.n.w.replica.Size(run.KeyRange(tenant.ID))
	if err != nil {
		return err
	}
	one.runBytes += size
	open, err := webhook.Open(r, tenant.ID)
	f.deliveries += open
	return cmp.Or(err, quota.AddTrade(r, tenant.ID, time.Now(), f.sold, f.bought))
}
