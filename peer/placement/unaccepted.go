package placement

import (
	"context"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/tenancy"
)

// UnacceptedOffers returns the offers of a peer whose terms have changed beyond what a route has accepted.
// The seller gets none of those runs, and so could not tell by itself.
func (p *Placer) UnacceptedOffers(ctx context.Context, peering *registry.Peering) (list []registry.UnacceptedOffer) {
	offers, _ := ReportedOffers(p.o.Peers.ByName([]string{peering.Organization}, nil), peering.ID)

	// A verdict may wait for a changed offer's schema, and the peer waits for this list. A later one has the rest.
	const patience = 500 * time.Millisecond
	began := time.Now()

	for _, offer := range offers {
		if time.Since(began) > patience {
			break
		}

		routes, _ := p.o.Routes.of(ctx, offer.TenantID, false) // without them, nothing is reported
		asked := run.Placing{Auth: &tenancy.Auth{TenantID: offer.TenantID}, AgentID: offer.AgentID, Request: new(run.Request)}
		route := p.Rule(routes, &asked, "")
		if route == nil {
			continue
		}

		i := route.TargetOf(&run.Target{Organization: peering.Organization})
		if i < 0 || route.Targets[i].Terms == nil {
			continue
		}

		verdict, _ := p.judge(ctx, route, i)
		if verdict.Code.NeedsConsent() {
			agent := registry.TenantAgent{TenantID: offer.TenantID, AgentID: offer.AgentID}
			list = append(list, registry.UnacceptedOffer{TenantAgent: agent, Code: string(verdict.Code)})
		}
	}
	return list
}

// BuyerVerdict returns why a peer can't run one of this cluster's offers until it accepts the terms, or nil.
func (p *Placer) BuyerVerdict(o *registry.Offer) *run.Verdict {
	sold := registry.TenantAgent{TenantID: o.PartnerTenantID, AgentID: o.AgentID}

	for _, node := range p.o.Peers.ByName([]string{o.Organization}, nil) {
		if node.PeeringID != o.PeeringID || node.Capabilities == nil || !node.Reachable {
			continue
		}

		for _, unaccepted := range node.Capabilities.UnacceptedOffers {
			if code := run.VerdictCode(unaccepted.Code); unaccepted.TenantAgent == sold && code.NeedsConsent() {
				return &run.Verdict{Code: code, Message: "The offer has changed since " + o.Organization + " accepted it."}
			}
		}
	}
	return nil
}
