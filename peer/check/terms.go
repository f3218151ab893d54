package check

import (
	"fmt"
	"slices"
	"time"

	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/registry"
)

// offersFeature is the negotiated feature of peers that have offers and prices.
const offersFeature = "offers"

// terms finds routes whose runs the peer refuses because of its price.
func (k *check) terms(targets []routeTarget) []Step {
	if !k.caps.Supports[offersFeature] {
		return skipped("its release has no offers", termsStep)
	}
	offers := k.caps.Offers[:min(len(k.caps.Offers), registry.MaxOffers)]
	var failures []Step
	for _, t := range targets {
		i := slices.IndexFunc(offers, func(o registry.OfferSummary) bool {
			return o.TenantID == t.route.TenantID && o.AgentID == t.route.Match.AgentID && id.Valid(o.AgentID)
		})
		if i < 0 {
			continue
		}
		terms, accepted := offers[i].At(time.Now()).Terms, t.target.Terms
		remedy := fmt.Sprintf("as an administrator of %s: agentos offers use %s/%s",
			t.route.TenantID, k.peering.Organization, offers[i].AgentID)
		switch {
		case !terms.Priced():
		case accepted == nil:
			failures = append(failures, failed(termsStep, remedy,
				"%v has accepted no price, and the agent costs %s", t, terms.Price()))
		case terms.Exceeds(accepted):
			failures = append(failures, failed(termsStep, remedy,
				"%v has accepted %s, and the price is now %s", t, accepted.Price(), terms.Price()))
		}
	}
	return summarize(failures, passed(termsStep, "no price exceeds what a route has accepted"))
}
