package api

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/agent/toolauth"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

const (
	// failureMemory is how long a failure counts that can't be tested again without side effects.
	failureMemory = time.Hour
	// probeTimeout ends before a peer's check stops waiting.
	probeTimeout = 3 * time.Second
)

// cannotServe reports whether the calling peer's runs of an agent are known to fail. Runs are
// accepted regardless, so that a successful one can show the repair.
func (c *call) cannotServe(tenantID, agentID string) bool {
	ctx, o := c.ctx(), &c.s.o
	auth := &tenancy.Auth{TenantID: tenantID, Principal: tenancy.Principal{ID: "health-check", Type: tenancy.Service}}
	tenant, noTenant := o.Tenants.Tenant(ctx, tenantID)
	a, _, noAgent := o.Catalog.GetAgent(ctx, storage.Read{}, tenantID, agentID)
	recent, noRuns := o.RunQueries.RecentFailures(ctx, tenantID, agentID, c.peer.peering.ID)
	remote, err := o.Placement.RemoteAgent(ctx, auth, agentID)
	switch {
	case cmp.Or(noTenant, noAgent, noRuns, err) != nil:
		return false
	case c.toolFails(a, recent):
		return true
	case remote != nil: // an agent that a route passes on needs no model, ruleset or tool
		return false
	case a.OnlyTool == "":
		caller := model.Caller{Auth: auth, Tenant: tenant, AgentID: agentID, PolicyID: a.PolicyID, Exempt: true}
		return c.modelFails(caller, a, recent.Model)
	}
	if _, _, err = o.Catalog.GetTool(ctx, storage.Read{}, tenantID, a.OnlyTool); err == nil && a.PolicyID != "" {
		_, _, err = o.Rulesets.Get(ctx, storage.Read{}, tenantID, a.PolicyID)
	}
	return fault.Is(err, fault.NotFound)
}

// lacksBudget reports whether a grant's budget has no room for a run of one offer. Capabilities say
// so only when it has none for any agent.
func (c *call) lacksBudget(grant registry.Grant, o registry.OfferSummary) (lacks bool) {
	grant.Agents = []string{o.AgentID}
	p := registry.Peering{ID: c.peer.peering.ID, Exports: []registry.Grant{grant}}
	_ = c.s.o.Store.View(c.ctx(), storage.Read{}, func(r storage.Snapshot) error {
		exhausted, err := p.ExhaustedBudgets(r, []registry.OfferSummary{o}, time.Now())
		lacks = len(exhausted) > 0
		return err
	})
	return lacks
}

// toolFails reports whether a tool, worker or supplier of a has failed last, and nothing was changed since.
func (c *call) toolFails(a *agent.Agent, recent *query.Failures) bool {
	counts := func(r query.Result) bool { return r.FailedSince(a.UpdatedAt) && time.Since(r.At) < failureMemory }
	for toolID, last := range recent.Tools {
		t, _, err := c.s.o.Catalog.GetTool(c.ctx(), storage.Read{}, a.TenantID, toolID)
		if err != nil || t.Kind == "builtin" || !counts(last) || !last.FailedSince(t.UpdatedAt) {
			continue
		}
		login := c.s.o.ToolLogins.Status(c.ctx(), t, "")
		if last.Error.Details[agent.LoginRequired] == nil || login == nil || login.State != toolauth.Valid {
			return true
		}
	}
	return counts(recent.Outside)
}

// modelFails reports whether a's model or ruleset is missing, or its model fails. After a failure of the
// agent or its backend, a short call tells a lasting fault from a repaired one and from a bad request.
func (c *call) modelFails(caller model.Caller, a *agent.Agent, last query.Result) bool {
	probe := &model.ChatRequest{
		ModelRef: a.ModelRef, MaxOutputTokens: new(int64(16)),
		Messages: []model.Message{{Role: "user", Content: "Answer with the word OK."}},
	}
	plan, err := c.s.o.Models.Explain(c.ctx(), caller, probe)
	if err != nil || len(plan.Decision.Candidates) == 0 {
		return fault.Is(err, fault.NotFound)
	}

	var failedAt time.Time
	if o := c.backendOutcomes()[plan.Decision.Candidates[0].Backend]; o.Failure != "" {
		failedAt = o.At
	}
	if last.FailedSince(failedAt) && time.Since(last.At) < failureMemory {
		failedAt = last.At
	}
	return !failedAt.IsZero() && c.s.probes.fails(a.TenantID+"/"+a.ID, failedAt, func() bool {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(c.ctx()), probeTimeout)
		defer cancel()
		_, err := c.s.o.Models.Chat(ctx, caller, probe, nil)
		return err != nil && !fault.Is(err, fault.PolicyBlocked)
	})
}

// modelProbes bounds what peers can make this node spend on probes. The zero value is ready for use.
type modelProbes struct{ byAgent sync.Map }

type modelProbe struct {
	sync.Mutex
	failed      bool
	ended, next time.Time
}

// fails calls probe, unless it has succeeded since failedAt or has just been called. A slow probe may
// have cost tokens, so the pause grows with its duration.
func (m *modelProbes) fails(key string, failedAt time.Time, probe func() (failed bool)) bool {
	entry, _ := m.byAgent.LoadOrStore(key, new(modelProbe))
	p := entry.(*modelProbe)
	p.Lock()
	defer p.Unlock()
	if began := time.Now(); p.failed && began.After(p.next) || !p.failed && failedAt.After(p.ended) {
		p.failed = probe()
		p.ended = time.Now()
		p.next = p.ended.Add(max(time.Second, 10*p.ended.Sub(began)))
	}
	return p.failed
}
