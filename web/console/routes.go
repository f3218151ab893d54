package console

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/resourcekind"
	"github.com/nexixai/agentos/web/console/internal/objectform"
	"github.com/nexixai/agentos/web/console/internal/targets"
)

// routes are the tenant's rules for where runs are placed.
var routes = &objects{
	Title: "Routes", One: "route", Page: "routes", plural: "routes", writes: "tenants:admin",
	kind:     resourcekind.Of("route"),
	empty:    func() any { return new(client.Route) },
	Explains: "A route decides which runs go to a peer, and what is redacted first. Accepting an offer creates a route.",
	Blank: `{
  "match": {},
  "targets": [{"organization": "", "max_data_classification": "internal"}],
  "redact": "pol_default",
  "restore_values": true,
  "no_client_tools": true,
  "adopt_timeout": true,
  "on_lost": "fail",
  "on_failure": "avoid",
  "sticky": "session"
}`,
	line: routeLine, fields: objectform.Route, settle: settleRoute,
	beside: func(q *request, v *objectView, raw json.RawMessage) error {
		v.Route = newRouteCard(raw, v.nonRedacting)
		v.Route.Exists = q.exists
		return nil
	},
	annotate: markFaultyRoutes,
	page:     showRoute,
}

// settleRoute adds and removes the targets that a route's form asks for.
func settleRoute(q *request, shown, edited json.RawMessage) (json.RawMessage, error) {
	return objectform.SettleRoute(shown, edited, func() []client.KnownPeer {
		known, _, _, _ := q.peers(q.r.Context()) // without them, a member counts as a peer, which is stricter
		return known
	})
}

// markFaultyRoutes adds the targets that aren't healthy to the list of routes.
func markFaultyRoutes(q *request, v *objectsView) {
	all := targets.Read(q.ui(), "")

	v.Faulty = all.Faulty()
	for i := range v.Lines {
		v.Lines[i].Faults = all.RouteFaults(v.Lines[i].ID)
	}
}

// showRoute shows a route, with the states of its targets if it is stored.
func showRoute(q *request, v *objectView) error {
	if v.Route != nil {
		v.Route.Results = targets.Read(q.ui(), v.ID)
	}
	return v.showDefinition(q, v)
}

// routeCard describes a route in words.
type routeCard struct {
	client.Route
	// Exists reports whether the reader can open an object that the route names.
	Exists func(section, objectID string) bool
	// Results is nil if the reader may not see runs.
	Results *targets.Table
}

// newRouteCard describes a route without the rulesets that redact nothing.
func newRouteCard(raw json.RawMessage, nonRedacting client.NonRedactingRulesets) *routeCard {
	route := decoded[client.Route](raw)

	route.Redact = nonRedacting.Effective(route.Redact)
	for _, t := range route.Targets {
		if t.Redact != nil {
			*t.Redact = nonRedacting.Effective(*t.Redact)
		}
	}
	return &routeCard{Route: route}
}

func routeLine(raw json.RawMessage, nonRedacting client.NonRedactingRulesets) (objectLine, bool) {
	r := newRouteCard(raw, nonRedacting)
	l := objectLine{ID: r.ID}
	var places []string
	for _, t := range r.Targets {
		places = append(places, r.Place(t))
		if t.Terms != nil && t.Terms.CapUSD > 0 {
			l.Tags = append(l.Tags, "up to "+dollars(t.Terms.CapUSD)+" per run")
		}
	}
	l.Gist = r.Matches() + " → " + strings.Join(places, ", ")
	switch {
	case !r.Leaves():
	case r.Varies():
		l.Tags = append(l.Tags, "per-target redaction")
	case r.Redact != "":
		l.Tags = append(l.Tags, "redacts")
	default:
		l.Tags = append(l.Tags, "doesn’t redact")
	}
	return l, true
}

// Varies reports whether a target has its own redaction.
func (r routeCard) Varies() bool {
	return slices.ContainsFunc(r.Targets, func(t client.RouteTarget) bool { return t.Redact != nil })
}

// Redaction describes a target's own redaction, or returns "".
func (routeCard) Redaction(t client.RouteTarget) string {
	switch {
	case t.Redact == nil:
		return ""
	case *t.Redact == "":
		return "Data sent to this target isn’t redacted, including personal data."
	}
	return "Data sent to this target is redacted with " + *t.Redact + "."
}

// Matches says which runs the route applies to.
func (r routeCard) Matches() string {
	var parts []string
	add := func(name, value string) {
		if value != "" {
			parts = append(parts, name+" "+value)
		}
	}
	add("agent", r.Match.AgentID)
	for _, key := range slices.Sorted(maps.Keys(r.Match.Labels)) {
		add("label", key+":"+r.Match.Labels[key])
	}
	add("tier", r.Match.ModelTier)
	add("region", r.Match.Region)
	add("class", r.Match.DataClassification)
	if len(parts) == 0 {
		return "every run"
	}
	return strings.Join(parts, ", ")
}

// MaxHold returns how long a run waits while no target is reachable; 0 means until its deadline.
func (r routeCard) MaxHold() time.Duration { return time.Duration(r.MaxHoldMS) * time.Millisecond }

// SlowAfter returns the duration after which a run counts as a failure of its target; 0 means never.
func (r routeCard) SlowAfter() time.Duration {
	if r.SlowAfterMS == nil {
		return 0
	}
	return time.Duration(*r.SlowAfterMS) * time.Millisecond
}

// Role says whether a target has a share of the runs, or is only a fallback.
func (routeCard) Role(t client.RouteTarget) string {
	if t.Weight != nil && *t.Weight == 0 {
		return "Fallback"
	}
	return "Target"
}

// Place names a target.
func (routeCard) Place(t client.RouteTarget) string {
	if t.Local {
		return "this cluster"
	}
	return strings.Join(some(t.Organization, t.StackID), "/")
}

// Leaves reports whether the route may lead out of this cluster.
func (r routeCard) Leaves() bool {
	return slices.ContainsFunc(r.Targets, func(t client.RouteTarget) bool { return !t.Local })
}

// describeRedaction says how a forwarded run was sent, given the ruleset that redacted it.
func describeRedaction(policyID string) string {
	if policyID == "" {
		return "unredacted"
	}
	return "redacted by " + policyID
}
