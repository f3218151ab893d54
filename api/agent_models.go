package api

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/agentmodel"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/ownership"
)

// agentNamed returns the id of the agent that a model name stands for. The models of a backend that
// is itself named "agent" keep their names.
func (c *call) agentNamed(t *tenancy.Tenant, modelRef string) (agentID string, ok bool) {
	if agentID, ok = strings.CutPrefix(modelRef, agentmodel.Prefix); !ok {
		return "", false
	}
	if allowed := t.Entitlements.ModelBackendsAllowed; allowed != nil && !slices.Contains(allowed, agentmodel.Backend) {
		return agentID, true
	}
	narrowed := *t // so that the lists of other backends aren't waited for
	narrowed.Entitlements.ModelBackendsAllowed = []string{agentmodel.Backend}
	infos, _ := c.s.o.Models.Models(c.ctx(), &narrowed) // without a list, no backend has the name
	return agentID, !slices.ContainsFunc(infos, func(m model.Info) bool { return m.HasID(modelRef) })
}

// agentProducer is producer for an agent: it finds or creates the run that answers.
func (c *call) agentProducer(
	caller model.Caller, agentID string, req *model.ChatRequest, chain agentmodel.Chain, streamed bool,
) (chatProducer, func(error), error) {
	if !c.auth.Has(tenancy.RunsCreate) {
		return nil, nil, fault.New(fault.Forbidden, "The credential lacks the scope %s, which is required to call an agent.",
			tenancy.RunsCreate).
			With("scope", string(tenancy.RunsCreate))
	}
	own, details, err := c.findAgent(agentID)
	notFound := err
	switch side := agentmodel.IsSideCall(c.r.Header, req, streamed); {
	case err != nil && (side || !fault.Is(err, fault.NotFound)): // creating the run finds agents that are newer
		return nil, nil, err
	case !ownership.MayRun(c.auth, agentID): // it must not attach to the run of another of its keys
		return nil, nil, notFound
	case side:
		return c.sideCall(caller, own, req), func(error) {}, nil
	}
	reauthorize, err := c.recheckIfCurrent()
	if err != nil {
		return nil, nil, err
	}
	by := c.actor()
	by.Idem = nil
	services := agentmodel.Services{
		Runs: c.s.o.Runs, Queries: c.s.o.RunQueries, Chats: c.s.o.Chats, Events: c.s.o.Events, Files: c.s.o.Files,
	}
	retentionMS, err := c.runRetention(caller.Tenant, agentID, own)
	if err != nil {
		return nil, nil, err
	}
	started, err := agentmodel.Start(c.ctx(), services, &agentmodel.Request{
		AgentID: agentID, Chat: req, Header: c.r.Header, Actor: by, Meta: c.meta(), Origin: c.origin(), Chain: chain, UserID: c.userID,
		HasSchema: len(details.OutputSchema) > 0, RetentionMS: retentionMS, Reauthorize: reauthorize, Stopping: c.s.draining.Load,
		Organization: c.s.o.About.Organization, Streamed: streamed, WaitsEnded: c.s.waitsEnded.Load,
		Reversible: func(ctx context.Context) bool { // a worker keeps the ruleset with which it began
			return c.isReversible(ctx, own, caller.Tenant) || c.isReversibleNow(ctx, agentID)
		},
	})
	if notFound != nil && fault.Is(err, fault.NotFound) {
		return nil, nil, notFound
	} else if err != nil {
		return nil, nil, err
	}

	if err := started.CancelAbandoned(c.ctx()); err != nil { // the chat's next turn tries again
		c.s.log.Warn("failed to cancel the abandoned runs of a chat", zap.String("run_id", started.RunID()), zap.Error(err))
	}

	c.ignoreParameters(started.Ignored)
	c.w.Header().Set("X-AgentOS-Run-Id", started.RunID())
	answered := false // stays so if the connection is cut by a panic, which leaves no error
	complete := func(sink func(model.Delta) error) (*model.ChatResult, error) {
		r, err := started.Answer(c.ctx(), sink)
		if answered = err == nil; errors.Is(err, agentmodel.ErrInterrupted) {
			c.s.log.Info("failed to wait for the agent's reply; closing the connection so that the client can retry",
				zap.String("run_id", started.RunID()), zap.Error(err))
			panic(http.ErrAbortHandler)
		}
		return r, err
	}
	return complete, func(err error) {
		written := answered && err == nil && c.wrote
		if written {
			_ = http.NewResponseController(c.w).Flush() // the client doesn't wait for the store
		}
		started.Close(c.ctx(), written)
	}, nil
}

// isReversibleNow is isReversible for the present definitions of an agent and of the tenant.
func (c *call) isReversibleNow(ctx context.Context, agentID string) bool {
	own, _, err := c.s.o.Catalog.GetAgent(ctx, storage.Read{}, c.auth.TenantID, agentID)
	if err != nil {
		return true
	}

	tenant, err := c.s.o.Tenants.Tenant(ctx, c.auth.TenantID)
	if err != nil {
		return true
	}

	return c.isReversible(ctx, own, tenant)
}

