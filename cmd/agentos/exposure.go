package main

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/nexixai/agentos/api/client"
)

// journalExposure says what the caller of a grant sees of the host's work.
func journalExposure(g *client.Grant) string {
	if cmp.Or(g.Journal, "full") == "full" {
		return "everything that the runs do: tool calls and results, intermediate answers, models and costs (journal full)"
	}
	return "only results, questions and token counts (journal withheld)"
}

// exportExposure is journalExposure for a grant of ours, with the agents whose offers withhold more.
func exportExposure(g *client.Grant, offers []client.Offer) string {
	var withheld []string
	for _, o := range offers {
		if o.Granted && offeredUnder(&o, g) && o.Journal == "withheld" {
			withheld = append(withheld, o.AgentID)
		}
	}
	if g.Journal == "withheld" || len(withheld) == 0 {
		return journalExposure(g)
	}
	text := "of " + strings.Join(withheld, ", ") + ": " + journalExposure(&client.Grant{Journal: "withheld"})
	if g.Agents == nil || len(g.Agents) > len(withheld) {
		text += "; of the other agents: " + journalExposure(g)
	}
	return text
}

// importExposure is journalExposure for a partner's grant, which doesn't say what its offers withhold.
func importExposure(g *client.Grant) string {
	if g.Journal == "withheld" {
		return journalExposure(g)
	}
	return journalExposure(g) + ", unless the agent's offer withholds it"
}

// redactionExposure says what another organisation gets by a route with this redact setting.
func redactionExposure(policyID string) string {
	if policyID == "" {
		return "unredacted"
	}
	return "redacted by " + policyID
}

// redactionRow says how a run is sent, if the chosen candidate belongs to another organisation.
func redactionRow(t *table, candidates []client.Candidate, policyID string) {
	for _, c := range candidates {
		if c.Chosen && slices.ContainsFunc(c.Reasons, func(r client.Reason) bool { return r.Check == "grant" }) {
			t.row("sent", redactionExposure(policyID))
		}
	}
}

// leavesCluster reports whether a route may lead to another organisation.
func leavesCluster(r *client.Route) bool {
	return slices.ContainsFunc(r.Targets, func(t client.RouteTarget) bool { return !t.Local })
}

// warnOfRedaction warns if the ruleset that a route redacts with doesn't redact anything.
func (a *app) warnOfRedaction(ctx context.Context, c *conn, policyID string) {
	if policyID == "" {
		return
	}
	r, err := c.baseClient().GetRuleset(ctx, policyID)
	if err == nil && (r.ReportOnly || len(r.Redact)+len(r.Custom) == 0) {
		a.say("warning: the ruleset %s redacts nothing, so everything is sent as it is", plain(policyID))
	}
}

// warnOfSharedMemory warns of tenants whose memory a peering's grants share with other grants.
func (a *app) warnOfSharedMemory(ctx context.Context, c *conn, p *client.Peering) {
	users := make(map[string][]string) // ORG/TENANT, by our tenant
	for page, err := range c.Peerings().Pages(ctx) {
		if err != nil {
			return // nothing is known, so there is nothing to warn of
		}
		for _, other := range page.Items {
			for _, g := range other.Exports {
				if other.State != "revoked" && usesMemory(&g) {
					users[g.LocalTenantID] = append(users[g.LocalTenantID], cmp.Or(other.Organization, other.ID)+"/"+g.TenantID)
				}
			}
		}
	}
	for _, g := range p.Exports {
		if sharing := users[g.LocalTenantID]; usesMemory(&g) && len(sharing) > 1 {
			a.say("warning: %s share the memory of %s: each can read what the others store. "+
				"Give its agents \"memory_owner: partner\", or leave memory:read and memory:write out of --scopes",
				plain(strings.Join(sharing, ", ")), plain(g.LocalTenantID))
			delete(users, g.LocalTenantID)
		}
	}
}

func usesMemory(g *client.Grant) bool {
	return slices.Contains(g.Scopes, "memory:read") || slices.Contains(g.Scopes, "memory:write")
}
