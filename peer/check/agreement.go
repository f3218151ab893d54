package check

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/peer/placement"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/tenancy"
)

const (
	versionStep  = "version"
	featuresStep = "features"
	routesStep   = "routes"
	grantsStep   = "grants"
	termsStep    = "terms"
	// maxFindings limits the failed steps of one name.
	maxFindings = 50
)

// agreement compares the peer's capabilities with this cluster's versions, routes and grants. usable
// reports whether runs can be forwarded at all.
func (k *check) agreement(ctx context.Context) (steps []Step, usable bool) {
	ours := k.o.Offer()
	theirs := negotiation.Offer{
		APIVersions: k.info.APIVersions, Contract: k.caps.Contract, Supports: k.caps.Supports, Limits: k.caps.Limits,
	}
	var wanted []string
	for _, name := range slices.Sorted(maps.Keys(ours.Supports)) {
		if ours.Supports[name] {
			wanted = append(wanted, name)
		}
	}
	agreed := negotiation.Negotiate(ours, theirs, negotiation.Need{Optional: wanted})
	version := passed(versionStep, "contract %s with release %.64s", agreed.Contract, k.info.Build.Version)
	features := k.features(wanted, agreed.Features)
	if !agreed.Usable {
		var reasons []string
		for _, m := range agreed.Missing {
			if !slices.Contains(wanted, m.Name) {
				reasons = append(reasons, m.Name+": "+m.Reason)
			}
		}
		version = failed(versionStep, upgradeRemedy, "%s", strings.Join(reasons, "; "))
		features = skipped("there is no common version", featuresStep)[0]
	}
	targets := k.targets()
	unavailable, invalid := k.offers(ctx, targets)
	routes := k.routes(targets, agreed.Features, unavailable)
	steps = slices.Concat([]Step{version, features}, routes, k.grants(ctx), k.terms(targets, invalid), k.ledgers(ctx))
	return steps, features.Status == OK
}

const upgradeRemedy = "upgrade the cluster with the older release, then run on that cluster: agentos cluster finalize"

// features fails if the peer lacks a feature that every run needs. It only names the others.
func (k *check) features(wanted, agreed []string) Step {
	missing := func(names []string) []string {
		return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(agreed, name) })
	}
	if lacking := missing(append(placement.NeededFeatures(), "tenant_isolation")); len(lacking) > 0 {
		return failed(featuresStep, upgradeRemedy, "the peer does not support %s, which every run requires",
			strings.Join(lacking, ", "))
	}
	if lacking := missing(wanted); len(lacking) > 0 {
		return passed(featuresStep, "the peer accepts runs, except those that require %s", strings.Join(lacking, ", "))
	}
	return passed(featuresStep, "the peer supports all %d features of this cluster", len(wanted))
}

// routeTarget is a route's target that leads to the peer.
type routeTarget struct {
	route  *placement.Route
	target *placement.Target
}

func (t routeTarget) String() string { return "the route " + t.route.ID + " of " + t.route.TenantID }

// targets lists the routes of all tenants that lead to the peer, each with its first such target.
func (k *check) targets() (list []routeTarget) {
	members := k.o.Members.Names()
	leads := func(t placement.Target) bool {
		byNode := t.Organization == "" && slices.Contains(k.caps.Nodes, t.StackID) && !slices.Contains(members, t.StackID)
		return t.Organization == k.peering.Organization && t.SellerTenantID == "" || t.StackID != "" && byNode
	}
	for _, r := range k.o.Routes() {
		if i := slices.IndexFunc(r.Targets, leads); i >= 0 {
			list = append(list, routeTarget{r, &r.Targets[i]})
		}
	}
	return list
}

// summarize returns the failures of one name, or otherwise the step that says that there are none.
func summarize(failures []Step, otherwise Step) []Step {
	if len(failures) == 0 {
		return []Step{otherwise}
	}
	slices.SortStableFunc(failures, func(a, b Step) int { return cmp.Compare(a.Status, b.Status) }) // warnings last
	if more := len(failures) - maxFindings; more > 0 && failures[maxFindings].Warning {
		return failures[:maxFindings]
	} else if more > 0 {
		return append(failures[:maxFindings], failed(otherwise.Name, "fix the failures above, then check again",
			"%d more failures", more))
	}
	return failures
}

