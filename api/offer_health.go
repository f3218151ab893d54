package api

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/agent/toolauth"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model/route"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

const (
	// failureMemory is how long a failure counts that isn't tested again.
	failureMemory = time.Hour
	// healthTimeout limits the judgement of a list of offers, for which a peer waits 5 s.
	healthTimeout = 2 * time.Second
	// reportedFailuresFor is how long polls reuse what was read about the latest runs and calls.
	reportedFailuresFor = 10 * time.Second
	// judgedAtOnce offers are judged concurrently, because one may wait for a backend's list of models.
	judgedAtOnce = 8
)

// healthDepth is how much a judgement of offers may cost.
type healthDepth int

const (
	// forPoll is like forList, but reuses what earlier polls have read about runs and calls.
	forPoll healthDepth = iota
	// forList uses what the cluster already knows.
	forList
	// withProbe also makes a test call to a model that has failed.
	withProbe
)

// sale is one of this cluster's offers, with the grant under which it runs.
type sale struct {
	peeringID string
	grant     registry.Grant
	offer     *registry.OfferSummary
	// buyerID is the buyer's id in the seller's budgets.
	buyerID string
}

func newSale(p *registry.Peering, grant registry.Grant, o *registry.OfferSummary) sale {
	origin := run.Origin{PeeringID: p.ID, Organization: p.Organization, TenantID: grant.TenantID}
	return sale{peeringID: p.ID, grant: grant, offer: o, buyerID: origin.BuyerID()}
}

// healthMemory is what a node keeps between judgements. The zero value is ready for use.
type healthMemory struct {
	probes        modelProbes
	failures      recentValues[[3]string, *query.Failures] // by tenant, agent and peering
	outcomes      recentValues[struct{}, map[string]route.Outcome]
	missingModels recentValues[missingModel, bool]
}

// healthCheck judges the offers of one request.
type healthCheck struct {
	*Server
	depth    healthDepth
	outcomes func() map[string]route.Outcome
}

// sellingTenant is what the offers of one tenant have in common.
type sellingTenant struct {
	*tenancy.Tenant
	auth *tenancy.Auth
	// passedOn are the agents whose runs a route sends to a supplier.
	passedOn map[string]bool
	// budgets are the tenant's own budgets for models.
	budgets []quota.Budget
}

// judgeSales sets Unavailable in each offer whose health can be found out. Runs are accepted regardless, so
// that a successful one can show the repair.
func (c *call) judgeSales(ctx context.Context, depth healthDepth, sales []sale) {
	if depth != withProbe {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, healthTimeout)
		defer cancel()
	}

	h := &healthCheck{Server: c.s, depth: depth, outcomes: sync.OnceValue(c.backendOutcomes)}
	if depth == forPoll { // the outcomes cost a call to each member
		h.outcomes = sync.OnceValue(func() map[string]route.Outcome {
			outcomes, ok := c.s.health.outcomes.get(struct{}{})
			if !ok {
				outcomes = c.backendOutcomes()
				c.s.health.outcomes.put(struct{}{}, outcomes, reportedFailuresFor)
			}
			return outcomes
		})
	}

	var judging errgroup.Group
	judging.SetLimit(judgedAtOnce)

	tenants := make(map[string]*sellingTenant)
	for _, s := range sales {
		tenant, known := tenants[s.grant.LocalTenantID]
		if !known {
			tenant, _ = h.readTenant(ctx, s.grant.LocalTenantID)
			tenants[s.grant.LocalTenantID] = tenant
		}
		if tenant == nil {
			continue
		}

		judging.Go(func() error {
			if unavailable, err := h.cannotServe(ctx, tenant, s); err == nil {
				s.offer.Unavailable = &unavailable
			}
			return nil
		})
	}
	_ = judging.Wait()
}

func (h *healthCheck) readTenant(ctx context.Context, tenantID string) (*sellingTenant, error) {
	tenant, err := h.o.Tenants.Tenant(ctx, tenantID)
	if err != nil {
		return nil, err
	}

	t := &sellingTenant{
		Tenant:   tenant,
		auth:     &tenancy.Auth{TenantID: tenantID, Principal: tenancy.Principal{ID: "health-check", Type: tenancy.Service}},
		passedOn: make(map[string]bool),
	}

	remote, err := h.o.Placement.RemoteAgents(ctx, t.auth)
	if err != nil {
		return nil, err
	}
	for i := range remote {
		t.passedOn[remote[i].AgentID] = true
	}

	err = h.o.Store.View(ctx, storage.Read{}, func(r storage.Snapshot) (err error) {
		t.budgets, err = quota.Budgets(r, tenant, time.Now())
		return err
	})
	if err != nil {
		return nil, err
	}
	return t, nil
}