// isReversible reports whether an agent's ruleset is reversible, and true if that is unknown. own may be nil.
func (c *call) isReversible(ctx context.Context, own *agent.Agent, tenant *tenancy.Tenant) bool {
	if own == nil {
		return true
	}

	policyID := cmp.Or(own.PolicyID, tenant.DefaultPolicyID, policy.DefaultID)
	ruleset, _, err := c.s.o.Rulesets.Get(ctx, storage.Read{}, c.auth.TenantID, policyID)
	return err != nil || ruleset.Reversible
}

// sideCall returns what answers a request for a title or the like: the model of the tenant's own
// agent, or the default tier if own is nil.
func (c *call) sideCall(caller model.Caller, own *agent.Agent, req *model.ChatRequest) chatProducer {
	modelRef, instructions := model.DefaultModelRef, ""
	if own != nil {
		modelRef, instructions, caller.AgentID, caller.PolicyID = own.ModelRef, own.Instructions, own.ID, own.PolicyID
	}
	return c.modelProducer(caller, agentmodel.SideRequest(req, modelRef, instructions))
}

// findAgent returns the details of an agent that the tenant can call, with its definition if it has one.
func (c *call) findAgent(agentID string) (*agent.Agent, agent.Details, error) {
	none := fault.New(fault.NotFound, "There is no agent %.128q; see GET /v1/models for the available agents.", agentID).
		With("param", "model")
	if !id.Valid(agentID) || !ownership.MayRun(c.auth, agentID) {
		return nil, agent.Details{}, none
	}
	remote, err := c.s.o.Placement.RemoteAgent(c.ctx(), c.auth, agentID)
	if err != nil {
		return nil, agent.Details{}, err
	}
	switch own, _, err := c.s.o.Catalog.GetAgent(c.ctx(), storage.Read{}, c.auth.TenantID, agentID); {
	case err == nil && own.Status != agent.Inactive:
		return own, own.Details(), nil
	case err != nil && !fault.Is(err, fault.NotFound):
		return nil, agent.Details{}, err
	case remote != nil:
		return nil, callableRemote(remote).Details, nil
	}
	return nil, agent.Details{}, none
}

// suggestAgent adds the right name to the error for an unknown model that is an agent without its prefix.
func (c *call) suggestAgent(modelRef string, err error) error {
	f, agentID := fault.Of(err), strings.TrimPrefix(modelRef, "agent:")
	if f.Details["param"] != "model" || !c.auth.Has(tenancy.RunsCreate) {
		return err
	}
	if _, _, missing := c.findAgent(agentID); missing != nil {
		return err
	}
	return fault.New(fault.NotFound, "%s Did you mean %s%s?", f.Message, agentmodel.Prefix, agentID).With("param", "model")
}

// chainOf returns the position of an exchange among stored responses.
func chainOf(x Exchange, info AnswerInfo) (chain agentmodel.Chain) {
	if r, ok := x.(ResponseExchange); ok {
		if chain.PreviousID = r.PreviousID(); r.Stores() {
			chain.ID = info.ID
		}
	}
	return chain
}

// isAgent reports whether an entry of modelsAndAgents stands for an agent.
func isAgent(m model.Info) bool { return m.Backend == agentmodel.Backend && m.Model == "" }

// listPosition orders the list of models. Agents come last, because clients take the first entry as their default.
func listPosition(m model.Info) string {
	if isAgent(m) {
		return "~" + m.ID
	}
	return m.ID
}

// positionOf returns the listPosition of a model's id.
func positionOf(infos []model.Info, modelID string) string {
	if i := slices.IndexFunc(infos, func(m model.Info) bool { return m.ID == modelID }); i >= 0 {
		return listPosition(infos[i])
	}
	return modelID
}

// modelsAndAgents is models, followed by the agents that the caller may use as models.
func (c *call) modelsAndAgents(read storage.Read) ([]model.Info, error) {
	infos, err := c.tenantModels(read)
	if err != nil || !c.auth.Has(tenancy.RunsCreate) {
		return infos, err
	}
	agents, err := callableAgents(c.ctx(), c.s.o.Catalog, c.s.o.Placement, c.auth)
	all := slices.Clone(infos)
	for _, a := range agents {
		info := model.Info{
			ID: agentmodel.Prefix + a.ID, Backend: agentmodel.Backend, Capabilities: []string{"chat"}, OwnedBy: a.Organization,
		}
		if a.Organization == "" {
			info.OwnedBy, info.Created = c.s.o.About.Organization, a.CreatedAt.Unix()
		}
		if !slices.ContainsFunc(infos, func(m model.Info) bool { return m.ID == info.ID }) {
			all = append(all, info)
		}
	}
	return all, err
}

// runRetention returns how long a tenant keeps its runs of an agent, in milliseconds, or nil for ever.
// own is nil if the agent is not the tenant's.
func (c *call) runRetention(t *tenancy.Tenant, agentID string, own *agent.Agent) (*int64, error) {
	if own != nil {
		return cmp.Or(own.RunRetentionMS, t.RunRetentionMS), nil
	}

	followed, err := c.s.o.Catalog.FollowedRetention(c.ctx(), t.ID, agentID)
	return cmp.Or(followed, t.RunRetentionMS), err
}
