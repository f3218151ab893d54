package peers

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/peerstate"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/fault"
)

// grantChange is what one "peerings exports" does to the grants of a peering.
type grantChange struct {
	grants []client.Grant
	// keep says that grants of other tenants stay, except those of the tenants in remove.
	keep   bool
	remove []string
	// scopes, if set, are added to the existing grants of the tenants in grants, which otherwise stay.
	scopes []string
	// tenants are the values of --tenant, one for each grant, or nil if the grants come from a file.
	tenants []string
	flags   *pflag.FlagSet
}

// merges reports whether existing grants change only in the settings that are named.
func (ch grantChange) merges() bool { return ch.keep && len(ch.tenants) > 0 || len(ch.scopes) > 0 }

func grantOf(grants []client.Grant, theirTenant string) int {
	return slices.IndexFunc(grants, func(g client.Grant) bool { return g.TenantID == theirTenant })
}

// apply returns the grants after the change.
func (ch grantChange) apply(before []client.Grant) ([]client.Grant, error) {
	if len(ch.scopes) > 0 {
		return ch.addScopes(before)
	}
	if !ch.keep {
		return ch.grants, nil
	}
	if ch.merges() {
		return ch.merge(before), nil
	}
	for _, tenant := range ch.remove {
		if grantOf(before, tenant) < 0 {
			return nil, fault.New(fault.NotFound, "There is no grant for the peer's tenant %q.", tenant)
		}
	}
	kept := slices.DeleteFunc(slices.Clone(before), func(g client.Grant) bool {
		return slices.Contains(ch.remove, g.TenantID) || grantOf(ch.grants, g.TenantID) >= 0
	})
	return append(kept, ch.grants...), nil
}

// merge adds the new grants, and sets the named settings in the existing ones.
func (ch grantChange) merge(before []client.Grant) []client.Grant {
	after := slices.Clone(before)
	for n, g := range ch.grants {
		i := grantOf(before, g.TenantID)
		if i < 0 {
			after = append(after, g)
			continue
		}
		old := &after[i]
		if strings.Contains(ch.tenants[n], "=") {
			old.LocalTenantID = g.LocalTenantID
		}
		if ch.flags.Changed("scopes") {
			old.Scopes = g.Scopes
		}
		if ch.flags.Changed("agents") {
			old.Agents = g.Agents
		}
		if ch.flags.Changed("max-class") {
			old.MaxDataClassification = g.MaxDataClassification
		}
		old.Journal = cmp.Or(g.Journal, old.Journal)
		if q := g.Quotas; q != nil {
			kept := cmp.Or(old.Quotas, q)
			old.Quotas = &client.GrantQuotas{
				MaxConcurrentRuns: cmp.Or(q.MaxConcurrentRuns, kept.MaxConcurrentRuns),
				Budget:            cmp.Or(q.Budget, kept.Budget),
				MaxRunCostUSD:     cmp.Or(q.MaxRunCostUSD, kept.MaxRunCostUSD),
			}
		}
	}
	return after
}

// liftedLimits returns the limits of old that g lacks, named like the flags that set them.
func liftedLimits(old, g *client.Grant) []string {
	kept := grantLimits(g)
	return slices.DeleteFunc(grantLimits(old), func(limit string) bool {
		flag, _, _ := strings.Cut(limit, "=")
		return flag == "lower-cap" || slices.ContainsFunc(kept, func(other string) bool { return strings.HasPrefix(other, flag+"=") })
	})
}

// widening describes what g allows beyond old, or returns "". Only a grant that names both its agents
// and its scopes is taken as complete, and may lift limits.
func widening(old, g *client.Grant) string {
	var gains []string
	if old.Agents != nil && slices.Contains(g.Agents, "*") {
		gains = append(gains, "all agents of "+g.LocalTenantID)
	}

	omitsAgents := g.Agents == nil && old.Agents != nil
	partial := g.Scopes == nil || omitsAgents
	if lifted := liftedLimits(old, g); partial && len(lifted) > 0 {
		gains = append(gains, "runs without "+strings.Join(lifted, ", "))
	}

	added := slices.DeleteFunc(slices.Clone(g.Scopes), func(s string) bool { return slices.Contains(old.Scopes, s) })
	if len(added) > 0 {
		gains = append(gains, "the scopes "+strings.Join(added, ","))
	}
	return strings.Join(gains, " and ")
}

// refuseWidening returns an error if a replacement would widen a grant that has offers.
func (ch grantChange) refuseWidening(ctx context.Context, c *cli.Conn, p *client.Peering) error {
	if ch.merges() {
		return nil
	}
	for n, g := range ch.grants {
		i := grantOf(p.Exports, g.TenantID)
		if i < 0 {
			continue
		}
		gains := widening(&p.Exports[i], &g)
		if gains == "" {
			continue
		}
		offers, err := peeringOffers(ctx, c, p)
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(offers, func(o client.Offer) bool { return offeredUnder(&o, &p.Exports[i]) }) {
			continue
		}
		return cli.Fail(cli.ExitConflict, fmt.Errorf("refusing to replace a grant used by an offer: tenant %s would gain "+
			"access to %s",
			cli.Escape(g.TenantID), cli.Escape(gains)),
			"to keep the grant's other settings, run: "+ch.addCommand(p, n))
	}
	return nil
}