// cannotServe reports whether the buyer's runs of an offer are known to fail.
func (h *healthCheck) cannotServe(ctx context.Context, t *sellingTenant, s sale) (bool, error) {
	if refused, err := h.grantRefuses(ctx, s); refused || err != nil {
		return refused, err
	}

	a, _, err := h.o.Catalog.GetAgent(ctx, storage.Read{}, t.ID, s.offer.AgentID)
	if err != nil {
		return false, err
	}
	if a.Status == agent.Inactive || t.Status != tenancy.Active {
		return true, nil
	}

	recent, err := h.recentFailures(ctx, a, s.peeringID)
	if err != nil {
		return false, err
	}
	if h.toolFails(ctx, a, recent) {
		return true, nil
	}

	// An agent that a route passes on needs no model, ruleset or tool.
	if passedOn, err := h.passesOn(ctx, t, a.ID); passedOn || err != nil {
		return false, err
	}

	if a.OnlyTool == "" {
		return h.modelFails(ctx, t, s.buyerID, a, recent.Model)
	}

	_, _, err = h.o.Catalog.GetTool(ctx, storage.Read{}, t.ID, a.OnlyTool)
	if err == nil && a.PolicyID != "" {
		_, _, err = h.o.Rulesets.Get(ctx, storage.Read{}, t.ID, a.PolicyID)
	}
	if fault.Is(err, fault.NotFound) {
		return true, nil
	}
	return false, err
}

// passesOn reports whether a route sends an agent's runs to a supplier. Only a check with probes waits for
// the poll of an idle supplier: two brokers that poll each other must not wait for each other.
func (h *healthCheck) passesOn(ctx context.Context, t *sellingTenant, agentID string) (bool, error) {
	if t.passedOn[agentID] || h.depth != withProbe {
		return t.passedOn[agentID], nil
	}

	remote, err := h.o.Placement.RemoteAgent(ctx, t.auth, agentID)
	return remote != nil, err
}

// grantRefuses reports whether the grant's limits leave no room for a run of the offer. Capabilities name
// an exhausted budget only when it has no room for any agent.
func (h *healthCheck) grantRefuses(ctx context.Context, s sale) (refuses bool, err error) {
	g := s.grant
	if g.Quotas == nil {
		return false, nil
	}

	noRuns := g.Quotas.MaxConcurrentRuns != nil && *g.Quotas.MaxConcurrentRuns == 0
	belowFee := g.MaxRunCost() != nil && quota.NUSD(*g.MaxRunCost()) < int64(s.offer.At(time.Now()).Terms.Fee)
	if noRuns || belowFee || g.Budget() == nil {
		return noRuns || belowFee, nil
	}

	g.Agents = []string{s.offer.AgentID}
	p := registry.Peering{ID: s.peeringID, Exports: []registry.Grant{g}}
	err = h.o.Store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		exhausted, err := p.ExhaustedBudgets(r, []registry.OfferSummary{*s.offer}, time.Now())
		refuses = len(exhausted) > 0
		return err
	})
	return refuses, err
}

func (h *healthCheck) recentFailures(ctx context.Context, a *agent.Agent, peeringID string) (*query.Failures, error) {
	key := [3]string{a.TenantID, a.ID, peeringID}
	if recent, ok := h.health.failures.get(key); ok && h.depth == forPoll {
		return recent, nil
	}

	recent, err := h.o.RunQueries.RecentFailures(ctx, a.TenantID, a.ID, peeringID)
	if err == nil {
		h.health.failures.put(key, recent, reportedFailuresFor)
	}
	return recent, err
}

// toolFails reports whether a tool, worker or supplier of a has failed last, and nothing was changed since.
func (h *healthCheck) toolFails(ctx context.Context, a *agent.Agent, recent *query.Failures) bool {
	counts := func(r query.Result) bool { return r.FailedSince(a.UpdatedAt) && time.Since(r.At) < failureMemory }
	for toolID, last := range recent.Tools {
		if !counts(last) {
			continue
		}

		t, _, err := h.o.Catalog.GetTool(ctx, storage.Read{}, a.TenantID, toolID)
		if err != nil || t.Kind == "builtin" || !last.FailedSince(t.UpdatedAt) {
			continue
		}

		login := h.o.ToolLogins.Status(ctx, t, "")
		if last.Error.Details[agent.LoginRequired] == nil || login == nil || login.State != toolauth.Valid {
			return true
		}
	}
	return counts(recent.Outside)
}
