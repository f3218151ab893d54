package models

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
	"github.com/nexixai/agentos/api/internal/callable"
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
func (h Handler) agentNamed(t *tenancy.Tenant, modelRef string) (agentID string, ok bool) {
	if agentID, ok = strings.CutPrefix(modelRef, agentmodel.Prefix); !ok {
		return "", false
	}
	if allowed := t.Entitlements.ModelBackendsAllowed; allowed != nil && !slices.Contains(allowed, agentmodel.Backend) {
		return agentID, true
	}
	narrowed := *t // so that the lists of other backends aren't waited for
	narrowed.Entitlements.ModelBackendsAllowed = []string{agentmodel.Backend}
	infos, _ := h.services.Models.Models(h.Context(), &narrowed) // without a list, no backend has the name
	return agentID, !slices.ContainsFunc(infos, func(m model.Info) bool { return m.HasID(modelRef) })
}

// agentProducer is producerFor for an agent: it finds or creates the run that answers.
func (h Handler) agentProducer(
	caller model.Caller, agentID string, req *model.ChatRequest, chain agentmodel.Chain, streamed bool,
) (chatProducer, func(error), error) {
	if !h.Auth.Has(tenancy.RunsCreate) {
		return nil, nil, fault.New(fault.Forbidden,
			"The credential lacks the scope %s, which is required to call an agent.", tenancy.RunsCreate).
			With("scope", string(tenancy.RunsCreate))
	}
	own, details, err := h.findAgent(agentID)
	notFound := err
	side := agentmodel.IsSideCall(h.Request.Header, req, streamed)
	runMayFindAgent := !side && fault.Is(err, fault.NotFound) // creating the run finds agents that are newer
	switch {
	case err != nil && !runMayFindAgent:
		return nil, nil, err
	case !ownership.MayRun(h.Auth, agentID): // the caller must not attach to the run of another of its keys
		return nil, nil, notFound
	case side:
		return h.sideCall(caller, own, req), func(error) {}, nil
	}
	reauthorize, err := h.RecheckIfCurrent()
	if err != nil {
		return nil, nil, err
	}
	by := h.Actor()
	by.Idem = nil
	services := agentmodel.Services{
		Runs: h.services.Runs, Queries: h.services.RunQueries, Chats: h.services.Chats,
		Events: h.services.Events, Files: h.services.Files,
	}
	retentionMS, err := h.runRetention(caller.Tenant, agentID, own)
	if err != nil {
		return nil, nil, err
	}
	started, err := agentmodel.Start(h.Context(), services, &agentmodel.Request{
		AgentID: agentID, Chat: req, Header: h.Request.Header, Actor: by, Meta: h.RunMeta(),
		Origin: h.Origin(), Chain: chain, UserID: h.UserID,
		HasSchema: len(details.OutputSchema) > 0, RetentionMS: retentionMS,
		Reauthorize: reauthorize, Stopping: h.services.Stopping,
		Organization: h.services.Organization, Streamed: streamed, WaitsEnded: h.services.WaitsEnded,
		Reversible: func(ctx context.Context) bool { // a worker keeps the ruleset with which it began
			return h.isReversible(ctx, own, caller.Tenant) || h.isReversibleNow(ctx, agentID)
		},
	})
	if notFound != nil && fault.Is(err, fault.NotFound) {
		return nil, nil, notFound
	} else if err != nil {
		return nil, nil, err
	}

	if err := started.CancelAbandoned(h.Context()); err != nil { // the chat's next turn tries again
		h.Log.Warn("failed to cancel the abandoned runs of a chat",
			zap.String("run_id", started.RunID()), zap.Error(err))
	}

	h.ignoreParameters(started.Ignored)
	h.Writer.Header().Set(runHeader, started.RunID())
	answered := false // stays false if the connection is cut by a panic, which leaves no error
	complete := func(sink func(model.Delta) error) (*model.ChatResult, error) {
		r, err := started.Answer(h.Context(), sink)
		answered = err == nil
		if errors.Is(err, agentmodel.ErrInterrupted) {
			h.Log.Info("failed to wait for the agent's reply; closing the connection so that the client can retry",
				zap.String("run_id", started.RunID()), zap.Error(err))
			panic(http.ErrAbortHandler)
		}
		return r, err
	}
	return complete, func(err error) {
		written := answered && err == nil && h.Wrote
		if written {
			_ = http.NewResponseController(h.Writer).Flush() // the client doesn't wait for the store
		}
		started.Close(h.Context(), written)
	}, nil
}

