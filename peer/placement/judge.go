package placement

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/tenancy"
)

// This file asks Decide about a run that doesn't exist, to get the verdict on a target or a node.

// These stand for the agent and the tenant of such a run if any will do.
const anyAgent, anyTenant = "", ""

// Verdict says whether a run that a route matches would get through to its target with index i now. If the
// route matches every agent, one agent that gets through is enough. An idle peer's report is old, so it
// is polled before the target is called refusing.
func (p *Placer) Verdict(ctx context.Context, route *Route, i int) run.Verdict {
	verdict, refusing := p.judge(ctx, route, i)
	if p.confirmPeerings(ctx, refusing) {
		verdict, _ = p.judge(ctx, route, i)
	}
	return verdict
}

// judge is Verdict without a poll. It also returns the peerings that are known to refuse.
func (p *Placer) judge(ctx context.Context, route *Route, i int) (verdict run.Verdict, refusing []string) {
	in := p.inputFor(route, i)
	in.Peers, _ = p.peers(&in.Asked, in.Routes)
	in.Unmet = p.unmet(&in.Asked, in.Routes)
	p.addLocalReports(ctx, in)

	own := p.ownAgent(ctx, route.TenantID, route.Match.AgentID)
	if own != nil { // its limits also bind the runs that are sent away
		applyAgentHops(&in.Asked, own)
		applyAgentLimits(&in.Asked, own)
	}
	if len(p.membersOf(&route.Targets[i])) > 0 {
		in.Here.Nodes = p.o.Nodes.Nodes()
		in.Here.Agent = route.Match.AgentID == anyAgent || own != nil
	}

	d := evaluate(in)
	d.route = route // a remedy may name its other targets
	return d.verdict(d.best()), d.refusing()
}

// NodeVerdict says whether any of the caller's runs would get through to a peer's node or a member now. They
// don't if the peer turns away every route of the tenant that leads there. For a platform administrator
// whose own tenant has no grant, that of any tenant will do.
func (p *Placer) NodeVerdict(ctx context.Context, by *tenancy.Auth, node *registry.Peer) run.Verdict {
	verdict, refuses := p.judgeNode(ctx, by, node)
	mayBeOutdated := refuses && node.Idle
	if !mayBeOutdated || !p.confirmPeerings(ctx, []string{node.PeeringID}) {
		return verdict
	}

	for _, polled := range p.o.Peers.ByName(nil, []string{node.StackID}) {
		if polled.PeeringID == node.PeeringID {
			verdict, _ = p.judgeNode(ctx, by, &polled)
		}
	}
	return verdict
}

// judgeNode is NodeVerdict without a poll. It also reports whether the node is known to refuse.
func (p *Placer) judgeNode(ctx context.Context, by *tenancy.Auth, node *registry.Peer) (verdict run.Verdict, refuses bool) {
	direct := &Route{TenantID: by.TenantID, Targets: []Target{{Organization: node.Organization, StackID: node.StackID}}}

	verdict, refuses = p.judgeAt(direct, 0, node)
	if verdict.Code == run.VerdictNoGrant && by.Has(tenancy.PlatformRead) {
		direct.TenantID = anyTenant
		return p.judgeAt(direct, 0, node)
	}
	if !verdict.OK() || node.Source == registry.FromMember {
		return verdict, refuses
	}

	routes, _ := p.o.Routes.of(ctx, by.TenantID, false) // without them, the node's own state is the verdict
	at := &run.Target{Organization: node.Organization, StackID: node.StackID}
	var refusals []run.Verdict

	for _, route := range routes {
		for i := range route.Targets {
			if !route.Targets[i].leadsTo(at) {
				continue
			}

			routed, turnedAway := p.judgeAt(route, i, node)
			if !turnedAway {
				return verdict, false
			}
			refusals = append(refusals, routed)
		}
	}

	if len(refusals) > 0 {
		return refusals[0], true
	}
	return verdict, false
}

// judgeAt returns the verdict on one node of a route's target. turnedAway says that the obstacle is on the
// peer's side, and neither a rule of the route nor the lack of its agent.
func (p *Placer) judgeAt(route *Route, i int, node *registry.Peer) (verdict run.Verdict, turnedAway bool) {
	in := p.inputFor(route, i)
	if node.Source == registry.FromMember {
		in.Here.Agent = true
		in.Here.Nodes = []Node{{StackID: node.StackID, Drained: node.Reachable && !node.Ready, Silent: !node.Reachable}}
	} else {
		in.Peers = p.related([]registry.Peer{*node})
	}

	d := evaluate(in)
	best := d.best()
	lacksGrant := best.objection == run.VerdictNoGrant && route.Match.AgentID == anyAgent
	refuses := best.refuses && best.objection != run.VerdictAgentMissing
	return d.verdict(best), refuses || lacksGrant || best.objection == run.VerdictLedgerStopped
}

// inputFor returns an input without any places, for the plainest run that a route matches. Its route has
// only the target with index i.
func (p *Placer) inputFor(route *Route, i int) *Input {
	alone := *route
	alone.Targets = route.Targets[i : i+1]
	alone.Match.ModelTier = ""
	alone.Match.Labels = nil

	match := &route.Match
	auth := &tenancy.Auth{
		TenantID:      route.TenantID,
		PolicyContext: tenancy.PolicyContext{Region: match.Region, DataClassification: match.DataClassification},
	}

	return &Input{
		Now: time.Now(), Routes: []*Route{&alone},
		Asked: run.Placing{Auth: auth, AgentID: match.AgentID, Hops: run.MaxHops, Request: new(run.Request)},
		Here: Here{
			StackID: p.o.StackID, Organization: p.o.Organization, Supports: p.o.Supports, LedgerStopped: p.o.LedgerStopped,
			OfferedSchema: p.offeredSchema,
		},
	}
}

// best returns the best place to which a route with one target leads. Such a place always exists, because
// an unknown name gets one.
func (d *decision) best() *option {
	return d.options[slices.IndexFunc(d.options, func(o *option) bool { return o.led })]
}

// BlockedTarget is a target of a route that can't take runs.
type BlockedTarget struct {
	TenantID string
	// Organization is this cluster's for a target within it, and "" if the target names no known peer.
	Organization string
	Code         run.VerdictCode
}

// Blocked lists the targets of all tenants' routes that can't take runs. It waits for no poll, but has
// refusing peers polled soon. It leaves out customers, whose budgets and consent aren't the operator's concern.
func (p *Placer) Blocked(ctx context.Context) (blocked []BlockedTarget) {
	all, _ := p.o.Routes.memory.Get()

	for tenantID, routes := range all {
		if p.isCustomer(&tenancy.Auth{TenantID: tenantID}) {
			continue
		}

		for _, route := range routes {
			for i := range route.Targets {
				verdict, refusing := p.judge(ctx, route, i)
				if verdict.OK() {
					continue
				}
				p.hurry(refusing)

				target := BlockedTarget{TenantID: tenantID, Code: verdict.Code}
				if !isUnknown(verdict.Code) {
					target.Organization = cmp.Or(p.Status(route, &route.Targets[i]).Organization, p.o.Organization)
				}
				blocked = append(blocked, target)
			}
		}
	}
	return blocked
}
