package peers

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/edit"
	"github.com/nexixai/agentos/internal/fault"
)

// grantChange returns the grants that take the place of a peering's. It may modify its argument.
type grantChange func(stored []client.Grant) ([]client.Grant, error)

func grantOf(grants []client.Grant, theirTenant string) int {
	return slices.IndexFunc(grants, func(g client.Grant) bool { return g.TenantID == theirTenant })
}

func errNoGrant(theirTenant string) error {
	return fault.New(fault.NotFound, "There is no grant for the peer's tenant %q.", theirTenant)
}

// removeGrants returns the change that removes the grants of some of the peer's tenants.
func removeGrants(tenants ...string) grantChange {
	return func(stored []client.Grant) ([]client.Grant, error) {
		for _, tenant := range tenants {
			if grantOf(stored, tenant) < 0 {
				return nil, errNoGrant(tenant)
			}
		}
		return slices.DeleteFunc(stored, func(g client.Grant) bool { return slices.Contains(tenants, g.TenantID) }), nil
	}
}

// peeringOffers returns this cluster's offers to the partner of p. It leaves c's last response as it is.
func peeringOffers(ctx context.Context, c *cli.Conn, p *client.Peering) (offers []client.Offer, err error) {
	for o, err := range c.BaseClient().Offers().All(ctx) {
		if err != nil {
			return nil, err
		}
		if o.PeeringID == p.ID {
			offers = append(offers, o)
		}
	}
	return offers, nil
}

func offeredUnder(o *client.Offer, g *client.Grant) bool {
	return o.PartnerTenantID == g.TenantID && o.TenantID == g.LocalTenantID
}

// changeGrants applies a change, and reports the grants that it has removed.
func changeGrants(ctx context.Context, a *cli.App, c *cli.Conn, peering string, change grantChange) (*client.Peering, error) {
	var before *client.Peering
	var missing error
	read := func() (*client.Peering, error) {
		before, missing = c.GetPeering(ctx, peering)
		return before, missing
	}

	after, err := edit.Object(c, read, func(conditional *client.Client, stored *client.Peering) (*client.Peering, error) {
		if stored == nil {
			return nil, missing
		}

		grants, err := change(slices.Clone(stored.Exports))
		if err != nil {
			return nil, err
		}
		return conditional.PutExports(ctx, stored.ID, grants)
	})
	if err != nil {
		return nil, err
	}

	for _, g := range before.Exports {
		if grantOf(after.Exports, g.TenantID) < 0 {
			a.Say("removed the grant %s=%s for %s", cli.Escape(g.TenantID), cli.Escape(g.LocalTenantID), cli.Escape(grantedAgents(&g)))
		}
	}
	warnOfEndedOffers(ctx, a, c, before, after)
	return after, nil
}

// warnOfEndedOffers names the offers that a change of the grants has left without a grant.
// The node reports a pause.
func warnOfEndedOffers(ctx context.Context, a *cli.App, c *cli.Conn, before, after *client.Peering) {
	offers, _ := peeringOffers(ctx, c, after) // the grants are changed all the same

	for _, o := range offers {
		allows := func(g client.Grant) bool {
			hasAgent := g.Agents == nil || slices.Contains(g.Agents, o.AgentID)
			return offeredUnder(&o, &g) && hasAgent
		}

		if slices.ContainsFunc(before.Exports, allows) && !slices.ContainsFunc(after.Exports, allows) {
			a.Say("warning: the offer %s of %s can't be used without a grant for that agent", o.ID, cli.Escape(o.AgentID))
		}
	}
}

func grantedAgents(g *client.Grant) string {
	if g.Agents == nil {
		return "all agents"
	}
	return "agents [" + strings.Join(g.Agents, ", ") + "]"
}

// journalExposure says what the caller of a grant sees of the host's work.
func journalExposure(g *client.Grant) string {
	if cmp.Or(g.Journal, "full") == "full" {
		return "tool calls and results, intermediate answers, models and costs (journal full)"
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
		text += "; for other agents: " + journalExposure(g)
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
