package main

import (
	"context"
	"slices"
	"strings"

	"github.com/nexixai/agentos/api/client"
)

// warnOfRoute warns of probable mistakes in a route that was just put. They are only warnings, because a route may be created
// before the peering and the agent that it is for.
func (a *app) warnOfRoute(ctx context.Context, c *conn, r *client.Route) {
	if r.OnLost == onLostReplace && len(r.Targets) == 1 {
		a.say("warning: the route %s has only one target; until it has another, no run is replaced", plain(r.ID))
	}
	orgs, owners := map[string]bool{}, map[string][]string{} // owners are the organisations, by the names of their nodes
	add := func(organization, stackID string) {
		if orgs[organization] = true; !slices.Contains(owners[stackID], organization) {
			owners[stackID] = append(owners[stackID], organization)
		}
	}
	for page, err := range c.Peers().Pages(ctx) {
		var away []client.AwayPeer
		if err != nil || page.Beside("unreachable", &away) != nil {
			return // nothing is known, so there is nothing to warn of
		}
		for _, p := range page.Items {
			if p.State != "revoked" && p.State != "seen" {
				add(p.Organization, p.StackID)
			}
		}
		for _, p := range away {
			add(p.Organization, p.StackID)
		}
	}
	strange := false
	for _, t := range r.Targets {
		switch known := owners[t.StackID]; {
		case t.StackID != "" && t.Organization == "" && len(known) > 1:
			forms := strings.Join(known, "/"+t.StackID+", ") + "/" + t.StackID
			a.say("warning: the name %s is ambiguous, so the route %s sends nothing to another organisation's node of that name; use one of %s",
				plain(t.StackID), plain(r.ID), plain(forms))
		case t.StackID != "" && (len(known) == 0 || t.Organization != "" && !slices.Contains(known, t.Organization)):
			strange = true
			a.say("warning: no node %s is known here; until there is one, the route %s sends nothing there (agentos peers list)",
				plain(strings.TrimPrefix(t.Organization+"/"+t.StackID, "/")), plain(r.ID))
		case t.StackID == "" && !t.Local && !orgs[t.Organization]:
			strange = true
			a.say("warning: this cluster is not paired with an organisation %s; until it is, the route %s sends nothing there (agentos peers list)", plain(t.Organization), plain(r.ID))
		}
	}
	if strange || r.Match.AgentID == "" {
		return
	}
	e, err := c.ExplainRoute(ctx, client.RouteExplain{
		AgentID: r.Match.AgentID, Context: &client.RunContext{Labels: r.Match.Labels},
		PolicyContext: &client.PolicyContext{Region: r.Match.Region, DataClassification: r.Match.DataClassification},
	})
	if err == nil && e.Decision.Target == nil {
		a.say("warning: no place takes runs of %s now; agentos routes explain --agent %s shows why", plain(r.Match.AgentID), plain(r.Match.AgentID))
	}
}

// warnOfTier warns of models that their backends don't list. They are only warnings, because a server may get a model later.
func (a *app) warnOfTier(ctx context.Context, c *conn, t *client.Tier) {
	for _, id := range t.Models {
		name, _, _ := strings.Cut(id, "/")
		b, err := c.GetBackend(ctx, name)
		if err != nil || len(b.Models) == 0 || slices.ContainsFunc(b.Models, func(m client.Model) bool { return m.ID == id || m.ID == id+":latest" }) {
			continue // it is there, or nothing is known
		}
		a.say("warning: the backend %s lists no model %s; until it does, this model doesn't serve the tier (agentos models show %s)", plain(name), plain(id), plain(name))
	}
}