// routes tests that the peer would take the runs of each route that leads there. It adds its
// findings to failures.
func (k *check) routes(targets []routeTarget, features []string, failures []Step) []Step {
	switch {
	case len(targets)+len(failures) == 0:
		return skipped("no route targets the peer", routesStep)
	case k.caps.Grants == nil:
		return skipped("the peer does not report its grants", routesStep)
	}
	for _, t := range targets {
		if reason, remedy := k.obstacle(t, features); reason != "" {
			failures = append(failures, failed(routesStep, remedy, "%v: %s", t, reason))
		} else if k.caps.OmitsAgents(t.route.TenantID) && t.target.Pinned == nil {
			remedy := k.atPeer("name the agents in the grant: agentos grants put %s/%s --agents AGENTS",
				k.o.Self.Organization, t.route.TenantID)
			failures = append(failures, warning(routesStep, remedy,
				"%v: its agent was not checked, because the peer has omitted its list of more than %d agents", t, registry.MaxListed))
		}
	}
	return summarize(failures, passed(routesStep, "every route has a grant (%d)", len(targets)))
}

// obstacle returns why the peer takes no run of a route, or "".
func (k *check) obstacle(t routeTarget, features []string) (reason, remedy string) {
	tenantID, match := t.route.TenantID, &t.route.Match
	i := slices.IndexFunc(k.caps.Grants, func(g registry.Grant) bool { return g.TenantID == tenantID })
	if t.target.Terms != nil && match.AgentID != "" && (i < 0 || !k.caps.Grants[i].Allows(match.AgentID)) {
		theirs := "TENANT"
		if i >= 0 {
			theirs = k.caps.Grants[i].LocalTenantID
		}
		return "the offer of " + match.AgentID + " was withdrawn or no longer has a grant", k.withdrawnRemedy(t, theirs)
	}
	if i < 0 {
		return k.peering.Organization + " has no grant for this tenant", k.shareRemedy(match.AgentID, "TENANT", tenantID)
	}
	g := &k.caps.Grants[i]
	hosted := func(a registry.AgentOffered) bool { return a.ID == match.AgentID }
	offered := func(o registry.OfferSummary) bool { return o.TenantID == tenantID && o.AgentID == match.AgentID }
	class, _ := tenancy.ClassRank(match.DataClassification)
	most, _ := tenancy.ClassRank(g.MaxDataClassification)
	switch {
	case g.MissingScope() != "":
		return "the grant lacks the scope " + string(g.MissingScope()), k.scopeRemedy(g, registry.OfferScopes()...)
	case match.AgentID != "" && !g.Allows(match.AgentID):
		return "the grant does not include the agent " + match.AgentID, k.shareRemedy(match.AgentID, g.LocalTenantID, tenantID)
	case t.target.Pinned != nil && (t.target.Terms.Priced() || g.Agents != nil) && !slices.ContainsFunc(k.caps.Offers, offered):
		return "the offer of " + match.AgentID + " was withdrawn or is invalid, or its agent is inactive", k.withdrawnRemedy(t, g.LocalTenantID)
	case match.AgentID != "" && g.ShowsAgents() && k.caps.ListsAgents(tenantID) && !slices.ContainsFunc(k.caps.Agents, hosted) &&
		!k.caps.PassesOn(match.AgentID):
		return "the peer does not host the agent " + match.AgentID,
			k.atPeer("agentos agents put %s --file FILE, in %s", match.AgentID, g.LocalTenantID)
	case k.caps.Missing(tenantID, match.AgentID, nil) != nil:
		return "the peer does not host the agent " + match.AgentID + ", or can't run it",
			k.atPeer("agentos agents put %s --file FILE, in %s", match.AgentID, g.LocalTenantID)
	case k.caps.Missing(tenantID, match.AgentID, t.target.TermsAt(time.Now())) != nil:
		return "the agent " + match.AgentID + " needs subcontracts, which the route has not accepted",
			fmt.Sprintf("run 'agentos offers use %s/%s'", k.peering.Organization, match.AgentID)
	case t.route.RequireReceipts && t.target.TermsAt(time.Now()).Priced() && !slices.Contains(features, receiptsFeature):
		return "the route requires receipts, but the peer lacks that feature", upgradeRemedy
	case g.MaxDataClassification != "" && class > most:
		return "the highest data class that the grant allows is " + g.MaxDataClassification,
			k.grantRemedy(g.TenantID, "--max-class "+match.DataClassification)
	case t.target.StackID != "" && k.caps.Nodes != nil && !slices.Contains(k.caps.Nodes, t.target.StackID):
		return "the peer has no node " + t.target.StackID,
			fmt.Sprintf("target the organisation instead: 'agentos routes set %s' with --to %s, and --to for each other target",
				t.route.ID, k.peering.Organization)
	}
	lacking := slices.DeleteFunc(slices.Clone(match.RequiredCapabilities), func(name string) bool {
		return slices.Contains(features, name)
	})
	if len(lacking) > 0 {
		return "the peer lacks required capabilities: " + fault.Enumerate(lacking), upgradeRemedy
	}
	return "", ""
}

