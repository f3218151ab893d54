package offerhealth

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
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/backend"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/model/route"
	"github.com/nexixai/agentos/peer/placement"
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

// Depth is how much a judgement of offers may cost.
type Depth int

// The depths of a judgement.
const (
	// ForPoll is like ForList, but reuses what earlier polls have read about runs and calls.
	ForPoll Depth = iota
	// ForList uses what the cluster already knows.
	ForList
	// WithProbe also makes a test call to a model that has failed.
	WithProbe
)

// Sale is one of this cluster's offers. NewSale adds the grant under which it runs.
type Sale struct {
	PeeringID string
	Offer     *registry.OfferSummary

	grant registry.Grant
	// buyerID is the buyer's id in the seller's budgets.
	buyerID string
}

// NewSale returns a Sale that can be judged.
func NewSale(p *registry.Peering, grant registry.Grant, o *registry.OfferSummary) Sale {
	origin := run.Origin{PeeringID: p.ID, Organization: p.Organization, TenantID: grant.TenantID}
	return Sale{PeeringID: p.ID, Offer: o, grant: grant, buyerID: origin.BuyerID()}
}

// Tenants looks up tenants.
type Tenants interface {
	Tenant(ctx context.Context, tenantID string) (*tenancy.Tenant, error)
}

// Models is the model gateway.
type Models interface {
	Models(ctx context.Context, t *tenancy.Tenant) ([]model.Info, error)
	Explain(ctx context.Context, caller model.Caller, req *model.ChatRequest) (*model.Explanation, error)
	Chat(ctx context.Context, caller model.Caller, req *model.ChatRequest, sink func(model.Delta) error) (*model.ChatResult, error)
}

// Options configures a Judge. All fields are required.
type Options struct {
	Store      storage.Store
	Tenants    Tenants
	Catalog    *agent.Catalog
	Runs       *query.Service
	ToolLogins *toolauth.Service
	Models     Models
	Backends   *backend.Backends
	Rulesets   *policy.Rulesets
	Placement  *placement.Placer
	// Outcomes returns the last outcomes of the backends in the cluster. It costs a call to each member.
	Outcomes func(context.Context) map[string]route.ClusterOutcome
}

// Judge judges offers, and keeps what later judgements can reuse. It is safe for concurrent use.
type Judge struct {
	o Options

	probes         modelProbes
	failures       recentValues[query.Purchase, *query.Failures]
	polledOutcomes recentValues[struct{}, map[string]route.ClusterOutcome]
	missingModels  recentValues[missingModel, bool]
}

// New returns a Judge.
func New(o Options) *Judge { return &Judge{o: o} }

// check judges the offers of one request.
type check struct {
	*Judge
	depth    Depth
	outcomes func() map[string]route.ClusterOutcome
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

// Mark sets Unavailable in each offer whose health can be found out. Runs are accepted regardless, so
// that a successful one can show the repair.
func (j *Judge) Mark(ctx context.Context, depth Depth, sales []Sale) {
	if depth != WithProbe {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, healthTimeout)
		defer cancel()
	}

	h := &check{Judge: j, depth: depth}
	h.outcomes = sync.OnceValue(func() map[string]route.ClusterOutcome { return h.readOutcomes(ctx) })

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
				s.Offer.Unavailable = &unavailable
			}
			return nil
		})
	}
	_ = judging.Wait()
}

func (h *check) readOutcomes(ctx context.Context) map[string]route.ClusterOutcome {
	ctx = context.WithoutCancel(ctx) // polls share the result, so it must be whole
	if h.depth != ForPoll {
		return h.o.Outcomes(ctx)
	}

	outcomes, ok := h.polledOutcomes.get(struct{}{})
	if !ok {
		outcomes = h.o.Outcomes(ctx)
		h.polledOutcomes.put(struct{}{}, outcomes, reportedFailuresFor)
	}
	return outcomes
}

