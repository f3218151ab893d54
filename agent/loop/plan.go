package loop

import (
	"cmp"
	"errors"
	"slices"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/partner"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/tenancy"
)

// load loads the run and returns the first action.
func (w *worker) load() (Action, error) {
	err := w.persist(func() error {
		work, err := w.r.o.Runs.Load(w.r.ctx, w.lease)
		w.work = work
		return err
	})
	if err != nil {
		return Action{}, err
	}
	w.renew(w.work.Deadline)
	plan, planErr := w.plan()
	_, wrongClock := w.now() // which may have misled the plan
	if wrongClock || errors.Is(planErr, service.ErrGrantClosed) {
		return Action{Kind: Stop, Release: true}, nil
	}
	if planErr != nil && retry.Transient(planErr) {
		return Action{}, planErr
	}
	w.state = NewState(plan)
	w.state.RestoreTurns(w.work.Turns)
	planErr = cmp.Or(planErr, w.state.Inherit(w.work.Inherited))
	w.work.Inherited = nil
	if err := w.fold(); err != nil {
		planErr = err
	}
	w.state.Resume(w.work.Reserved)
	w.state.Unsent(w.work.Unsent)
	w.state.moved = w.work.Moved
	if w.work.IsCheck() {
		w.state.answerCheck(&w.work.Assignment)
	}
	if planErr != nil {
		w.log().Warn("failed to prepare run for execution", zap.Error(planErr))
		return w.state.Step(w.input(Outcome{Kind: WorkerFailed, Err: planErr})), nil
	}
	return w.state.Step(w.input(Outcome{Kind: Loaded})), nil
}

// plan assembles the run's Plan. If it returns an error, the plan is sufficient for ending the run.
func (w *worker) plan() (*Plan, error) {
	work, tools := w.work, w.r.o.Tools
	p := &Plan{
		StackID: w.r.o.StackID, Epoch: w.lease.Epoch, Span: event.SpanOf(work.Traceparent),
		MaxSteps:  work.Request.Options.MaxSteps,
		TimeoutMS: work.Request.Options.TimeoutMS, Deadline: work.Deadline,
		ToolTimeout: tools.Timeout, Repeatable: tools.Repeatable, CheckInput: tools.CheckInput, Source: w.r.src,
		CanPark: work.CanPark, NoQuestions: work.NoQuestions, Withheld: work.Withheld, ForPartner: work.Origin != "",
		RefinedFees:  work.RefinedFees,
		LimitSources: work.LimitSources,
		Caller:       work.Caller,
		Limited:      work.Limited || work.Priced,
		Approvals:    Approvals{Tools: work.Request.Tooling.RequireApproval, All: work.Request.Tooling.ApproveAll},
	}
	if work.IsCheck() {
		return p, nil
	}
	if work.TooLate {
		return p, fault.New(fault.RateLimited, "The run was not started, because it has waited for a worker "+
			"for so long that too little of its time remains.").With("limit", run.BacklogLimit)
	}
	if err := w.planReplay(p); err != nil {
		return p, err
	}
	err := w.persist(func() error {
		tenant, err := w.r.o.Tenants.Tenant(w.r.ctx, work.TenantID)
		if err != nil {
			return err
		}
		if work.Waited {
			if work.Auth, err = w.r.o.Runs.Reauthorize(w.r.ctx, &work.Assignment); err != nil {
				return err
			}
		}
		a, defined, err := work.Agent(w.r.ctx, w.r.o.Agents)
		if err != nil {
			return err
		}
		w.tenant, p.MayInvoke = tenant, w.original().Auth.Has(tenancy.ToolsInvoke)
		w.memoryOwner = a.MemoryOwner
		w.caller = model.Caller{
			Auth: &work.Auth, Tenant: tenant, AgentID: work.AgentID, RunID: work.RunID, PolicyID: a.PolicyID,
			UserID: work.Request.Context.UserID, Exempt: work.Origin != "", BuyerID: work.BuyerID,
		}
		p.ModelRef, p.Instructions, p.AgentRevision = a.ModelRef, a.Instructions, a.Revision
		in := &work.Request.Input
		p.PlainRequest = in.Parameters == nil && len(in.Tools)+len(in.FileIDs())+len(work.Request.OutputSchema) == 0
		fixed := work.FixedSchema && len(a.OutputSchema) > 0
		p.planSchemas(work.Request.OutputSchema, a.OutputSchema, fixed)
		entitled, tooling := tenant.Entitlements.ToolIDsAllowed, &work.Request.Tooling
		p.Tools = tool.Allowed(defined, entitled, tooling.Allowlist, tooling.Denymap)
		for _, one := range tool.Omitted(a.ToolIDs, defined, entitled, tooling.Allowlist, tooling.Denymap) {
			p.ToolsOmitted = append(p.ToolsOmitted, payload.OmittedTool(one))
		}
		if err := w.checkToolsExist(a, defined, entitled); err != nil {
			return err
		}
		if work.CanPark { // whoever reads the journal knows that steps may overlap
			p.MaxParallel = work.Request.Options.MaxParallelCalls
		}
		p.Contexts = work.ToolContexts
		p.omitBlocked(work.Auth.PolicyContext, func(t *agent.Tool) bool { return w.overshares(a, t) })
		p.omitUnsupported()
		w.planRules(p)
		w.planBuyer(p, a)
		p.ToolsOmitted = payload.Fit(p.ToolsOmitted, 4*maxList)
		p.Terms = work.Terms
		if p.Parameters, err = parametersOf(a); err != nil {
			return err
		}
		earlier, err := w.planClient(p, &partner.Agent{Tools: defined, Withheld: p.Withheld, FixedSchema: fixed})
		if err != nil {
			return err
		}
		if err := w.planContext(p, a, earlier); err != nil {
			return err
		}
		return w.planInput(p, a)
	})
	return p, err
}

