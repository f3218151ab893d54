package placement

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/nexixai/agentos/agent/run"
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
	for _, route := range slices.SortedFunc(slices.Values(routes), r.precedence) {
		if m := &route.Match; m.AgentID != "" && m.specificity() == 1 && found[m.AgentID] == nil {
			found[m.AgentID] = route
		}
	}
	return found, err
}

// checkTerms finds the refusals that follow from a peer's last report. grant is nil if there is none.
func (d *decision) checkTerms(o *option, p *Peer, grant *registry.Grant) {
	if !o.led || grant == nil || p.Capabilities == nil {
		return
	}

	accepted := o.target.Terms
	offer, isOffered := d.offerOf(p.Capabilities, d.agentID)
	offered := offer.At(d.in.Now).Terms

	missing := p.Capabilities.Missing(d.tenantID, d.agentID, accepted)
	onlyForOffers := grant.Agents != nil && !grant.ShowsAgents()
	needsOffer := o.pinned != nil && (onlyForOffers || missing != nil)
	if missing != nil && !missing.Defined {
		o.refusalCode = fault.NotFound
	}

	switch {
	case d.judgesEveryAgent() && d.allPriced(p.Capabilities, grant.Agents):
		d.refuse(o, run.VerdictTermsNotAccepted, "Each agent of the grant has a price, which only a route for that agent can accept.")
	case !isOffered && needsOffer:
		d.refuse(o, run.VerdictOfferWithdrawn, "%s doesn't offer the agent %s at present.", o.Organization, d.agentID)
		o.uncertain = missing == nil // a grant that outlasts its offer allows free runs
	case missing != nil && missing.NeedsSubcontracts:
		d.refuse(o, run.VerdictTermsNotAccepted, "The agent needs subcontracts, but they have not been accepted for the route.")
	case missing != nil && missing.Defined:
		d.refuse(o, run.VerdictAgentMissing, "%s can't execute the agent %s: it is inactive, or its offer lacks --subcontracts.",
			o.Organization, d.agentID)
	case !offered.Priced():
	case accepted == nil:
		d.refuse(o, run.VerdictTermsNotAccepted, "The agent costs %s, but this price has not been accepted for the route.", offered.Price())
	case offered.Exceeds(accepted):
		d.refuse(o, run.VerdictPriceChanged, "The agent now costs %s; the price accepted for the route is %s.",
			offered.Price(), accepted.Price())
	}

	if isOffered {
		d.checkSchema(o, p, &offer)
	}

	limit := d.in.Asked.Request.Options.MaxCostUSD
	if limit != nil && accepted != nil && quota.NUSD(*limit) < int64(accepted.Fee) {
		o.uncertain = o.uncertain || !o.refuses // the run's own limit refuses it before it is sent
		d.refuse(o, run.VerdictRunOptions, "The run's cost limit of %s USD is too low for the price of %s.",
			quota.FormatUSD(quota.NUSD(*limit)), accepted.Price())
	}

	d.checkGrantLimits(o, p.Capabilities, grant, offer)
}

// offerOf returns a peer's offer of an agent to the run's tenant, or else an empty offer.
func (d *decision) offerOf(report *registry.Capabilities, agentID string) (offer registry.OfferSummary, found bool) {
	for i := range report.Offers {
		if o := &report.Offers[i]; o.TenantID == d.tenantID && o.AgentID == agentID {
			return *o, true
		}
	}
	return offer, false
}

// judgesEveryAgent reports whether the verdict is that of a stored route which matches every agent.
func (d *decision) judgesEveryAgent() bool {
	return d.agentID == anyAgent && d.route != nil && d.route.ID != ""
}

// allPriced reports whether there are agents, and each has a priced offer to the run's tenant.
func (d *decision) allPriced(report *registry.Capabilities, agentIDs []string) bool {
	for _, agentID := range agentIDs {
		offer, _ := d.offerOf(report, agentID)
		if terms := offer.At(d.in.Now).Terms; !terms.Priced() {
			return false
		}
	}
	return len(agentIDs) > 0
}