func (h *check) readTenant(ctx context.Context, tenantID string) (*sellingTenant, error) {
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
func (h *check) cannotServe(ctx context.Context, t *sellingTenant, s Sale) (bool, error) {
	if refused, err := h.grantRefuses(ctx, s); refused || err != nil {
		return refused, err
	}

	a, _, err := h.o.Catalog.GetAgent(ctx, storage.Read{}, t.ID, s.Offer.AgentID)
	if err != nil {
		return false, err
	}
	if a.Status == agent.Inactive || t.Status != tenancy.Active {
		return true, nil
	}

	recent, err := h.recentFailures(ctx, query.Purchase{TenantID: a.TenantID, AgentID: a.ID, PeeringID: s.PeeringID, BuyerID: s.buyerID})
	if err != nil {
		return false, err
	}
	if h.toolFails(ctx, a, recent) {
		return true, nil
	}

	// An agent that a route passes on needs no model, ruleset or tool.
	if s.Offer.At(time.Now()).Terms.Subcontracts {
		if passedOn, err := h.passesOn(ctx, t, a.ID); passedOn || err != nil {
			return false, err
		}
	} else if h.o.Placement.NeedsSupplier(ctx, a) {
		return true, nil
	}

	if a.OnlyTool == "" {
		return h.modelFails(ctx, t, s.buyerID, a, recent)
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
func (h *check) passesOn(ctx context.Context, t *sellingTenant, agentID string) (bool, error) {
	if t.passedOn[agentID] || h.depth != WithProbe {
		return t.passedOn[agentID], nil
	}

	remote, err := h.o.Placement.RemoteAgent(ctx, t.auth, agentID)
	return remote != nil, err
}

// grantRefuses reports whether the grant's limits leave no room for a run of the offer. Capabilities name
// an exhausted budget only when it has no room for any agent.
func (h *check) grantRefuses(ctx context.Context, s Sale) (bool, error) {
	verdict, err := h.GrantRefusal(ctx, s)
	return verdict != nil, err
}

// GrantRefusal returns why the grant's limits leave no room for a run of the offer, or nil.
func (j *Judge) GrantRefusal(ctx context.Context, s Sale) (verdict *run.Verdict, err error) {
	g := s.grant
	switch {
	case g.Quotas == nil:
		return nil, nil
	case g.Quotas.MaxConcurrentRuns != nil && *g.Quotas.MaxConcurrentRuns == 0:
		return &run.Verdict{Code: run.VerdictGrantLimit, Message: "The grant allows no concurrent runs."}, nil
	case g.MaxRunCost() != nil && quota.NUSD(*g.MaxRunCost()) < int64(s.Offer.At(time.Now()).Terms.Fee):
		return &run.Verdict{Code: run.VerdictGrantLimit, Message: "The grant's limit on the cost of a run is below the price."}, nil
	case g.Budget() == nil:
		return nil, nil
	}

	g.Agents = []string{s.Offer.AgentID}
	p := registry.Peering{ID: s.PeeringID, Exports: []registry.Grant{g}}
	err = j.o.Store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		exhausted, err := p.ExhaustedBudgets(r, []registry.OfferSummary{*s.Offer}, time.Now())
		if len(exhausted) > 0 {
			resetsAt := exhausted[0].ResetsAt.UTC().Format(time.RFC3339)
			verdict = &run.Verdict{
				Code:    run.VerdictBudgetExhausted,
				Message: "Another run would exceed the grant's budget, which resets at " + resetsAt + ".",
			}
		}
		return err
	})
	return verdict, err
}

func (h *check) recentFailures(ctx context.Context, key query.Purchase) (*query.Failures, error) {
	if recent, ok := h.failures.get(key); ok && h.depth == ForPoll {
		return recent, nil
	}

	recent, err := h.o.Runs.RecentFailures(ctx, key)
	if err == nil {
		h.failures.put(key, recent, reportedFailuresFor)
	}
	return recent, err
}

// toolFails reports whether a tool, worker or supplier of a has failed last, and nothing was changed since.
func (h *check) toolFails(ctx context.Context, a *agent.Agent, recent *query.Failures) bool {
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

// MarkStored is Mark for sales that have only the peering's id and the offer. It reads their grants
// from the store, and returns the sales that have a grant.
func (j *Judge) MarkStored(ctx context.Context, depth Depth, sales []Sale) (granted []Sale) {
	if len(sales) == 0 {
		return nil
	}

	_ = j.o.Store.View(ctx, storage.Read{}, func(r storage.Snapshot) error { // or the health stays unknown
		var p registry.Peering
		for _, s := range sales {
			if p.ID != s.PeeringID {
				p, _ = registry.GetPeering(r, s.PeeringID)
			}
			if grant, ok := p.Export(s.Offer.TenantID); ok {
				granted = append(granted, NewSale(&p, grant, s.Offer))
			}
		}
		return nil
	})
	j.Mark(ctx, depth, granted)
	return granted
}

// UnacceptedOffers returns the offers of a peer that this cluster's routes have to accept again.
func (j *Judge) UnacceptedOffers(ctx context.Context, p *registry.Peering) []registry.UnacceptedOffer {
	return j.o.Placement.UnacceptedOffers(ctx, p)
}