// checkToolsExist fails a run that would answer without one of its agent's tools. A run that has taken a
// step goes on, because it may have acted, and a call of the missing tool gets an error of its own.
func (w *worker) checkToolsExist(a *agent.Agent, defined []agent.Tool, entitled []string) error {
	tooling := &w.work.Request.Tooling
	missing := tool.Missing(a.ToolIDs, defined, entitled, tooling.Allowlist, tooling.Denymap)
	if len(missing) == 0 || a.OnlyTool != "" {
		return nil
	}

	if slices.ContainsFunc(w.work.Journal, func(e event.Envelope) bool { return e.Type == event.StepStarted }) {
		return nil
	}
	return fault.New(fault.NotFound, "There is no tool %s; add the tool, or remove it from the agent's tool_ids. "+
		"A server has no tools until its first login, or until its worker has started.", fault.Enumerate(missing)).
		With("reason", unknownTool)
}

// overshares reports whether a's calls of t would give a partner's run memory that it may not share.
// A call uses the definitions that are checked here, so no later change of them gets past it.
func (w *worker) overshares(a *agent.Agent, t *agent.Tool) bool {
	if !w.r.o.Tools.Shares(a, t) {
		return false
	}
	consented := !w.work.PrivateMemory || slices.Contains(w.work.SharedNamespaces, tool.SharedNamespace(a, t))
	return !consented || slices.Contains(w.work.AddedScopes, tool.SharedScope(t))
}

// reauthorize looks up the rights of the run's creator after a wait during which the worker kept the
// run. If they are gone, the next step fails or releases the run.
func (w *worker) reauthorize(next OutcomeKind) (Outcome, error) {
	err := w.persist(func() (err error) {
		w.work.Auth, err = w.r.o.Runs.Reauthorize(w.r.ctx, &w.work.Assignment)
		return err
	})
	if fault.Is(err, fault.Forbidden) {
		w.state.fatal, err = errorOf(err), nil
	} else if errors.Is(err, service.ErrGrantClosed) {
		w.state.leaving, err = true, nil
	}
	w.state.plan.MayInvoke = w.original().Auth.Has(tenancy.ToolsInvoke)
	return Outcome{Kind: next}, err
}

// fold folds the journal's events that the state has not seen yet.
func (w *worker) fold() error {
	for i := range w.work.Journal {
		envelope := &w.work.Journal[i]
		if envelope.Sequence <= w.state.Last() {
			continue
		}
		entry, err := Decode(envelope)
		if err != nil {
			return err
		}
		w.state.Fold(envelope.Sequence, &entry)
	}
	w.work.Journal = nil
	w.state.Outside(w.work.Open, w.work.Approved, w.work.Questions)
	return nil
}
