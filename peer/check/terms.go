package check

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/peer/carrier"
	"github.com/nexixai/agentos/peer/link"
	"github.com/nexixai/agentos/peer/offer"
	"github.com/nexixai/agentos/peer/registry"
)

// offersFeature is the negotiated feature of peers that have offers and prices.
const offersFeature = "offers"

// terms finds routes whose runs the peer refuses because of its price, and exhausted budgets. It adds
// them to failures.
func (k *check) terms(targets []routeTarget, failures []Step) []Step {
	if !k.caps.Supports[offersFeature] {
		return skipped("the peer's release does not support offers", termsStep)
	}
	offers := k.caps.Offers[:min(len(k.caps.Offers), registry.MaxOffers)]
	for _, t := range targets {
		i := slices.IndexFunc(offers, func(o registry.OfferSummary) bool {
			return o.TenantID == t.route.TenantID && o.AgentID == t.route.Match.AgentID && id.Valid(o.AgentID)
		})
		if i < 0 {
			continue
		}
		terms, accepted := offers[i].At(time.Now()).Terms, t.target.TermsAt(time.Now())
		remedy := k.acceptRemedy(t)
		switch {
		case !terms.Priced():
		case accepted == nil:
			failures = append(failures, failed(termsStep, remedy,
				"%v has not accepted the agent's price of %s", t, terms.Price()))
		case terms.Exceeds(accepted):
			failures = append(failures, failed(termsStep, remedy,
				"%v accepted %s, but the price is now %s", t, accepted.Price(), terms.Price()))
		}
	}
	for _, b := range k.caps.ExhaustedBudgets[:min(len(k.caps.ExhaustedBudgets), registry.MaxOffers)] {
		if id.Valid(b.TenantID) {
			remedy := "wait for the reset, or ask for a higher budget; " + k.grantRemedy(b.TenantID, "--budget AMOUNT/month")
			failures = append(failures, failed(termsStep, remedy,
				"another run would exceed the grant's budget for %s, which resets at %s",
				b.TenantID, b.ResetsAt.UTC().Format(time.RFC3339)))
		}
	}
	return summarize(failures, passed(termsStep, "all routes have accepted the current prices"))
}

// acceptRemedy returns how a route's tenant accepts the present terms of the route's agent.
func (k *check) acceptRemedy(t routeTarget) string {
	return fmt.Sprintf("as an administrator of %s: agentos offers use %s/%s",
		t.route.TenantID, k.peering.Organization, t.route.Match.AgentID)
}

// schema returns the failure of the first route that has accepted another output schema than that of
// its offer, or the zero Step.
func (k *check) schema(offers []offer.Published, targets []routeTarget) Step {
	for _, p := range offers {
		for _, t := range targets {
			buys := t.route.TenantID == p.TenantID && t.route.Match.AgentID == p.AgentID
			if buys && t.target.RefusesSchema(&p.OfferSummary, p.Details.OutputSchema) {
				return failed(termsStep, k.acceptRemedy(t), "%v: the agent's output schema has changed since it was accepted", t)
			}
		}
	}
	return Step{}
}

// offers asks the peer for each offer, and returns the findings for the steps routes and terms.
func (k *check) offers(ctx context.Context, targets []routeTarget) (unavailable, invalid []Step) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout/4)
	defer cancel()
	found := make([]Step, len(k.caps.Offers))
	var asking errgroup.Group
	asking.SetLimit(8)
	for i := range found {
		asking.Go(func() error { found[i] = k.offer(ctx, &k.caps.Offers[i], targets); return nil })
	}
	_ = asking.Wait()
	named := func(name string) []Step {
		return slices.DeleteFunc(slices.Clone(found), func(s Step) bool { return s.Name != name })
	}
	return named(routesStep), append(named(termsStep), k.invalid(termsStep, "Offers", k.omitted.Offers...)...)
}

