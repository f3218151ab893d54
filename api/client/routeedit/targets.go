package routeedit

import (
	"cmp"
	"slices"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/peer/placement"
)

// applyTargets gives a route its new list of targets.
func (c *Change) applyTargets(route *client.Route, nodes []client.KnownPeer) error {
	if c.Targets == nil && c.Weights == nil {
		return nil
	}

	var targets []client.RouteTarget
	for _, wanted := range c.wantedTargets(route) {
		kept := keep(route, wanted)
		if len(kept) == 0 {
			inheritOffer(&wanted, route.Targets)
			kept = append(kept, wanted)
		}
		targets = append(targets, kept...)
	}

	if err := c.inherit(targets, route, nodes); err != nil {
		return err
	}

	if slices.ContainsFunc(route.Targets, hasShare) && !slices.ContainsFunc(targets, hasShare) {
		c.promoteUnweighted(targets)
	}

	route.Targets = targets
	return nil
}

func hasShare(target client.RouteTarget) bool { return target.Weight == nil || *target.Weight > 0 }

// promoteUnweighted gives the default weight to the targets that the change lists without a weight.
// These targets take over when a change leaves only fallbacks.
func (c *Change) promoteUnweighted(targets []client.RouteTarget) {
	for i := range targets {
		unweighted := func(wanted client.RouteTarget) bool { return wanted.Weight == nil && names(wanted, targets[i]) }
		if slices.ContainsFunc(c.Targets, unweighted) {
			targets[i].Weight = new(1)
		}
	}
}

// wantedTargets returns the list of targets that the change asks for.
func (c *Change) wantedTargets(route *client.Route) []client.RouteTarget {
	if c.Targets != nil {
		return c.Targets
	}

	wanted := slices.Clone(route.Targets)
	for _, weighted := range c.Weights {
		if Index(wanted, weighted) < 0 {
			wanted = append(wanted, weighted)
		}

		for i := range wanted { // the own organisation's name stands for all sellers in this cluster
			if names(weighted, wanted[i]) {
				wanted[i].Weight = weighted.Weight
			}
		}
	}
	return wanted
}

// keep returns the route's targets that wanted names, with the weight of wanted if wanted has a
// weight.
func keep(route *client.Route, wanted client.RouteTarget) (kept []client.RouteTarget) {
	for _, target := range route.Targets {
		if !names(wanted, target) {
			continue
		}

		target.Weight = cmp.Or(wanted.Weight, target.Weight)
		if target.SellerTenantID == wanted.SellerTenantID {
			return []client.RouteTarget{target}
		}
		kept = append(kept, target)
	}
	return kept
}

// inherit applies the node's own rule for new targets in advance. A node of Preview 10 lacks the rule,
// and no node can tell the settings that an edit merely repeats from those that the edit names.
func (c *Change) inherit(targets []client.RouteTarget, route *client.Route, nodes []client.KnownPeer) error {
	stored := placement.Route{Redact: route.Redact, NoClientTools: route.NoClientTools}
	for _, target := range route.Targets {
		stored.Targets = append(stored.Targets, protectionsOf(target))
	}

	put := placement.Definition{Redact: c.Ruleset, NoClientTools: c.NoClientTools}
	for _, target := range targets {
		named := protectionsOf(target)
		if Index(route.Targets, target) >= 0 {
			named.Redact = nil
			named.MaxDataClassification = ""
		}
		assign(&named.MaxDataClassification, c.MaxClass)
		put.Targets = append(put.Targets, named)
	}

	if err := clusterOf(nodes).Inherit(&put, &stored); err != nil {
		return err
	}

	for i := range targets {
		if target := &targets[i]; !target.Local && Index(route.Targets, *target) < 0 {
			target.Redact = put.Targets[i].Redact
			target.MaxDataClassification = put.Targets[i].MaxDataClassification
		}
	}
	return nil
}

// protectionsOf returns a target's name and protections in the node's form.
func protectionsOf(t client.RouteTarget) placement.Target {
	return placement.Target{
		Local: t.Local, Organization: t.Organization, StackID: t.StackID, SellerTenantID: t.SellerTenantID,
		Redact: t.Redact, MaxDataClassification: t.MaxDataClassification,
	}
}

// clusterOf returns the cluster whose members are among nodes.
func clusterOf(nodes []client.KnownPeer) (cluster placement.Cluster) {
	var members []string
	for _, node := range nodes {
		if node.Source == "member" {
			cluster.Organization = node.Organization
			members = append(members, node.StackID)
		}
	}

	cluster.IsMember = func(t *placement.Target) bool {
		sameOrganization := t.Organization == "" || t.Organization == cluster.Organization
		return sameOrganization && slices.Contains(members, t.StackID)
	}
	return cluster
}

// StaysInOrganization reports whether a target is this cluster, one of its members, or their
// organisation.
func StaysInOrganization(target client.RouteTarget, nodes []client.KnownPeer) bool {
	return !clusterOf(nodes).IsForeign(protectionsOf(target))
}

// inheritOffer gives a new target the offer that the route has accepted from its organisation.
func inheritOffer(added *client.RouteTarget, peers []client.RouteTarget) {
	for _, peer := range peers {
		if hasOffer(peer) && peer.Organization == added.Organization && peer.SellerTenantID == "" {
			added.Terms = peer.Terms
			added.Announced = peer.Announced
			added.Pinned = peer.Pinned
			added.ToolID = peer.ToolID
			return
		}
	}
}