// isReversibleNow is isReversible for the present definitions of an agent and of the tenant.
func (h Handler) isReversibleNow(ctx context.Context, agentID string) bool {
	own, _, err := h.services.Catalog.GetAgent(ctx, storage.Read{}, h.Auth.TenantID, agentID)
	if err != nil {
		return true
	}

	tenant, err := h.services.Tenants.Tenant(ctx, h.Auth.TenantID)
	if err != nil {
		return true
	}

	return h.isReversible(ctx, own, tenant)
}

// isReversible reports whether an agent's ruleset is reversible, and returns true if the ruleset is
// unknown. own may be nil.
func (h Handler) isReversible(ctx context.Context, own *agent.Agent, tenant *tenancy.Tenant) bool {
	if own == nil {
		return true
	}

	policyID := cmp.Or(own.PolicyID, tenant.DefaultPolicyID, policy.DefaultID)
	ruleset, _, err := h.services.Rulesets.Get(ctx, storage.Read{}, h.Auth.TenantID, policyID)
	return err != nil || ruleset.Reversible
}

// sideCall returns the producer for a request for a title or the like. The producer calls the model
// of the tenant's own agent, or the default tier if own is nil.
func (h Handler) sideCall(caller model.Caller, own *agent.Agent, req *model.ChatRequest) chatProducer {
	modelRef, instructions := model.DefaultModelRef, ""
	if own != nil {
		modelRef, instructions = own.ModelRef, own.Instructions
		caller.AgentID, caller.PolicyID = own.ID, own.PolicyID
	}
	return h.modelProducer(caller, agentmodel.SideRequest(req, modelRef, instructions))
}

// findAgent returns the details of an agent that the tenant can call, and the agent's definition if
// the tenant has defined the agent.
func (h Handler) findAgent(agentID string) (*agent.Agent, agent.Details, error) {
	none := fault.New(fault.NotFound,
		"There is no agent %.128q; see GET /v1/models for the available agents.", agentID).
		With("param", "model")
	if !id.Valid(agentID) || !ownership.MayRun(h.Auth, agentID) {
		return nil, agent.Details{}, none
	}
	remote, err := h.services.Placement.RemoteAgent(h.Context(), h.Auth, agentID)
	if err != nil {
		return nil, agent.Details{}, err
	}
	switch own, _, err := h.services.Catalog.GetAgent(h.Context(), storage.Read{}, h.Auth.TenantID, agentID); {
	case err == nil && own.Status != agent.Inactive:
		return own, own.Details(), nil
	case err != nil && !fault.Is(err, fault.NotFound):
		return nil, agent.Details{}, err
	case remote != nil:
		return nil, callable.OfRemote(remote).Details, nil
	}
	return nil, agent.Details{}, none
}

// suggestAgent adds the right name to the error for an unknown model that is an agent without its prefix.
func (h Handler) suggestAgent(modelRef string, err error) error {
	f, agentID := fault.Of(err), strings.TrimPrefix(modelRef, "agent:")
	if f.Details["param"] != "model" || !h.Auth.Has(tenancy.RunsCreate) {
		return err
	}
	if _, _, missing := h.findAgent(agentID); missing != nil {
		return err
	}
	return fault.New(fault.NotFound, "%s Did you mean %s%s?", f.Message, agentmodel.Prefix, agentID).
		With("param", "model")
}

// chainOf returns the position of an exchange among stored responses.
func chainOf(x Exchange, info AnswerInfo) (chain agentmodel.Chain) {
	if r, ok := x.(ResponseExchange); ok {
		chain.PreviousID = r.PreviousID()
		if r.Stores() {
			chain.ID = info.ID
		}
	}
	return chain
}

// runRetention returns how long a tenant keeps its runs of an agent, in milliseconds, or nil for ever.
// own is nil if the agent is not the tenant's.
func (h Handler) runRetention(t *tenancy.Tenant, agentID string, own *agent.Agent) (*int64, error) {
	if own != nil {
		return cmp.Or(own.RunRetentionMS, t.RunRetentionMS), nil
	}

	followed, err := h.services.Catalog.FollowedRetention(h.Context(), t.ID, agentID)
	return cmp.Or(followed, t.RunRetentionMS), err
}

// runHeader names the run that answers a call.
const runHeader = "X-AgentOS-Run-Id"
