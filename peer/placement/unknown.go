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
		if at < 0 && (t.Local || d.route == nil || slices.ContainsFunc(d.options, t.leads)) {
			continue
		}
		o := &option{ok: true, led: true}
		o.Candidate = run.Candidate{StackID: t.StackID, Organization: t.Organization, Reasons: []run.Reason{}}
		if d.route != nil {
			o.check("route", true, "", "The route %s targets this node.", d.route.ID)
		}
		missing := "peering:" + strings.Trim(t.Organization+"/"+t.StackID, "/")
		switch {
		case at < 0:
			o.check("peering", false, missing, "No peer with this name was found.")
		case d.in.Unmet[at].State == registry.PeerSuspended:
			o.check("peering", false, missing, "The peering with %s is suspended.", t.Organization)
		default:
			p := &d.in.Unmet[at]
			o.check("peering", true, "", "The peering with %s is active.", t.Organization)
			o.check("live", false, "live:"+t.Organization, "The peer is unreachable at %s%s; none of its nodes has responded yet.",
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
