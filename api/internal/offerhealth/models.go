package offerhealth

import (
	"context"
	"hash/fnv"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy/budget"
	"github.com/nexixai/agentos/tenancy/quota"
)

const (
	// probeTimeout ends before a peer's check stops waiting.
	probeTimeout = 3 * time.Second
	// missingModelFor is how long lists and polls don't look for a missing model again.
	missingModelFor = time.Minute
)

// missingModel is a model that a tenant lacked while its list of models had a certain hash.
type missingModel struct {
	tenantID, ref string
	models        uint64
}

// modelFails reports whether a's model or ruleset is missing, a budget has no room for a call, or its model
// fails. After a failure of the agent or its backend, a probe tells a lasting fault from a repaired one and
// from a bad request.
func (h *check) modelFails(
	ctx context.Context, t *sellingTenant, buyerID string, a *agent.Agent, recent *query.Failures,
) (bool, error) {
	caller := model.Caller{Auth: t.auth, Tenant: t.Tenant, AgentID: a.ID, PolicyID: a.PolicyID, Exempt: true}
	probe := &model.ChatRequest{
		ModelRef: a.ModelRef, MaxOutputTokens: new(int64(16)),
		Messages: []model.Message{{Role: "user", Content: "Answer with the word OK."}},
	}
	plan, err := h.planFor(ctx, caller, probe)
	if err != nil {
		return false, err
	}
	if plan == nil || len(plan.Decision.Candidates) == 0 {
		return true, nil
	}

	if exceeds, err := h.exceedsBudget(ctx, t, buyerID, plan); exceeds || err != nil {
		return exceeds, err
	}

	candidates := plan.Decision.Candidates
	outcome := h.outcomes()[candidates[0].Backend]
	var failedAt time.Time
	if outcome.FailsRuns() {
		failedAt = outcome.At
	}

	last := recent.Model
	agentFailed := last.FailedSince(failedAt) && time.Since(last.At) < failureMemory
	if agentFailed {
		failedAt = last.At
	}

	unanswered := recent.Unanswered != nil && time.Since(recent.Unanswered.Last) < failureMemory
	if unanswered && recent.Unanswered.Last.After(failedAt) {
		failedAt = recent.Unanswered.Last
	}
	if failedAt.IsZero() {
		return false, nil
	}

	key := a.TenantID + "/" + a.ID
	if h.depth == WithProbe {
		return h.probes.fails(key, failedAt, func() bool {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), probeTimeout)
			defer cancel()
			_, err := h.o.Models.Chat(ctx, caller, probe, nil)
			return err != nil && !fault.Is(err, fault.PolicyBlocked)
		}), nil
	}

	// A change may be the repair. Buyers avoid a marked offer, so no run would show that.
	changedAt := h.lastChange(ctx, a, candidates[0].Backend)

	probed := h.probes.last(key)
	if probed.ended.After(failedAt) && probed.ended.After(changedAt) {
		return probed.failed && time.Since(probed.ended) < failureMemory, nil
	}

	if unanswered && recent.Unanswered.First.After(changedAt) {
		return true, nil
	}

	// Without a probe, a call that the backend has rejected doesn't count: one buyer's input could otherwise
	// mark the offer for all.
	mayAnswer := func(m model.Info) bool {
		o := h.outcomes()[m.Backend]
		return !o.FailsRuns() || time.Since(o.At) >= failureMemory
	}
	allFailed := !slices.ContainsFunc(candidates, mayAnswer)
	failedAsDefined := agentFailed && last.At.After(changedAt)
	noAnswerSince := failedAsDefined && recent.ModelMarks && outcome.At.IsZero() // as after a restart
	return allFailed || noAnswerSince, nil
}