// shareRemedy returns how the peer lets our tenant run an agent of its tenant. agentID may be "".
func (k *check) shareRemedy(agentID, theirs, ours string) string {
	agentID = cmp.Or(agentID, "AGENT")
	if !k.caps.Supports[offersFeature] { // such a release replaces all grants, and takes only the peering's id
		return k.atPeer("add a grant for %s=%s and %s to the existing grants: agentos peerings exports %s --file FILE",
			ours, theirs, agentID, k.peering.ID)
	}
	return k.atPeer("agentos offers put %s --tenant %s --to %s/%s", agentID, theirs, k.o.Self.Organization, ours)
}

// scopeRemedy returns how the peer adds the needed scopes to one of its grants.
func (k *check) scopeRemedy(g *registry.Grant, needed ...tenancy.Scope) string {
	missing := slices.DeleteFunc(needed, func(s tenancy.Scope) bool { return slices.Contains(g.Scopes, s) })
	names := joinScopes(missing)

	if !k.caps.Supports[Feature] {
		return k.atPeer("add %s to the grant for %s: agentos peerings exports %s --file FILE", names, g.TenantID, k.peering.ID)
	}
	if !k.caps.Supports[grantsCommandFeature] {
		return k.atPeer("agentos peerings exports %s --tenant %s --add-scope %s", k.o.Self.Organization, g.TenantID, names)
	}
	return k.atPeer("%s", addScopes(k.o.Self.Organization, g, missing...))
}

// grantsCommandFeature is a feature that only releases with the command "grants put" have.
const grantsCommandFeature = "run_resume"

// grantRemedy returns how the peer changes a setting of its grant for one of our tenants.
func (k *check) grantRemedy(tenantID, setting string) string {
	if !k.caps.Supports[grantsCommandFeature] {
		return k.atPeer("agentos peerings exports %s --add --tenant %s=TENANT %s", k.o.Self.Organization, tenantID, setting)
	}
	return k.atPeer("agentos grants put %s/%s %s", k.o.Self.Organization, tenantID, setting)
}

// grants finds grants, in both directions, under which agents run but every tool call is denied,
// and offers to tenants that don't exist.
func (k *check) grants(ctx context.Context) []Step {
	toolless := func(g *registry.Grant) bool {
		return g.MissingScope() == "" && !slices.Contains(g.Scopes, tenancy.ToolsInvoke)
	}
	const reason = "the grant from %s to %s lacks the scope tools:invoke, so all tool calls are denied"
	us, them := k.o.Self.Organization, k.peering.Organization
	failures := append(k.strayOffers(ctx), k.invalid(grantsStep, "Grants and peerings", k.omitted.Grants...)...)
	for i := range k.caps.Grants {
		if g := &k.caps.Grants[i]; toolless(g) {
			failures = append(failures, failed(grantsStep, k.scopeRemedy(g, tenancy.ToolsInvoke), reason, them, us+"/"+g.TenantID))
		}
	}
	for i := range k.peering.Exports {
		if g := &k.peering.Exports[i]; toolless(g) {
			failures = append(failures, failed(grantsStep, addScopes(them, g, tenancy.ToolsInvoke), reason, us, them+"/"+g.TenantID))
		}
	}
	return summarize(failures, passed(grantsStep, "%d received from %s, %d given",
		len(k.caps.Grants), them, len(k.peering.Exports)))
}

// addScopes returns the command that adds scopes to a grant for an organisation, and keeps its limits.
func addScopes(organization string, g *registry.Grant, added ...tenancy.Scope) string {
	scopes := slices.Concat(g.Scopes, added)
	return fmt.Sprintf("agentos grants put %s/%s --scopes %s", organization, g.TenantID, joinScopes(scopes))
}

func joinScopes(scopes []tenancy.Scope) string {
	var names []string
	for _, s := range scopes {
		names = append(names, string(s))
	}
	return strings.Join(names, ",")
}