// invalid returns a failed step for each item that violates a section of the appendix.
func (k *check) invalid(name, section string, errs ...error) (failures []Step) {
	for _, err := range errs {
		failures = append(failures, failed(name, k.seeAppendix(section), "the peer sent invalid data: %s", fault.Describe(err)))
	}
	return failures
}

// offer returns what is wrong with an offer, or the zero Step. One that no route uses can't fail a run yet.
func (k *check) offer(ctx context.Context, o *registry.OfferSummary, targets []routeTarget) Step {
	var body json.RawMessage
	path := offer.Path + "?" + url.Values{"tenant_id": {o.TenantID}, "agent_id": {o.AgentID}}.Encode()
	if _, err := k.call(ctx, k.target, link.Request{Method: http.MethodGet, Path: path}, &body); err != nil {
		return warning(routesStep, k.askPeer(), "the state of %s is unknown: %s", o.AgentID, carrier.Reason(err))
	}
	page, invalid, err := offer.DecodePage(body, o.TenantID)
	if err = cmp.Or(err, cmp.Or(invalid...)); err != nil {
		return k.invalid(termsStep, "Offers", err)[0]
	}
	unavailable := func(p offer.Published) bool { return p.AgentID == o.AgentID && p.Unavailable != nil && *p.Unavailable }
	if !slices.ContainsFunc(page.Offers, unavailable) {
		asked := slices.DeleteFunc(page.Offers, func(p offer.Published) bool { return p.AgentID != o.AgentID })
		return k.schema(asked, targets)
	}
	report := warning
	if slices.ContainsFunc(targets, func(t routeTarget) bool {
		return t.route.TenantID == o.TenantID && cmp.Or(t.route.Match.AgentID, o.AgentID) == o.AgentID
	}) {
		report = failed
	}
	remedy := k.atPeer("find the cause with 'agentos runs get RUN' or 'agentos agents get %s'; after the repair, retry a run", o.AgentID)
	return report(routesStep, remedy, "%s is unavailable: the seller can't serve its offer to %s at present", o.AgentID, o.TenantID)
}

// strayOffers finds the peer's offers to tenants that this cluster doesn't have.
func (k *check) strayOffers(ctx context.Context) (failures []Step) {
	for _, o := range k.caps.Offers[:min(len(k.caps.Offers), registry.MaxOffers)] {
		if id.Valid(o.TenantID) && id.Valid(o.AgentID) && k.o.LacksTenant(ctx, o.TenantID) {
			remedy := k.atPeer("'agentos offers delete %s --to %s/%s', then offer it to the right tenant",
				o.AgentID, k.o.Self.Organization, o.TenantID)
			failures = append(failures, failed(grantsStep, remedy, "%s is offered to tenant %s, which does not exist in this cluster",
				o.AgentID, o.TenantID))
		}
	}
	return failures
}

// withdrawnRemedy returns how to give up an offer that is gone, and how the peer's tenant theirs offers
// it again on the accepted terms.
func (k *check) withdrawnRemedy(t routeTarget, theirs string) string {
	giveUp := fmt.Sprintf("as an administrator of %s: agentos routes delete %s", t.route.TenantID, t.route.ID)
	if len(t.route.Targets) > 1 {
		giveUp = fmt.Sprintf("remove %s from the route: 'agentos routes set %s' with --to for each other target",
			k.peering.Organization, t.route.ID)
	}
	terms, again := t.target.Terms, k.shareRemedy(t.route.Match.AgentID, theirs, t.route.TenantID)
	for _, flag := range [...]struct {
		name   string
		amount negotiation.Amount
	}{{"per-run", terms.Fee}, {"per-million-in", terms.Input}, {"per-million-out", terms.Output}, {"cap", terms.Cap}} {
		if flag.amount > 0 {
			again += " --" + flag.name + " " + strconv.FormatFloat(flag.amount.USD(), 'f', -1, 64)
		}
	}
	if terms.Subcontracts {
		again += " --subcontracts"
	}
	if terms.Repeatable {
		again += " --repeatable"
	}
	return giveUp + "; or " + again
}
