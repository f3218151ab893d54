//go:build simulation

package lifecycle_test

import (
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/api/client"
)

// Organisations form a chain: each has a grant at the next, and routes runs for the agents of all
// later ones to it. Grants change, and peerings are suspended.
// No more runs work under a grant than it allows.
var _ = register(feature{
	name:     "forwarding",
	counters: []string{"forwarded runs"},
	configure: func(d *draw) {
		for range oneOf(d, 1, 1, 2) {
			d.plan.regions = append(d.plan.regions, oneOf(d, "us", "eu"))
		}
	},
	setup:   pairOrgs,
	actions: []action{{2, changeGrant}, {1, suspendPeering}},
	shape: func(d *draw, r *request) {
		r.host = habit(d, "host", 0, 0, 1, 1, 1, len(d.plan.regions)-1)
		if r.host > 0 && d.chance(10) {
			r.origin = 1
		}
	},
	onEvent: checkGrantLimit,
})

// grants has, for each organisation, what it grants the one before it. Nil means nothing.
type grants [3]setting[*client.Grant]

// peeringOf returns the id of the peering between an organisation and the one before it.
func peeringOf(org int) string { return "prg_" + orgNames[org] }

func drawGrant(d *draw) *client.Grant {
	g := &client.Grant{
		TenantID: busyTenantID, LocalTenantID: busyTenantID, Agents: []string{"*"}, Journal: journalOf(d.plan),
		Scopes:                []string{"runs:create", "runs:read", "runs:cancel", "agents:read", "tools:invoke", "models:invoke"},
		MaxDataClassification: habit(d, "class of grants", "internal", "internal", "confidential", "restricted"),
	}
	if most := habit[int64](d, "limit of grants", 0, 0, 1, 1, 3); most > 0 {
		g.Quotas = &client.GrantQuotas{MaxConcurrentRuns: &most}
	}
	both := []string{"memory:read", "memory:write"}
	g.Scopes = append(g.Scopes, oneOf(d, both, both, nil, both[1:], both[1:])...)
	drawBudget(d, g)
	return g
}

func pairOrgs(d *draw) step {
	drawn := []*client.Grant{nil}
	for range d.plan.regions[1:] {
		drawn = append(drawn, drawGrant(d))
	}
	lostAfterMS := oneOf[int64](d, 0, 0, 10_000)
	return newStep(func(w *world) { w.pair(drawn, lostAfterMS) },
		"the regions are %v, the grants %s, and lost_after_ms is %d", d.plan.regions, toJSON(drawn[1:]), lostAfterMS)
}

// pair chains the organisations. granted has what each of them grants the one before it.
func (w *world) pair(granted []*client.Grant, lostAfterMS int64) {
	for _, executor := range w.orgs[1:] {
		origin := w.orgs[executor.index-1]
		invitation, err := executor.operator.InvitePeer(w.ctx(), peeringOf(executor.index), time.Hour)
		w.must(err)
		_, err = origin.operator.AcceptPeer(w.ctx(), invitation.Token, "")
		w.must(err)

		w.grant(executor.index, granted[executor.index])
		for _, host := range w.orgs[executor.index:] {
			_, err = origin.admin.PutRoute(w.ctx(), "rte_"+host.name, withoutDefaults(client.Route{
				Match:   client.RouteMatch{AgentID: agentOf(host.index)},
				Targets: []client.RouteTarget{{Organization: executor.name}}, LostAfterMS: lostAfterMS,
			}))
			w.must(err)
		}
	}
}

// grant replaces an organisation's grant, and reports whether that was acknowledged.
func (w *world) grant(org int, g *client.Grant) (acknowledged bool) {
	exports := []client.Grant{}
	if w.orgs[org].deleting { // a grant needs its tenant
		g = nil
	}
	if g != nil {
		exports = append(exports, *g)
	}
	stateOf[grants](w)[org].change(w, g, func() error {
		_, err := w.orgs[org].operator.PutExports(w.ctx(), peeringOf(org), exports)
		acknowledged = err == nil
		return err
	})
	return acknowledged
}

// executor draws an organisation that has a grant to give.
func (d *draw) executor() int { return 1 + d.below(len(d.plan.regions)-1) }

func changeGrant(d *draw) step {
	org, g := d.executor(), drawGrant(d)
	return newStep(func(w *world) { w.grant(org, g) }, "%s grants %s", orgNames[org], toJSON(g))
}

// suspendPeering lets one side suspend a peering for a while.
func suspendPeering(d *draw) step {
	executor := d.executor()
	side, pause := executor-d.below(2), oneOf(d, time.Second, 10*time.Second)
	return newStep(func(w *world) {
		operator, peeringID := w.orgs[side].operator, peeringOf(executor)
		if _, err := operator.SuspendPeering(w.ctx(), peeringID); w.accepted(err) {
			stateOf[suspensions](w).extend(time.Now().Add(pause))
			w.after(pause, func() {
				stateOf[suspensions](w).extend(time.Now())
				_, err := operator.ResumePeering(w.ctx(), peeringID)
				w.accepted(err)
			})
		}
	}, "%s suspends %s for %v", orgNames[side], peeringOf(executor), pause)
}

// suspensions has the end of the latest suspension of a peering.
type suspensions struct{ until time.Time }

func (s *suspensions) extend(until time.Time) {
	if until.After(s.until) {
		s.until = until
	}
}

// cancelDue returns from when a cancel that was requested at a time can end a run. A forwarded run ends
// when its executor responds, and no call passes while a peering is suspended.
func (w *world) cancelDue(r *modelRun, requested time.Time) time.Time {
	reachable := stateOf[suspensions](w).until.Add(recovery)
	if r.forwarded && reachable.After(requested) {
		return reachable
	}
	return requested
}

// underGrant reports whether a run is here for another organisation, or below such a run.
func (r *modelRun) underGrant() bool { return r.request != nil && r.request.origin < r.org.index }

// checkGrantLimit counts the runs under a grant that certainly work, because they call a model.
func checkGrantLimit(w *world, r *modelRun, e *journalEvent) {
	if e.Type != event.ModelRequested || !r.underGrant() {
		return
	}
	var working []*modelRun
	since := e.tick // a lower limit doesn't stop runs that have begun
	for _, other := range w.unfinished() {
		if other.org == r.org && other.underGrant() && other.thinking {
			working, since = append(working, other), min(since, other.created.tick)
		}
	}
	if !stateOf[grants](w)[r.org.index].ever(since, e.tick, func(g *client.Grant) bool {
		return g != nil && (g.Quotas == nil || g.Quotas.MaxConcurrentRuns == nil || int64(len(working)) <= *g.Quotas.MaxConcurrentRuns)
	}) && len(working) > 1 {
		w.violate("a grant limits all that works under it", "%v work at once", working)
	}
}

// withoutDefaults turns off what a new route gets by default. Features turn each on, with its checks, so
// that the cases cover routes with and without it.
func withoutDefaults(route client.Route) client.Route {
	route.Explicit = client.RouteFields{Redact: true, NoClientTools: true, AdoptTimeout: true, RestoreValues: true}
	route.Targets[0].MaxDataClassification = "restricted"
	return route
}
