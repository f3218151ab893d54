package placement

import (
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/peer/registry"
)

// unknown adds a failed option for each target of the route, and for the organisation of the
// caller's selector, for which no node is known.
func (d *decision) unknown() {
	var targets []Target
	if d.route != nil {
		targets = d.route.Targets
	} else if d.selector.Organization != "" {
		targets = []Target{{Organization: d.selector.Organization, StackID: d.selector.StackID}}
	}
	for i := range targets {
		t := &targets[i]
		at := slices.IndexFunc(d.in.Unmet, func(p registry.Peer) bool { return p.Organization == t.Organization })
		known := t.Local || d.route == nil || slices.ContainsFunc(d.options, t.leads)
		if at < 0 && known {
			continue
		}
		o := &option{ok: true, led: true}
		o.Candidate = run.Candidate{StackID: t.StackID, Organization: t.Organization, Reasons: []run.Reason{}}
		if d.route != nil {
			o.via = t
			o.spare, o.score = d.score(t)
			o.pass("route", "The route %s targets this node.", d.route.ID)
		}
		missing := "peering:" + strings.Trim(t.Organization+"/"+t.StackID, "/")
		switch {
		case at < 0 && t.SellerTenantID != "":
			o.fail(run.VerdictOfferWithdrawn, "peering", missing, "The seller has withdrawn its offer.")
		case at < 0 && t.StackID != "":
			o.fail(run.VerdictUnknownNode, "peering", missing, "No node with the name %s was found.", t.place())
		case at < 0:
			o.fail(run.VerdictNotPaired, "peering", missing,
				"This cluster is not paired with %s; pair with it, or remove the target.", t.Organization)
		case d.in.Unmet[at].State == registry.PeerSuspended:
			o.fail(run.VerdictSuspended, "peering", missing, "The peering with %s is suspended.", t.Organization)
		default:
			p := &d.in.Unmet[at]
			o.pass("peering", "The peering with %s is active.", t.Organization)
			o.object(run.VerdictUnreachable, t.Organization+" has not responded yet.")
			o.fail(run.VerdictUnreachable, "live", "live:"+t.Organization,
				"The peer is unreachable at %s%s; none of its nodes has responded yet.",
				p.Address, because(p.Reason))
		}
		d.options = append(d.options, o)
	}
}

// unmet lists the paired organisations without a known node that the routes or the selector name.
func (p *Placer) unmet(a *run.Placing, routes []*Route) (list []registry.Peer) {
	if p.o.Unmet == nil || p.isCustomer(a.Auth) {
		return nil
	}
	organizations, _ := targets(routes)
	if a.Selector != nil {
		organizations = append(organizations, a.Selector.Organization)
	}
	for _, name := range organizations {
		if peer, ok := p.o.Unmet(name); ok {
			list = append(list, peer)
		}
	}
	return list
}

// isUnknown reports whether a code is that of a name that no paired node has.
func isUnknown(code run.VerdictCode) bool {
	return code == run.VerdictNotPaired || code == run.VerdictUnknownNode
}