// exceedsBudget reports whether the tenant's budget, or its budget for the buyer, has no room even for the
// short call of a plan. Calls are refused before a budget is spent entirely, and a free model needs no money.
func (h *check) exceedsBudget(
	ctx context.Context, t *sellingTenant, buyerID string, plan *model.Explanation,
) (exceeds bool, err error) {
	for _, b := range t.budgets {
		needed := plan.Reservation.CostUSD
		if b.Unit == "tokens" {
			needed = float64(max(plan.Reservation.Tokens, 1))
		}
		if needed > max(b.Limit-b.Spent, 0) {
			return true, nil
		}
	}

	err = h.o.Store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		own, err := budget.Read(r, t.ID, budget.Spender{Exempt: true, BuyerID: buyerID}, time.Now())
		exceeds = quota.NUSD(plan.Reservation.CostUSD) > own.Left().Unspent
		return err
	})
	return exceeds, err
}

// lastChange returns when the definition of an agent or of a backend was last changed.
func (h *check) lastChange(ctx context.Context, a *agent.Agent, backend string) time.Time {
	d, _, err := h.o.Backends.Get(ctx, storage.Read{Consistency: storage.Stale}, backend)
	if err == nil && d.UpdatedAt != nil && d.UpdatedAt.After(a.UpdatedAt) {
		return *d.UpdatedAt
	}
	return a.UpdatedAt
}

// planFor returns how a call would be made, or nil if its model or ruleset is missing.
//
// Looking for a missing model makes the gateway ask its backends. Lists and polls therefore remember that a
// model is missing, until the tenant's models change.
func (h *check) planFor(ctx context.Context, caller model.Caller, req *model.ChatRequest) (*model.Explanation, error) {
	models, err := h.o.Models.Models(ctx, caller.Tenant)
	if err != nil {
		return nil, err
	}

	missing := missingModel{caller.Tenant.ID, req.ModelRef, hashModels(models)}
	if known, _ := h.missingModels.get(missing); known && h.depth != WithProbe {
		return nil, nil
	}

	plan, err := h.o.Models.Explain(ctx, caller, req)
	if fault.Is(err, fault.NotFound) {
		h.missingModels.put(missing, fault.Of(err).Details["param"] == "model", missingModelFor)
		return nil, nil
	}
	return plan, err
}

func hashModels(models []model.Info) uint64 {
	hash := fnv.New64a()
	for i := range models {
		_, _ = io.WriteString(hash, models[i].ID+" "+strings.Join(models[i].Tiers, " ")+"\n")
	}
	return hash.Sum64()
}

// modelProbes bounds what peers can make this node spend on probes. The zero value is ready for use.
type modelProbes struct{ byAgent sync.Map }

type modelProbe struct {
	running sync.Mutex
	result  atomic.Pointer[probeResult] // can be read while a probe runs
}

type probeResult struct {
	failed      bool
	ended, next time.Time
}

// last returns the result of the latest probe, or the zero value.
func (m *modelProbes) last(key string) probeResult {
	entry, ok := m.byAgent.Load(key)
	if !ok {
		return probeResult{}
	}

	if result := entry.(*modelProbe).result.Load(); result != nil {
		return *result
	}
	return probeResult{}
}

// fails calls probe, unless it has succeeded since failedAt or has just been called. A slow probe may
// have cost tokens, so the pause grows with its duration.
func (m *modelProbes) fails(key string, failedAt time.Time, probe func() (failed bool)) bool {
	entry, _ := m.byAgent.LoadOrStore(key, new(modelProbe))
	p := entry.(*modelProbe)
	p.running.Lock()
	defer p.running.Unlock()

	last := m.last(key)
	began := time.Now()
	pauseIsOver := last.failed && began.After(last.next)
	failedAgain := !last.failed && failedAt.After(last.ended)
	if !pauseIsOver && !failedAgain {
		return last.failed
	}

	failed := probe()
	ended := time.Now()
	p.result.Store(&probeResult{failed: failed, ended: ended, next: ended.Add(max(time.Second, 10*ended.Sub(began)))})
	return failed
}
