package api

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/peer/placement"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// routes describes how a tenant's routes are read and written.
func (c *call) routes() resource[placement.Definition, shownRoute] {
	o := c.s.o.Routes
	namesLimit := false // the body of a put has a limit on the data class

	return resource[placement.Definition, shownRoute]{
		noun: "route", plural: "routes", param: "route_id", get: c.getRoute, delete: o.Delete, amends: true,
		put: func(ctx context.Context, by tenancy.Actor, d placement.Definition) (*shownRoute, bool, uint64, error) {
			stored, created, index, err := o.Put(ctx, by, d)
			return showRoute(stored), created, index, err
		},
		updated: func(v *shownRoute) time.Time { return v.UpdatedAt },
		owner:   func(d *placement.Definition) (id, tenantID *string) { return &d.ID, &d.TenantID },
		notices: func(v *shownRoute) []string { return c.routeWarnings(v.stored) },
		plan:    c.routePlanner(),
		check: func(d *placement.Definition) error {
			namesLimit = d.LimitsClass()
			return c.checkRedaction(d)
		},
		consequences: func(was, is *shownRoute) []string {
			before := cmp.Or(was, &shownRoute{}).stored
			if namesLimit {
				return c.routeImpact(is.stored)
			}
			return append(placement.InheritanceWarnings(before, is.stored), c.routeImpact(is.stored)...)
		},
	}
}

// shownRoute is a route as responses have it, with the stored form that warnings are about.
type shownRoute struct {
	placement.Definition
	stored *placement.Route
}

// showRoute returns nil for nil.
func showRoute(stored *placement.Route) *shownRoute {
	if stored == nil {
		return nil
	}
	return &shownRoute{Definition: *stored.Definition(), stored: stored}
}

func (c *call) getRoute(ctx context.Context, read storage.Read, tenantID, routeID string) (*shownRoute, uint64, error) {
	stored, index, err := c.s.o.Routes.Get(ctx, read, tenantID, routeID)
	return showRoute(stored), index, err
}

// listRoutes responds with one page of the tenant's routes, and the warnings about their protection and offers.
func (c *call) listRoutes() error {
	read, cursor, limit, err := c.page()
	if err != nil {
		return err
	}

	page, next, index, err := c.s.o.Routes.List(c.ctx(), read, c.auth.TenantID, cursor, limit)
	if err != nil {
		return err
	}

	listed := make([]*placement.Route, len(page))
	shown := make([]*placement.Definition, len(page))
	for i := range page {
		listed[i] = &page[i]
		shown[i] = page[i].Definition()
	}

	found := append(c.protectionWarnings(listed...), c.targetWarnings(listed...)...)
	members := append([]member{listOf("routes", shown), cursorOf(next)}, c.warningFields(found)...)
	return c.result(index, nil, http.StatusOK, members...)
}

// checkRedaction refuses a route that redacts with a ruleset that doesn't exist.
func (c *call) checkRedaction(r *placement.Definition) error {
	check := func(field string, policyID *string) error {
		if policyID == nil || *policyID == "" || c.planned.hasRuleset(*policyID) {
			return nil
		}
		_, _, err := c.s.o.Rulesets.Get(c.ctx(), storage.Read{}, c.auth.TenantID, *policyID)
		if fault.Is(err, fault.NotFound) {
			err = fault.Invalid(field, "Ruleset %.64q not found; create it, or use %s.", *policyID, policy.DefaultID)
		}
		return err
	}
	err := check("route.redact", r.Redact)
	for i := 0; i < min(len(r.Targets), placement.MaxTargets) && err == nil; i++ {
		err = check(fmt.Sprintf("route.targets[%d].redact", i), r.Targets[i].Redact)
	}
	return err
}

// explainedRun is a run whose placement is to be explained. It has the form of a run request, but the input may be left out.
// Members that don't affect the placement are ignored.
type explainedRun struct {
	AgentID       string                 `json:"agent_id"`
	Input         run.Input              `json:"input"`
	Context       run.Context            `json:"context"`
	PolicyContext *tenancy.PolicyContext `json:"policy_context"`
	Options       agent.RunDefaults      `json:"run_options"`
}

// explainRoute responds with where a run would go, and why not elsewhere. It doesn't create the run.
func (c *call) explainRoute() error {
	var body struct {
		Run      *explainedRun `json:"run_request"`
		Selector *run.Selector `json:"target_selector"`
		// CalledFor is the partner for which an agent of the tenant works when it calls the run.
		CalledFor string `json:"called_for"`
	}
	if err := c.body(&body); err != nil {
		return err
	}
	if body.Run == nil {
		return fault.Invalid("run_request", "The body must have the form {\"run_request\": {\"agent_id\": …}}.")
	}
	if body.Selector != nil {
		if err := placement.NormalizeSelector(body.Selector); err != nil {
			return err
		}
	}
	req := &run.Request{Input: body.Run.Input, Context: body.Run.Context, PolicyContext: body.Run.PolicyContext}
	req.Options.MaxHops = body.Run.Options.MaxHops
	req.Options.MaxCostUSD, req.Options.MaxTokens = body.Run.Options.MaxCostUSD, body.Run.Options.MaxTokens
	placing, err := service.NewPlacing(c.auth, body.Run.AgentID, req)
	if err != nil {
		return within("run_request", err)
	}
	placing.Selector = body.Selector
	if body.CalledFor != "" {
		clusterID := c.s.o.Placement.ClusterOf(body.CalledFor)
		if clusterID == "" {
			return fault.Invalid("called_for", "called_for must be the name of a paired organisation.")
		}
		placing.CalledFor(clusterID)
	}
	placed, err := c.s.o.Placement.Explain(c.ctx(), placing)
	if err != nil {
		return err
	}
	var decision struct {
		Target  *string `json:"target"` // null: nowhere
		RouteID *string `json:"route_id"`
	}
	if placed.RouteID != "" {
		decision.RouteID = &placed.RouteID
	}
	if len(placed.Candidates) > 0 && placed.Candidates[0].Chosen {
		decision.Target = &placed.Candidates[0].StackID
	}
	members := []member{{"decision", decision}, {"candidates", placed.Candidates}}
	if placed.Redact != "" {
		members = append(members, member{"redact", placed.Redact})
		members = append(members, c.warningFields(c.redactionWarnings(placed.Redact))...)
	}
	if placed.Replace {
		members = append(members, member{"on_lost", placement.OnLostReplace})
	}
	if placed.ReplaceFailed {
		members = append(members, member{"on_failure", placement.OnFailureReplace})
	}
	if len(placed.Shares) > 0 {
		members = append(members, member{"shares", placed.Shares})
	}
	return c.reply(http.StatusOK, members...)
}

// within prefixes the field that an error names with the member of the body that contains the field.
func within(name string, err error) error {
	if err == nil {
		return nil
	}
	e := fault.Of(err)
	field, ok := e.Details["field"].(string)
	if !ok {
		return err
	}
	inner := *e
	inner.Details = nil
	for key, value := range e.Details {
		inner.With(key, value)
	}
	return inner.With("field", name+"."+field)
}
