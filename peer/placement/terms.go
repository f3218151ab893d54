package placement

import (
	"context"
	"slices"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/tenancy/quota"
)

// usesOffer reports whether t has accepted an offer.
func (t *Target) usesOffer() bool {
	return t.Terms != nil || t.Announced != nil || t.Pinned != nil || t.ToolID != "" || t.SellerTenantID != ""
}

// validateOffer checks what t has accepted of an offer. at is its position in the request body.
func (t *Target) validateOffer(at string) error {
	switch {
	case !t.usesOffer():
		return nil
	case t.Terms == nil || t.Organization == "":
		return fault.Invalid(at+".terms", "A route target for an offer must set the fields \"organization\" and \"terms\".")
	case t.SellerTenantID != "" && (!id.Valid(t.SellerTenantID) || t.StackID != ""):
		return fault.Invalid(at+".seller_tenant_id", "seller_tenant_id must be a tenant id, and stack_id must be omitted with it.")
	case t.ToolID != "" && !id.ValidTool(t.ToolID):
		return fault.Invalid(at+".tool_id", "tool_id must be a dot-separated name that starts with \"tool.\".")
	}
	if err := t.Terms.Validate(); err != nil {
		return fault.Invalid(at+".terms", "The offer's terms are invalid: %v.", err)
	}
	if a := t.Announced; a != nil && (a.From.IsZero() || a.Terms.Validate() != nil) {
		return fault.Invalid(at+".announced",
			"A scheduled price change (field \"announced\") must have valid terms and a start time.")
	}
	if t.Pinned == nil {
		return nil
	}
	t.Pinned = new(*t.Pinned) // the caller keeps its own
	return t.Pinned.Normalize(at+".pinned", nil)
}

// ForAgents returns the tenant's routes that match by agent alone, by the agent's id. Of several for
// one agent it returns the one that applies. The routes are shared and must not be modified.
func (r *Routes) ForAgents(ctx context.Context, tenantID string) (map[string]*Route, error) {
	routes, err := r.of(ctx, tenantID, true)
	found := make(map[string]*Route)
	for _, route := range routes {
		if m := &route.Match; m.AgentID != "" && m.specificity() == 1 && found[m.AgentID] == nil {
			found[m.AgentID] = route
		}
	}
	return found, err
}

// checkTerms predicts refusals because of a price or a grant's budget. It only explains: a real run
// is offered anyway, because the peer's last report may be outdated and its refusal is exact.
func (d *decision) checkTerms(o *option, p *Peer) {
	if !d.in.Asked.Explain || !o.led || p.Capabilities == nil {
		return
	}
	accepted := o.target.Terms
	if limit := d.in.Asked.Request.Options.MaxCostUSD; limit != nil && accepted != nil && quota.NUSD(*limit) < int64(accepted.Fee) {
		o.check("terms", false, "terms", "The run's cost limit of %s USD is too low for the price of %s.",
			quota.FormatUSD(quota.NUSD(*limit)), accepted.Price())
	}
	offers := p.Capabilities.Offers
	if i := slices.IndexFunc(offers, func(s registry.OfferSummary) bool { return s.TenantID == d.tenantID && s.AgentID == d.agentID }); i >= 0 {
		const remedy = " Accept the price with 'agentos offers use %s/%s'."
		switch terms := offers[i].At(d.in.Now).Terms; {
		case !terms.Priced():
		case accepted == nil:
			o.check("terms", false, "terms", "The agent costs %s, but this price has not been accepted for the route "+
				"(terms_not_accepted)."+remedy,
				terms.Price(), o.Organization, d.agentID)
		case terms.Exceeds(accepted):
			o.check("terms", false, "terms", "The agent now costs %s; the price accepted for the route is %s (price_changed)."+remedy,
				terms.Price(), accepted.Price(), o.Organization, d.agentID)
		}
	}
	for _, b := range p.Capabilities.ExhaustedBudgets {
		if b.TenantID == d.tenantID && d.in.Now.Before(b.ResetsAt) {
			o.check("terms", false, "terms", "Another run would exceed the grant's budget, which resets at %s.",
				b.ResetsAt.UTC().Format(time.RFC3339))
			return
		}
	}
}

// checkLedger leaves out a peer for priced runs while their receipts can't be agreed on.
func (d *decision) checkLedger(o *option) {
	if o.target.Terms.Priced() && d.route.RequireReceipts && !o.target.Receipts {
		o.cause = "The route requires receipts, but " + o.Organization + " lacks that feature"
		o.check("terms", false, "receipts", "%s.", o.cause)
	}
	if stopped := d.in.Here.LedgerStopped; stopped == nil || !o.target.Terms.Priced() || !stopped(o.target.PeeringID) {
		return
	}
	o.check("terms", false, "ledger",
		"Priced runs can't be sent to %s because the receipt ledger has stopped; see 'agentos peerings statement %[1]s'.",
		o.Organization)
	o.cause = "The receipt ledger with the seller has stopped; an operator must run 'agentos peerings reattach' to " +
		"start a new ledger"
}
