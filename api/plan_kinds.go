package api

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
	"github.com/nexixai/agentos/internal/jsondiff"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/peer/offer"
	"github.com/nexixai/agentos/peer/placement"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

func (c *call) agentPlanner() *putPlanner[agent.Agent, agent.Agent] {
	catalog := c.s.o.Catalog
	return &putPlanner[agent.Agent, agent.Agent]{
		readScope: tenancy.AgentsRead, effects: c.agentEffects, manage: catalog.ManageAgent,
		set:       func(a *agent.Agent) string { return a.ManagedBy },
		managedBy: func(a *agent.Agent) *string { return &a.ManagedBy },
		compare: func(a agent.Agent) (before, after *agent.Agent, err error) {
			if err = catalog.CheckAgent(c.ctx(), c.actor(), &a); err == nil {
				before, err = storedOrNil(c, a.ID, catalog.GetAgent)
			}
			return before, &a, err
		},
	}
}

func (c *call) agentEffects(before, after *agent.Agent, _ []jsondiff.Change) (effects []string) {
	if tenant, err := c.s.o.Tenants.Tenant(c.ctx(), c.auth.TenantID); err == nil {
		old, now := cmp.Or(before.RunRetentionMS, tenant.RunRetentionMS), cmp.Or(after.RunRetentionMS, tenant.RunRetentionMS)
		if now != nil && (old == nil || *now < *old) {
			effects = append(effects, fmt.Sprintf("Runs that ended more than %v ago will be deleted.",
				time.Duration(*now)*time.Millisecond))
		}
	}
	if !c.auth.Has(tenancy.TenantsAdmin) { // who may list offers
		return effects
	}
	offers, _, _ := c.s.o.Seller.List(c.ctx(), storage.Read{}, c.auth.TenantID)
	if slices.ContainsFunc(offers, func(o offer.Listed) bool { return o.AgentID == after.ID }) {
		effects = append(effects, "The agent is offered to peers; the change affects their runs immediately.")
	}
	return effects
}

func (c *call) toolPlanner() *putPlanner[agent.Tool, agent.Tool] {
	catalog := c.s.o.Catalog
	return &putPlanner[agent.Tool, agent.Tool]{
		readScope: tenancy.AgentsRead, effects: toolEffects, manage: catalog.ManageTool,
		set:       func(t *agent.Tool) string { return t.ManagedBy },
		managedBy: func(t *agent.Tool) *string { return &t.ManagedBy },
		mask:      func(t agent.Tool) *agent.Tool { return redacted(&t) },
		compare: func(t agent.Tool) (before, after *agent.Tool, err error) {
			by := c.actor()
			if err := catalog.KeepSecrets(c.ctx(), &by, &t); err != nil {
				return nil, nil, err
			}

			before, after, err = catalog.PlanTool(c.ctx(), by, latest(), t, cmp.Or(c.planned, new(plannedObjects)).ReplacedTool)
			if err == nil && c.planned != nil { // a put gets this warning after it has succeeded
				c.bodyWarnings = append(c.bodyWarnings, toolauth.ChangeWarnings(before, after)...)
			}
			return before, after, err
		},
	}
}

func toolEffects(before, after *agent.Tool, changes []jsondiff.Change) (effects []string) {
	changed := func(members ...string) bool {
		return slices.ContainsFunc(changes, func(c jsondiff.Change) bool {
			return slices.ContainsFunc(members, func(m string) bool { return strings.HasPrefix(c.Member+".", m+".") })
		})
	}
	switch after.Kind {
	case tool.KindMCP:
		effects = append(effects, "The server's tool list will be refreshed.")
	case tool.KindA2A:
		effects = append(effects, "The outside agent's card will be refreshed.")
	}
	approved := slices.ContainsFunc(append(before.Offered(), *before), func(t agent.Tool) bool { return t.Approval == agent.Always })
	if approved && (after.Kind == tool.KindMCP || changed("kind", "description", "input_schema", "config", "separate_approver")) {
		effects = append(effects, "Calls that are waiting for approval may need to be approved twice.")
	}
	return effects
}

