package runs

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/schedule"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/agent/toolauth"
	"github.com/nexixai/agentos/agent/webhook"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/internal/jsondiff"
	"github.com/nexixai/agentos/internal/mask"
	"github.com/nexixai/agentos/peer/offer"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

func (h Handler) agentPlanner() *request.PutPlanner[agent.Agent, agent.Agent] {
	catalog := h.services.Catalog
	return &request.PutPlanner[agent.Agent, agent.Agent]{
		ReadScope: tenancy.AgentsRead, Effects: h.agentEffects, Manage: catalog.ManageAgent,
		Set:       func(a *agent.Agent) string { return a.ManagedBy },
		ManagedBy: func(a *agent.Agent) *string { return &a.ManagedBy },
		Compare: func(a agent.Agent) (before, after *agent.Agent, err error) {
			if err = catalog.CheckAgent(h.Context(), h.Actor(), &a); err == nil {
				before, err = request.StoredOrNil(h.Call, a.ID, catalog.GetAgent)
			}

			activates := before != nil && before.Status == agent.Inactive && a.Status != agent.Inactive
			if activates && h.Planned != nil {
				h.BodyWarnings = append(h.BodyWarnings, "This lifts a stop: the stored agent is inactive.")
			}
			if err == nil && h.Planned != nil {
				h.warnOfSchemas(agentChange(before, &a))
			}
			return before, &a, err
		},
	}
}

func (h Handler) agentEffects(before, after *agent.Agent, _ []jsondiff.Change) (effects []string) {
	if tenant, err := h.services.Tenants.Tenant(h.Context(), h.Auth.TenantID); err == nil {
		old := cmp.Or(before.RunRetentionMS, tenant.RunRetentionMS)
		now := cmp.Or(after.RunRetentionMS, tenant.RunRetentionMS)
		shortened := now != nil && (old == nil || *now < *old)
		if shortened {
			effects = append(effects, fmt.Sprintf("Runs that ended more than %v ago will be deleted.",
				time.Duration(*now)*time.Millisecond))
		}
	}
	if !h.Auth.Has(tenancy.TenantsAdmin) { // only administrators may list offers
		return effects
	}
	offers, _, _ := h.services.Seller.List(h.Context(), storage.Read{}, h.Auth.TenantID)
	if slices.ContainsFunc(offers, func(o offer.Listed) bool { return o.AgentID == after.ID }) {
		effects = append(effects, "The agent is offered to peers; the change affects their runs immediately.")
	}
	return effects
}

func (h Handler) toolPlanner() *request.PutPlanner[agent.Tool, agent.Tool] {
	catalog := h.services.Catalog
	return &request.PutPlanner[agent.Tool, agent.Tool]{
		ReadScope: tenancy.AgentsRead, Effects: toolEffects, Manage: catalog.ManageTool,
		Set:       func(t *agent.Tool) string { return t.ManagedBy },
		ManagedBy: func(t *agent.Tool) *string { return &t.ManagedBy },
		Mask:      func(t agent.Tool) *agent.Tool { return redacted(&t) },
		Compare: func(t agent.Tool) (before, after *agent.Tool, err error) {
			by := h.Actor()
			if err := catalog.KeepSecrets(h.Context(), &by, &t); err != nil {
				return nil, nil, err
			}

			planned := cmp.Or(h.Planned, new(request.PlannedObjects))
			before, after, err = catalog.PlanTool(h.Context(), by, request.Latest(), t, planned.ReplacedTool)
			if err == nil && h.Planned != nil { // a put gets this warning after it has succeeded
				h.BodyWarnings = append(h.BodyWarnings, toolauth.ChangeWarnings(before, after)...)
				h.warnOfSchemas(toolChange(before, after))
			}
			return before, after, err
		},
	}
}

func toolEffects(before, after *agent.Tool, changes []jsondiff.Change) (effects []string) {
	changed := func(fields ...string) bool {
		return slices.ContainsFunc(changes, func(c jsondiff.Change) bool {
			return slices.ContainsFunc(fields, func(f string) bool { return strings.HasPrefix(c.Member+".", f+".") })
		})
	}
	switch after.Kind {
	case tool.KindMCP:
		effects = append(effects, "The server's tool list will be refreshed.")
	case tool.KindA2A:
		effects = append(effects, "The outside agent's card will be refreshed.")
	}

	needsApproval := func(t agent.Tool) bool { return t.Approval == agent.Always }
	approved := slices.ContainsFunc(append(before.Offered(), *before), needsApproval)
	callsMayChange := after.Kind == tool.KindMCP ||
		changed("kind", "description", "input_schema", "config", "separate_approver")
	if approved && callsMayChange {
		effects = append(effects, "Calls that are waiting for approval may need to be approved twice.")
	}
	return effects
}

func (h Handler) schedulePlanner() *request.PutPlanner[schedule.Schedule, schedule.Schedule] {
	schedules := h.services.Schedules
	return &request.PutPlanner[schedule.Schedule, schedule.Schedule]{
		Manage:    schedules.Manage,
		Mask:      maskTriggerSecret,
		Set:       func(s *schedule.Schedule) string { return s.ManagedBy },
		ManagedBy: func(s *schedule.Schedule) *string { return &s.ManagedBy },
		Compare: func(s schedule.Schedule) (before, after *schedule.Schedule, err error) {
			before, err = request.StoredOrNil(h.Call, s.ID, schedules.Get)
			if err != nil {
				return nil, nil, err
			}

			paused, _ := h.pauseAfterPut(before, &s)
			err = schedules.Check(h.Context(), h.Actor(), &s, h.Planned.HasAgent)
			if paused {
				s.Status = schedule.Paused
			}
			return before, &s, err
		},
		Effects: func(before, after *schedule.Schedule, _ []jsondiff.Change) (effects []string) {
			switch wasPaused := before.Status == schedule.Paused; {
			case wasPaused && after.Status == schedule.Paused:
				effects = append(effects, "The schedule stays paused.")
			case after.Status == schedule.Paused:
				effects = append(effects, "The schedule will be paused.")
			case wasPaused:
				effects = append(effects, "The paused schedule will be resumed.")
			}
			if before.PrincipalID != after.PrincipalID {
				effects = append(effects, fmt.Sprintf("The schedule's runs will belong to %s instead of %s.",
					after.PrincipalID, before.PrincipalID))
			}
			return append(effects, after.LostBounds(before)...)
		},
	}
}

func (h Handler) webhookPlanner() *request.PutPlanner[webhook.Webhook, webhook.Webhook] {
	webhooks := h.services.Webhooks
	return &request.PutPlanner[webhook.Webhook, webhook.Webhook]{
		Manage:    webhooks.Manage,
		Set:       func(w *webhook.Webhook) string { return w.ManagedBy },
		ManagedBy: func(w *webhook.Webhook) *string { return &w.ManagedBy },
		Compare: func(w webhook.Webhook) (before, after *webhook.Webhook, err error) {
			before, err = webhooks.Plan(h.Context(), h.Auth.TenantID, &w)
			return before, &w, err
		},
		Mask: func(w webhook.Webhook) *webhook.Webhook {
			w.URL = mask.URL(w.URL)
			return &w
		},
		Effects: func(before, after *webhook.Webhook, _ []jsondiff.Change) []string {
			switch {
			case before.Status != webhook.Paused:
				return nil
			case after.Status == webhook.Paused:
				return []string{"The webhook stays paused."}
			}
			return []string{"The paused webhook will be resumed."}
		},
	}
}
