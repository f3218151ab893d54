package placement

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/tenancy"
)

// This file asks Decide about a run that doesn't exist, to get the verdict on a target or a node.

// These stand for the agent and the tenant of such a run if any will do.
const (
	anyAgent  = ""
	AnyTenant = ""
)

// Verdict says whether a run that a route matches would get through to its target with index i now. If the
// route matches every agent, one agent that gets through is enough. An idle peer's report is old, so it
// is polled before the target is called refusing.
func (p *Placer) Verdict(ctx context.Context, route *Route, i int) run.Verdict {
	verdict, refusing := p.judge(ctx, route, i)
	if p.confirmRefusals(ctx, refusing) {
		verdict, _ = p.judge(ctx, route, i)
	}
	return verdict
}

// judge is Verdict without a poll. It also returns the peerings that are known to refuse.
func (p *Placer) judge(ctx context.Context, route *Route, i int) (verdict run.Verdict, refusing []string) {
	target := &route.Targets[i]

	alone := *route
	alone.Targets = route.Targets[i : i+1]
	alone.Match.ModelTier = ""
	alone.Match.Labels = nil

	in := p.inputFor(&alone)
	in.Peers, _ = p.peers(&in.Asked, in.Routes)
	in.Unmet = p.unmet(&in.Asked, in.Routes)
	p.addLocalReports(ctx, in)

	if len(p.membersOf(target)) > 0 {
		in.Here.Nodes = p.o.Nodes.Nodes()
		in.Here.Agent = route.Match.AgentID == anyAgent || p.ownAgent(ctx, route.TenantID, route.Match.AgentID) != nil
	}

	d := evaluate(in)
	d.route = route // a remedy may name its other targets
	return d.bestVerdict(), d.refusing()
}

// NodeVerdict says whether a tenant's runs of any agent would get through to a peer's node or a member now.
func (p *Placer) NodeVerdict(tenantID string, node *registry.Peer) run.Verdict {
	in := p.inputFor(&Route{TenantID: tenantID, Targets: []Target{{Organization: node.Organization, StackID: node.StackID}}})

	if node.Source == registry.FromMember {
		in.Here.Agent = true
		in.Here.Nodes = []Node{{StackID: node.StackID, Drained: node.Reachable && !node.Ready, Silent: !node.Reachable}}
	} else {
		in.Peers = p.related([]registry.Peer{*node})
	}
	return evaluate(in).bestVerdict()
}

// inputFor returns an input without any places, for the plainest run that a route matches.
func (p *Placer) inputFor(route *Route) *Input {
	match := &route.Match
	auth := &tenancy.Auth{
		TenantID:      route.TenantID,
		PolicyContext: tenancy.PolicyContext{Region: match.Region, DataClassification: match.DataClassification},
	}

	return &Input{
		Now: time.Now(), Routes: []*Route{route},
		Asked: run.Placing{Auth: auth, AgentID: match.AgentID, Hops: run.MaxHops, Request: new(run.Request)},
		Here:  Here{StackID: p.o.StackID, Organization: p.o.Organization, Supports: p.o.Supports, LedgerStopped: p.o.LedgerStopped},
	}
}

// bestVerdict returns the verdict on the best place to which a route with one target leads. Such a place
// always exists, because Decide adds one for an unknown name.
func (d *decision) bestVerdict() run.Verdict {
	return d.verdict(d.options[slices.IndexFunc(d.options, func(o *option) bool { return o.led })])
}

// BlockedTarget is a target of a route that can't take runs.
type BlockedTarget struct {
	TenantID, RouteID, Name string
	Code                    run.VerdictCode
}

// Blocked lists the targets of all tenants' routes that can't take runs, without contacting a peer. It
// leaves out the routes of customers, whose budgets and consent aren't the operator's concern.
func (p *Placer) Blocked(ctx context.Context) (blocked []BlockedTarget) {
	all, _ := p.o.Routes.memory.Get()

	for _, tenantID := range slices.Sorted(maps.Keys(all)) {
		if p.isCustomer(&tenancy.Auth{TenantID: tenantID}) {
			continue
		}

		for _, route := range all[tenantID] {
			for i := range route.Targets {
				if verdict, _ := p.judge(ctx, route, i); !verdict.OK() {
					blocked = append(blocked, BlockedTarget{tenantID, route.ID, route.Targets[i].Label(), verdict.Code})
				}
			}
		}
	}
	return blocked
}