func (c *call) rulesetPlanner() *putPlanner[sentRuleset, policy.Stored] {
	rulesets := c.s.o.Rulesets
	return &putPlanner[sentRuleset, policy.Stored]{
		manage:    rulesets.Manage,
		set:       func(r *sentRuleset) string { return r.ManagedBy },
		managedBy: func(r *policy.Stored) *string { return &r.ManagedBy },
		compare: func(r sentRuleset) (before, after *policy.Stored, err error) {
			if err = rulesets.Check(c.ctx(), c.auth.TenantID, &r.Ruleset); err == nil {
				before, err = storedOrNil(c, r.ID, rulesets.Get)
			}
			if before != nil && before.CreatedAt.IsZero() { // built in; the tenant's own would take its place
				before = nil
			}
			return before, &policy.Stored{Ruleset: r.Ruleset}, err
		},
	}
}

// plansMissingAgent reports whether a planned route sends runs to a local agent that is nowhere. Unlike
// a target's verdict, that is a mistake in the documents, so it fails "apply --strict".
func (c *call) plansMissingAgent(route *placement.Route) bool {
	local := slices.ContainsFunc(route.Targets, func(t placement.Target) bool { return t.Local })
	return c.planned != nil && local && c.agentMissing(route.Match.AgentID)
}

func (c *call) routePlanner() *putPlanner[placement.Definition, shownRoute] {
	routes := c.s.o.Routes
	return &putPlanner[placement.Definition, shownRoute]{
		manage:    routes.Manage,
		set:       func(d *placement.Definition) string { return d.ManagedBy },
		managedBy: func(v *shownRoute) *string { return &v.ManagedBy },
		compare: func(d placement.Definition) (before, after *shownRoute, err error) {
			route, err := routes.Check(c.ctx(), c.actor(), d)
			if err != nil {
				return nil, nil, err
			}

			if c.plansMissingAgent(route) {
				c.bodyWarnings = append(c.bodyWarnings, "Agent "+d.Match.AgentID+" not found; the local target can't take its runs.")
			}

			before, err = storedOrNil(c, d.ID, c.getRoute)
			return before, showRoute(route), err
		},
	}
}

func (c *call) schedulePlanner() *putPlanner[schedule.Schedule, schedule.Schedule] {
	schedules := c.s.o.Schedules
	return &putPlanner[schedule.Schedule, schedule.Schedule]{
		manage:    schedules.Manage,
		mask:      maskTriggerSecret,
		set:       func(s *schedule.Schedule) string { return s.ManagedBy },
		managedBy: func(s *schedule.Schedule) *string { return &s.ManagedBy },
		compare: func(s schedule.Schedule) (before, after *schedule.Schedule, err error) {
			before, err = storedOrNil(c, s.ID, schedules.Get)
			if err != nil {
				return nil, nil, err
			}

			paused, _ := c.pauseAfterPut(before, &s)
			err = schedules.Check(c.ctx(), c.actor(), &s, c.planned.hasAgent)
			if paused {
				s.Status = schedule.Paused
			}
			return before, &s, err
		},
		effects: func(before, after *schedule.Schedule, _ []jsondiff.Change) (effects []string) {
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

func (c *call) webhookPlanner() *putPlanner[webhook.Webhook, webhook.Webhook] {
	webhooks := c.s.o.Webhooks
	return &putPlanner[webhook.Webhook, webhook.Webhook]{
		manage:    webhooks.Manage,
		set:       func(w *webhook.Webhook) string { return w.ManagedBy },
		managedBy: func(w *webhook.Webhook) *string { return &w.ManagedBy },
		compare: func(w webhook.Webhook) (before, after *webhook.Webhook, err error) {
			if err = webhooks.Check(c.ctx(), c.actor(), &w); err == nil {
				before, err = storedOrNil(c, w.ID, webhooks.Get)
			}
			return before, &w, err
		},
		effects: func(before, _ *webhook.Webhook, _ []jsondiff.Change) []string {
			if before.Status != webhook.Paused {
				return nil
			}
			return []string{"The paused webhook will be resumed."}
		},
	}
}
