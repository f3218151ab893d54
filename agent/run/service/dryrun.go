package service

import (
	"context"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

// DryRun is the result that a create request would have had.
type DryRun struct {
	Decision   Decision        `json:"decision"`
	Candidates []run.Candidate `json:"candidates"`
	// Redact is the ruleset that would redact what is sent to another organisation.
	Redact string `json:"redact,omitempty"`
	// PolicyOutcome is the policy's verdict on the input; nil if this node has no Policy.
	PolicyOutcome *model.PolicyOutcome `json:"policy_outcome"`
	Quotas        []quota.Limit        `json:"quotas"`
}

// Decision says where a run would go.
type Decision struct {
	Target  string  `json:"target"` // a stack_id; "" if no place is suitable
	RouteID *string `json:"route_id"`
}

// DryRun reports what Create would do, and changes nothing. It returns the same errors as Create for an invalid request, but
// reports quotas, the policy's verdict and the lack of a suitable place in the result.
func (s *Service) DryRun(ctx context.Context, by tenancy.Actor, agentID string, req run.Request) (*DryRun, error) {
	args, err := s.prepareCreate(ctx, storage.Read{}, by, agentID, &req, run.Meta{})
	if err != nil {
		return nil, err
	}
	if err := s.checkFiles(ctx, args, &req.Input); err != nil {
		return nil, err
	}
	out := &DryRun{}
	placed, err := s.explain(ctx, by, args, &req, out)
	if err != nil {
		return nil, err
	}
	var tenant *tenancy.Tenant
	policyID := ""
	err = storage.Find(ctx, s.store, storage.Read{}, func(r storage.Snapshot) error {
		if tenant, err = s.commands.tenants.Tenant(r, args.TenantID); err != nil {
			return err
		}
		if tenant.Status != tenancy.Active {
			return ErrTenantDisabled()
		}
		if placed.Local {
			if _, err := s.commands.Admit(r, args); err != nil {
				return err
			}
			ag, err := s.commands.agents.Agent(r, args.TenantID, agentID)
			if err != nil {
				return err
			}
			policyID = ag.PolicyID
		}
		out.Quotas, err = quota.Status(r, tenant, time.Now())
		return err
	})
	if err != nil {
		return nil, err
	}
	if s.rulesets != nil && len(placed.Targets) > 0 {
		out.PolicyOutcome, err = s.screener.DryRun(ctx, args, &req, placed)
		return out, err
	}
	if s.policy != nil {
		auth := *by.Auth
		auth.PolicyContext = args.PolicyContext
		caller := model.Caller{Auth: &auth, Tenant: tenant, AgentID: agentID, PolicyID: policyID}
		outcome, _, err := s.policy.Check(ctx, caller, req.Input.Text, policyID)
		switch {
		case err == nil:
			out.PolicyOutcome = &outcome
		case fault.Is(err, fault.PolicyBlocked):
			out.PolicyOutcome = &model.PolicyOutcome{Decision: "blocked", Reasons: []string{fault.Of(err).Message}, Redactions: []model.Redaction{}}
		default:
			return nil, err
		}
	}
	return out, nil
}

// CheckRequest is the part of DryRun that doesn't depend on the agent, or on where the run would go.
func (s *Service) CheckRequest(ctx context.Context, by tenancy.Actor, agentID string, req run.Request) error {
	args, err := s.prepareCreate(ctx, storage.Read{}, by, agentID, &req, run.Meta{})
	if err != nil {
		return err
	}
	return s.checkFiles(ctx, args, &req.Input)
}

// explain fills in where the run would go, and returns the decision.
func (s *Service) explain(ctx context.Context, by tenancy.Actor, a *CreateArgs, req *run.Request, out *DryRun) (*run.Placed, error) {
	if s.placer == nil {
		out.Decision.Target = s.stackID
		return &run.Placed{Local: true}, nil
	}
	auth := *by.Auth
	auth.PolicyContext = a.PolicyContext
	asked := new(run.Constraints).Constrain(run.Placing{Auth: &auth, AgentID: a.AgentID, Request: req, Features: a.features(req), Explain: true})
	placed, err := s.placer.Place(ctx, asked, false)
	nowhere := fault.Is(err, fault.UnsupportedCapability) && placed != nil
	if err != nil && !nowhere {
		return nil, err
	}
	if err := s.checkInput(ctx, a, &req.Input, placed); err != nil {
		return nil, err
	}
	out.Candidates, out.Redact = placed.Candidates, placed.Redact
	if placed.RouteID != "" {
		out.Decision.RouteID = &placed.RouteID
	}
	switch {
	case nowhere:
	case !placed.Local:
		out.Decision.Target = placed.Targets[0].StackID
	case len(placed.Candidates) > 0:
		out.Decision.Target = placed.Candidates[0].StackID
	default:
		out.Decision.Target = s.stackID
	}
	return placed, nil
}

// ErrTenantDisabled returns the error for a tenant that is not active.
func ErrTenantDisabled() error {
	return fault.TenantDisabled("")
}