// addCommand returns the command that merges the change's grants into the existing ones. For a file, it
// returns the beginning of that for the nth grant.
func (ch grantChange) addCommand(p *client.Peering, n int) string {
	text := "agentos peerings exports " + cli.ShellQuote(cmp.Or(p.Organization, p.ID)) + " --add"
	if len(ch.tenants) == 0 {
		return text + " --tenant " + cli.ShellQuote(ch.grants[n].TenantID) + " SETTINGS"
	}
	for _, pair := range ch.tenants {
		text += " --tenant " + cli.ShellQuote(pair)
	}
	for _, name := range grantSettings {
		if f := ch.flags.Lookup(name); f.Changed {
			value := f.Value.String()
			if list, ok := f.Value.(pflag.SliceValue); ok {
				value = strings.Join(list.GetSlice(), ",")
			}
			separator := " "
			if f.NoOptDefVal != "" { // a boolean flag takes no separate argument
				separator = "="
			}
			text += " --" + name + separator + cli.ShellQuote(value)
		}
	}
	return text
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

func (ch grantChange) addScopes(before []client.Grant) ([]client.Grant, error) {
	after := slices.Clone(before)
	for _, g := range ch.grants {
		i := grantOf(after, g.TenantID)
		if i < 0 {
			return nil, fault.New(fault.NotFound, "There is no grant for the peer's tenant %q.", g.TenantID)
		}
		added := slices.DeleteFunc(slices.Clone(ch.scopes), func(s string) bool { return slices.Contains(after[i].Scopes, s) })
		after[i].Scopes = slices.Concat(after[i].Scopes, added)
	}
	return after, nil
}

// changeGrants applies a change, and reports the earlier grants that it has removed or replaced.
// If somebody else changes the peering in between, it starts again, so that no grant is lost.
func changeGrants(ctx context.Context, a *cli.App, c *cli.Conn, peering string, ch grantChange) (*client.Peering, error) {
	const attempts = 5
	for attempt := 1; ; attempt++ {
		before, err := c.GetPeering(ctx, peering)
		if err != nil {
			return nil, err
		}
		grants, err := ch.apply(before.Exports)
		if err != nil {
			return nil, err
		}
		if err := ch.refuseWidening(ctx, c, before); err != nil {
			return nil, err
		}
		call := client.Call{IfMatch: c.ETag()}
		after, err := c.With(call).PutExports(ctx, before.ID, grants)
		if fault.Is(err, fault.Conflict) && call.IfMatch != "" && attempt < attempts {
			continue
		}
		if err == nil {
			sayLostGrants(a, before.Exports, after.Exports, ch)
			warnOfEndedOffers(ctx, a, c, before, after)
		}
		return after, err
	}
}

// warnOfEndedOffers names the offers that a change of the grants has made unusable.
func warnOfEndedOffers(ctx context.Context, a *cli.App, c *cli.Conn, before, after *client.Peering) {
	offers, _ := peeringOffers(ctx, c, after) // the grants are changed all the same

	for _, o := range offers {
		allows := func(g client.Grant) bool {
			hasAgent := g.Agents == nil || slices.Contains(g.Agents, o.AgentID)
			return offeredUnder(&o, &g) && peerstate.AllowsRuns(g) && hasAgent
		}

		if slices.ContainsFunc(before.Exports, allows) && !slices.ContainsFunc(after.Exports, allows) {
			a.Say("warning: the offer %s of %s can't be used without a grant for that agent", o.ID, cli.Escape(o.AgentID))
		}
	}
}

func sayLostGrants(a *cli.App, before, after []client.Grant, ch grantChange) {
	removed := false
	for _, g := range before {
		verb, now := "replaced", ""
		if ch.merges() {
			verb = "changed"
		}
		if i := grantOf(after, g.TenantID); i < 0 {
			verb, removed = "removed", true
		} else if reflect.DeepEqual(g, after[i]) {
			continue
		} else {
			now = fmt.Sprintf("; it is now for %s, with %s journal=%s",
				grantedAgents(&after[i]), grantTerms(&after[i]), cmp.Or(after[i].Journal, "full"))
			if lifted := liftedLimits(&g, &after[i]); len(lifted) > 0 {
				now += ", and no longer has " + strings.Join(lifted, ", ")
			}
		}
		a.Say("%s the grant %s=%s for %s", verb, cli.Escape(g.TenantID), cli.Escape(g.LocalTenantID), cli.Escape(grantedAgents(&g)+now))
	}
	if removed && !ch.keep && len(ch.grants) > 0 {
		a.Say("hint: use --add to keep the grants of other tenants")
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
