package peerings

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/peer/placement"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// shownRoute is a route as responses show it, with the stored form that warnings are about.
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

// Routes describes how a tenant's routes are read and written.
func (h Handler) Routes() request.Resource[placement.Definition, shownRoute] {
	o := h.services.Routes
	namesLimit := false // the body of a put has a limit on the data class

	return request.Resource[placement.Definition, shownRoute]{
		Noun: "route", Plural: "routes", Param: "route_id", Get: h.getRoute, Delete: o.Delete, Amends: true,
		Put: func(ctx context.Context, by tenancy.Actor, d placement.Definition) (*shownRoute, bool, uint64, error) {
			stored, created, index, err := o.Put(ctx, by, d)
			return showRoute(stored), created, index, err
		},
		Updated: func(v *shownRoute) time.Time { return v.UpdatedAt },
		Owner:   func(d *placement.Definition) (id, tenantID *string) { return &d.ID, &d.TenantID },
		Notices: func(v *shownRoute) []string { return h.routeWarnings(v.stored) },
		Plan:    h.routePlanner(),
		Check: func(d *placement.Definition) error {
			namesLimit = d.LimitsClass()
			return h.checkRedaction(d)
		},
		Consequences: func(was, is *shownRoute) []string {
			before := cmp.Or(was, &shownRoute{}).stored
			if namesLimit {
				return h.routeImpact(is.stored)
			}
			return append(placement.InheritanceWarnings(before, is.stored), h.routeImpact(is.stored)...)
		},
	}
}

func (h Handler) getRoute(
	ctx context.Context, read storage.Read, tenantID, routeID string,
) (*shownRoute, uint64, error) {
	stored, index, err := h.services.Routes.Get(ctx, read, tenantID, routeID)
	return showRoute(stored), index, err
}

func (h Handler) routePlanner() *request.PutPlanner[placement.Definition, shownRoute] {
	routes := h.services.Routes
	return &request.PutPlanner[placement.Definition, shownRoute]{
		Manage:    routes.Manage,
		Set:       func(d *placement.Definition) string { return d.ManagedBy },
		ManagedBy: func(v *shownRoute) *string { return &v.ManagedBy },
		Compare: func(d placement.Definition) (before, after *shownRoute, err error) {
			route, err := routes.Check(h.Context(), h.Actor(), d)
			if err != nil {
				return nil, nil, err
			}

			if h.plansMissingAgent(route) {
				h.BodyWarnings = append(h.BodyWarnings,
					"Agent "+d.Match.AgentID+" not found; the local target can't take its runs.")
			}

			before, err = request.StoredOrNil(h.Call, d.ID, h.getRoute)
			if before != nil && before.stored.LostItsPeers() && route.HasPeer() {
				h.BodyWarnings = append(h.BodyWarnings, "This lifts a stop: the stored route's peers were removed.")
			}
			return before, showRoute(route), err
		},
	}
}

// ListRoutes responds with one page of the tenant's routes, and the warnings about their protection
// and offers.
func (h Handler) ListRoutes() error {
	read, cursor, limit, err := h.Page()
	if err != nil {
		return err
	}

	page, next, index, err := h.services.Routes.List(h.Context(), read, h.Auth.TenantID, cursor, limit)
	if err != nil {
		return err
	}

	listed := make([]*placement.Route, len(page))
	shown := make([]*placement.Definition, len(page))
	for i := range page {
		listed[i] = &page[i]
		shown[i] = page[i].Definition()
	}

	found := append(h.protectionWarnings(listed...), h.targetWarnings(listed...)...)
	fields := append([]reply.Field{reply.List("routes", shown), reply.Cursor(next)}, h.WarningFields(found)...)
	return h.Result(index, nil, http.StatusOK, fields...)
}

// checkRedaction refuses a route that redacts with a ruleset that doesn't exist.
func (h Handler) checkRedaction(r *placement.Definition) error {
	check := func(field string, policyID *string) error {
		if policyID == nil || *policyID == "" || h.Planned.HasRuleset(*policyID) {
			return nil
		}
		_, _, err := h.services.Rulesets.Get(h.Context(), storage.Read{}, h.Auth.TenantID, *policyID)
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

// explainedRun is a run whose placement is to be explained. It has the form of a run request, but
// the input may be omitted. Fields that don't affect the placement are ignored.
type explainedRun struct {
	AgentID       string                 `json:"agent_id"`
	Input         run.Input              `json:"input"`
	Context       run.Context            `json:"context"`
	PolicyContext *tenancy.PolicyContext `json:"policy_context"`
	Options       agent.RunDefaults      `json:"run_options"`
}

// ExplainRoute responds with where a run would go, and why not elsewhere. It doesn't create the run.
func (h Handler) ExplainRoute() error {
	var body struct {
		Run      *explainedRun `json:"run_request"`
		Selector *run.Selector `json:"target_selector"`
		// CalledFor is the partner for which an agent of the tenant works when it calls the run.
		CalledFor string `json:"called_for"`
	}
	if err := h.DecodeBody(&body); err != nil {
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
	placing, err := service.NewPlacing(h.Auth, body.Run.AgentID, req)
	if err != nil {
		return request.Within("run_request", err)
	}
	placing.Selector = body.Selector
	if body.CalledFor != "" {
		clusterID := h.services.Placement.ClusterOf(body.CalledFor)
		if clusterID == "" {
			return fault.Invalid("called_for", "called_for must be the name of a paired organisation.")
		}
		placing.CalledFor(clusterID)
	}
	placed, err := h.services.Placement.Explain(h.Context(), placing)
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
	fields := []reply.Field{reply.Of("decision", decision), reply.Of("candidates", placed.Candidates)}
	if placed.Redact != "" {
		fields = append(fields, reply.Of("redact", placed.Redact))
		fields = append(fields, h.WarningFields(h.warnings().OfRedaction(placed.Redact))...)
	}
	if placed.Replace {
		fields = append(fields, reply.Of("on_lost", placement.OnLostReplace))
	}
	if placed.ReplaceFailed {
		fields = append(fields, reply.Of("on_failure", placement.OnFailureReplace))
	}
	if len(placed.Shares) > 0 {
		fields = append(fields, reply.Of("shares", placed.Shares))
	}
	return h.Reply(http.StatusOK, fields...)
}