// checkGrantLimits finds the limits of a grant that leave no room for a run under the offer, which may be empty.
func (d *decision) checkGrantLimits(o *option, report *registry.Capabilities, grant *registry.Grant, offer registry.OfferSummary) {
	resetsAt := offer.BudgetResetsAt
	for _, b := range report.ExhaustedBudgets {
		if b.TenantID == d.tenantID {
			resetsAt = b.ResetsAt
		}
	}
	terms := offer.At(d.in.Now).Terms
	if d.in.Now.Before(resetsAt) {
		d.refuseForBudget(o, grant, resetsAt.UTC(), terms.Priced())
		return
	}

	switch q := grant.Quotas; {
	case q == nil:
	case q.MaxConcurrentRuns != nil && *q.MaxConcurrentRuns == 0:
		o.refusalCode = cmp.Or(o.refusalCode, fault.RateLimited)
		d.refuse(o, run.VerdictGrantLimit, "The grant allows no concurrent runs.")
	case q.MaxRunCostUSD != nil && quota.NUSD(*q.MaxRunCostUSD) < int64(terms.Fee):
		o.refusalCode = cmp.Or(o.refusalCode, fault.QuotaExceeded)
		d.refuse(o, run.VerdictGrantLimit, "The grant's limit on the cost of a run is below the price of %v.", terms.Fee)
	}
}

// refuseForBudget records that a grant's budget has no room for a run without a limit of its own.
func (d *decision) refuseForBudget(o *option, grant *registry.Grant, resetsAt time.Time, priced bool) {
	budget := grant.Budget()
	if !o.refuses {
		o.refusalCode = fault.QuotaExceeded
		o.resetsAt = &resetsAt

		takesTheRest := priced && budget != nil && budget.LowersCap()
		o.uncertain = !takesTheRest && slices.Contains(d.in.Asked.Features, "run_limits") // a smaller run may fit
	}

	amount := ""
	if budget != nil {
		amount = fmt.Sprintf(" of %s USD per %s", quota.FormatUSD(quota.NUSD(budget.MaxCostUSD)), budget.Window)
	}
	d.refuse(o, run.VerdictBudgetExhausted, "Another run would exceed the grant's budget%s; the budget resets at %s.",
		amount, resetsAt.Format(time.RFC3339))
}

// refuse records that o would refuse the run, with fault.Conflict unless o.refusalCode is set. A real run
// keeps o as its last target, because the obstacle may be repaired while the run waits.
func (d *decision) refuse(o *option, code run.VerdictCode, format string, args ...any) {
	o.refuses = true
	o.refusalCode = cmp.Or(o.refusalCode, fault.Conflict)
	if d.in.Asked.Explain {
		o.fail(code, "terms", "terms", format, args...)
		return
	}
	o.object(code, o.record("terms", false, format, args...))
}

// checkLedger leaves out a peer for priced runs while their receipts can't be agreed on.
func (d *decision) checkLedger(o *option) {
	if o.target.Terms.Priced() && d.route.RequireReceipts && !o.target.Receipts {
		o.cause = "The route requires receipts, but " + o.Organization + " lacks that feature"
		o.fail(run.VerdictIncompatible, "terms", "receipts", "%s.", o.cause)
	}
	if stopped := d.in.Here.LedgerStopped; stopped == nil || !o.target.Terms.Priced() || !stopped(o.target.PeeringID) {
		return
	}
	o.fail(run.VerdictLedgerStopped, "terms", "ledger",
		"Priced runs can't be sent to %s because the receipt ledger has stopped.", o.Organization)
	o.cause = "The receipt ledger with the seller has stopped; an operator must run 'agentos peerings reattach' to " +
		"start a new ledger"
}
