package offer

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

// Paused reports whether the definition's scopes keep the buyer from running agents. Only a change
// that names the scopes ends a pause. A grant without agents that serves another purpose, such as
// events or memory, isn't paused.
func (d *GrantDefinition) Paused() bool {
	scopes := registry.Grant{Scopes: d.Scopes}
	hasAgents := len(d.Agents)+len(d.Offers) > 0
	hasOtherPurpose := !hasAgents && len(d.Scopes) > 0 && !slices.Contains(d.Scopes, tenancy.RunsRead)
	return d.Scopes != nil && scopes.MissingScope() != "" && !hasOtherPurpose
}

// stopsOf returns the fields of g that refuse every run with a fee, which is in nano-dollars.
func stopsOf(g *registry.Grant, fee int64) (fields []string) {
	tooLow := func(usd float64) bool { return quota.NUSD(usd) < max(fee, 1) }

	if g.MissingScope() != "" {
		fields = append(fields, "scopes")
	}
	if runs := g.MaxRuns(); runs != nil && *runs == 0 {
		fields = append(fields, "quotas.max_concurrent_runs")
	}
	if budget := g.Budget(); budget != nil && tooLow(budget.MaxCostUSD) {
		fields = append(fields, "quotas.budget")
	}
	if most := g.MaxRunCost(); most != nil && tooLow(*most) {
		fields = append(fields, "quotas.max_run_cost_usd")
	}
	return fields
}

// reviewStops warns if the change lifts something that stops the buyer's runs, or pauses the buyer.
func (w *grantWriter) reviewStops() error {
	var fee int64
	for _, o := range w.former.offers {
		if !w.next.Allows(o.AgentID) {
			continue
		}
		fee = max(fee, int64(o.At(w.tx.Now()).Terms.Fee))
		if !w.former.allows(o.AgentID) {
			w.warn("This lets the buyer run %s again, after its grant or that agent was removed.", o.AgentID)
		}
	}

	if w.former.exists {
		remaining := stopsOf(&w.next, fee)
		for _, field := range stopsOf(&w.former.grant, fee) {
			if !slices.Contains(remaining, field) {
				w.warn("This lifts a stop: the stored grant refuses the buyer's runs by its %s.", field)
			}
		}

		hadNoAgents := w.former.grant.Agents != nil && len(w.former.grant.Agents) == 0
		restoresOffers := w.former.set != "" && len(w.offers) > 0 // a set's first apply restores nothing
		if hadNoAgents && (len(w.Grant.Agents) > 0 || restoresOffers) {
			w.warn("This lifts a stop: the stored grant has no agents.")
		}
	}
	return w.reportPause()
}

// reportPause says that the buyer is paused, and warns if the change pauses the buyer's offers.
func (w *grantWriter) reportPause() error {
	text, err := w.pauseNotice(w.tx, &w.former.peering, w.next, w.offers)
	if text == "" {
		return err
	}

	report := w.notice
	if w.former.sellsRuns() && len(w.offers) > 0 {
		report = w.warn
	}
	report("%s", text)
	return nil
}

// pauseNotice returns how to resume the buyer of a grant with these offers, or "" if it isn't paused.
func (c *Commands) pauseNotice(r storage.Reader, p *registry.Peering, g registry.Grant, offers []*registry.Offer) (string, error) {
	if g.MissingScope() == "" || len(offers)+len(g.Agents) == 0 {
		return "", nil
	}

	needed, err := c.derivedScopes(r, g, offers)
	if err != nil {
		return "", err
	}
	var names []string
	for _, scope := range inFormerOrder(slices.Concat(needed, g.Scopes), nil) {
		names = append(names, string(scope))
	}

	return fmt.Sprintf("The buyer is paused, because grant.scopes lacks %s. To resume it, name the scopes, as in "+
		"'agentos grants put %s/%s --tenant %s --scopes %s'.",
		g.MissingScope(), cmp.Or(p.Organization, p.ID), g.TenantID, g.LocalTenantID, strings.Join(names, ",")), nil
}

// PauseNotices returns a notice for each grant that a put of a peering's exports has changed, and whose
// buyer is paused.
func (s *Seller) PauseNotices(ctx context.Context, read storage.Read, before, after *registry.Peering) (notices []string, err error) {
	err = s.store.View(ctx, read, func(r storage.Snapshot) error {
		for _, g := range after.Exports {
			former, _ := before.Export(g.TenantID)
			if g.MissingScope() == "" || reflect.DeepEqual(former, g) {
				continue
			}

			stored, err := readGrant(r, after, g.LocalTenantID, g.TenantID)
			if err != nil {
				return err
			}
			var offers []*registry.Offer
			for _, o := range stored.offers {
				if g.Allows(o.AgentID) {
					offers = append(offers, &o)
				}
			}

			text, err := s.commands.pauseNotice(r, after, g, offers)
			if err != nil {
				return err
			}
			if text != "" {
				notices = append(notices, text)
			}
		}
		return nil
	})
	return notices, err
}
