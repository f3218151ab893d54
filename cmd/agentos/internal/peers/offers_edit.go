package peers

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/edit"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/peer/offer"
)

// edit stores the offer with add. The node keeps what the request omits, so only the terms and the
// budget, which it takes as a whole, are completed from what is stored.
func (f *offerFlags) edit(
	a *cli.App, cmd *cobra.Command, c *cli.Conn, add func(*client.Client, context.Context, client.NewOffer) (*client.Offer, error),
) (*client.Offer, error) {
	ctx := cmd.Context()
	read := func() (*client.Offer, error) { return f.stored(ctx, c) }

	added, err := edit.Object(c, read, func(conditional *client.Client, stored *client.Offer) (_ *client.Offer, err error) {
		if err := cli.RefuseEmpty(cmd, "budget", "max-run-cost"); err != nil && stored == nil {
			return nil, err
		}

		o := f.offer
		o.Explicit.Terms = true
		if o.Terms, err = f.terms(cmd, stored); err != nil {
			return nil, err
		}
		if stored != nil && !edit.Given(cmd, "per-run", "per-million-in", "per-million-out", "cap", "from") {
			o.Announced = stored.Announced
		}
		if err := f.setLimits(cmd, c, &o); err != nil {
			return nil, err
		}
		return add(conditional, ctx, o)
	})
	if err != nil {
		return nil, hintAtMissing(err, f.offer.TenantID)
	}
	return added, f.liftLimits(a, cmd, c, added)
}

// buyerID returns the id of the buyer's tenant.
func (f *offerFlags) buyerID() string {
	return cmp.Or(f.offer.CustomerID, f.offer.PartnerTenantID, f.offer.TenantID)
}

// stored returns the offer that the flags name, or nil.
func (f *offerFlags) stored(ctx context.Context, c *cli.Conn) (*client.Offer, error) {
	o := &f.offer
	agentID := cmp.Or(o.AgentID, offer.DerivedAgentID(cmp.Or(o.ToolID, o.ModelRef)))

	found, err := findOffers(ctx, c, o.TenantID, agentID, cmp.Or(o.Organization, id.LocalPeerings)+"/"+f.buyerID())
	if err != nil || len(found) == 0 {
		return nil, err
	}
	return c.GetOffer(ctx, found[0].ID) // a list has no ETag
}

// setLimits gives o the limits of its grant that the flags name.
func (f *offerFlags) setLimits(cmd *cobra.Command, c *cli.Conn, o *client.NewOffer) error {
	var limits client.GrantQuotas

	if edit.Given(cmd, "budget", "lower-cap") {
		p, err := c.BaseClient().GetPeering(cmd.Context(), cmp.Or(o.Organization, id.OfLocalPeering(o.TenantID, f.buyerID())))
		if fault.Is(err, fault.NotFound) && o.Organization != "" { // it may be this organisation's name
			p, err = c.BaseClient().GetPeering(cmd.Context(), id.OfLocalPeering(o.TenantID, f.buyerID()))
		}

		if err == nil { // otherwise the grant is new, or the offer's error names the cause
			if i := grantOf(p.Exports, f.buyerID()); i >= 0 && p.Exports[i].Quotas != nil {
				limits.Budget = p.Exports[i].Quotas.Budget
			}
		}
	}

	err := f.budget.apply(cmd, &limits)
	o.Budget = limits.Budget
	o.MaxRunCostUSD = limits.MaxRunCostUSD
	return err
}

// liftLimits removes the limits whose flags are empty from an offer's grant, which the offer's own request can't do.
func (f *offerFlags) liftLimits(a *cli.App, cmd *cobra.Command, c *cli.Conn, o *client.Offer) error {
	if !edit.Emptied(cmd, "budget") && !edit.Emptied(cmd, "max-run-cost") {
		return nil
	}

	_, err := changeGrants(cmd.Context(), a, c.Aside(), o.PeeringID, func(grants []client.Grant) ([]client.Grant, error) {
		i := grantOf(grants, o.PartnerTenantID)
		if i < 0 || grants[i].Quotas == nil {
			return grants, nil
		}
		return grants, f.budget.apply(cmd, grants[i].Quotas)
	})
	return err
}

// terms returns the terms that the flags make of those of stored, which may be nil. It returns nil if
// the flags say nothing about them.
func (f *offerFlags) terms(cmd *cobra.Command, stored *client.Offer) (*client.Terms, error) {
	priced := edit.Given(cmd, "per-run", "per-million-in", "per-million-out")
	if !priced && !edit.Given(cmd, "cap", "subcontracts", "repeatable") {
		return nil, nil
	}
	if stored == nil && f.offer.CustomerID != "" && !priced {
		return nil, cli.UsageError("a new offer to a customer must have a price; to make it free, use --per-run 0")
	}

	t := cmp.Or(stored, new(client.Offer)).Terms
	edit.Set(cmd, "repeatable", &t.Repeatable, f.repeatable)
	edit.Set(cmd, "subcontracts", &t.Subcontracts, f.subcontracts)

	if priced {
		if err := f.setPrice(cmd, &t); err != nil {
			return nil, err
		}
	}

	limit, err := parseAmount("cap", f.limit)
	edit.Set(cmd, "cap", &t.CapUSD, limit)
	return &t, err
}

// setPrice replaces the price in t, unless that would drop a part which the flags don't name.
func (f *offerFlags) setPrice(cmd *cobra.Command, t *client.Terms) (err error) {
	former := *t
	var named, dropped []string

	for _, part := range []struct {
		flag, text string
		amount     *float64
	}{
		{"per-run", f.perRun, &t.PerRunUSD},
		{"per-million-in", f.perIn, &t.PerMillionInputUSD},
		{"per-million-out", f.perOut, &t.PerMillionOutputUSD},
	} {
		if edit.Given(cmd, part.flag) {
			named = append(named, part.flag)
		} else if *part.amount > 0 {
			dropped = append(dropped, "--"+part.flag+" "+cli.FormatDollars(*part.amount))
		}

		if *part.amount, err = parseAmount(part.flag, part.text); err != nil {
			return err
		}
	}

	makesFree := slices.Equal(named, []string{"per-run"}) && t.PerRunUSD == 0
	if len(dropped) > 0 && !makesFree {
		return cli.UsageError("nothing was changed: the new price would drop %s; name each part, with 0 to remove it",
			strings.Join(dropped, " and "))
	}

	// A cap that the seller has chosen stays while tokens have a price. The node computes any other.
	chosen := pricesTokens(&former) && math.Abs(former.CapUSD-former.PerRunUSD-1) > 1e-9
	if !chosen || !pricesTokens(t) {
		t.CapUSD = 0
	}
	return nil
}

func pricesTokens(t *client.Terms) bool { return t.PerMillionInputUSD > 0 || t.PerMillionOutputUSD > 0 }

// parseAmount parses the value of a flag in USD. That of an omitted flag is 0.
func parseAmount(flag, text string) (float64, error) {
	if strings.ContainsAny(text, "$,") {
		return 0, cli.UsageError("invalid --%s %q: must be an amount in USD such as 0.50"+cli.DollarsHint, flag, text)
	}

	amount, err := negotiation.ParseAmount(cmp.Or(text, "0"))
	if err != nil {
		return 0, cli.UsageError("invalid --%s %q: %v (example: 0.50)", flag, text, err)
	}
	return amount.USD(), nil
}
