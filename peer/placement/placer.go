package placement

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/breaker"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
)

// Peers finds the nodes of other clusters that this node knows about, by name, so that a decision doesn't cost more with more peers.
// It answers from memory, and the results must not be modified.
type Peers interface {
	// Peers lists all nodes.
	Peers() []registry.Peer
	// ByName lists the nodes of some organisations, and all those with some stack ids.
	ByName(organizations, stackIDs []string) []registry.Peer
	// First lists at least n nodes, those of the first organisations by name, or all if there are fewer.
	First(n int) []registry.Peer
}

// Peerings looks up relations to other organisations in memory.
type Peerings interface {
	ByID(peeringID string) (registry.Peering, bool)
}

// Nodes lists this cluster's nodes, from memory.
type Nodes interface {
	Nodes() []Node
}

// Agents looks up the agents of this cluster.
type Agents interface {
	GetAgent(ctx context.Context, r storage.Read, tenantID, agentID string) (*agent.Agent, uint64, error)
}

var _ Agents = (*agent.Catalog)(nil)

// Options configure a Placer. Routes, Agents, Nodes, Peers, Peerings and this node's description are required.
type Options struct {
	Routes   *Routes
	Agents   Agents
	Nodes    Nodes
	Peers    Peers
	Peerings Peerings
	// Unmet describes a paired organisation none of whose nodes has ever answered, from memory.
	Unmet func(organization string) (registry.Peer, bool)
	// LedgerStopped reports, from memory, whether the ledger of the runs sent by a peering has stopped.
	LedgerStopped func(peeringID string) bool
	// OfferedSchema, if set, has the schemas of peers' offers.
	OfferedSchema OfferedSchema
	// Confirm brings what Peers knows about idle peerings and unpolled nodes up to date, and reports
	// whether it had to.
	Confirm func(ctx context.Context, peeringIDs ...string) bool
	// Poll, if set, asks the nodes of peerings for their reports, and returns once Peers has those.
	Poll func(ctx context.Context, peeringIDs ...string)
	// AwaitPeers, if set, returns once Peers has read the store after this node's start.
	AwaitPeers func(context.Context)
	// Local has the peerings between this cluster's tenants, and LocalNodes returns the nodes of one.
	Local      LocalPeerings
	LocalNodes func(peeringID string) []registry.Peer
	// StackID is this node's id, Organization its organisation's name, and Supports its features.
	StackID, Organization string
	Supports              func() map[string]bool
	// Circuits says which targets are avoided; nil means a new set.
	Circuits *breaker.Set
	// Monitor, if set, reports the results of the placed runs to Circuits.
	Monitor *breaker.Monitor
	// Hurry, if set, has the nodes of a peering polled soon, however long they have been silent.
	Hurry func(peeringID string)
	// FreeSlots, if set, returns how many runs each member could start now.
	FreeSlots func() map[string]int
}

// Placer decides where runs go, based on what this node knows. It is safe for concurrent use.
type Placer struct {
	o Options
	// here is the shared answer for runs that simply stay in this cluster, which is the most frequent case.
	here *run.Placed
}

var _ run.Placer = (*Placer)(nil)

// New returns a Placer.
func New(o Options) *Placer {
	o.Circuits = cmp.Or(o.Circuits, new(breaker.Set))
	return &Placer{o: o, here: &run.Placed{Local: true}}
}

// Place implements run.Placer.
func (p *Placer) Place(ctx context.Context, a run.Placing, fresh bool) (*run.Placed, error) {
	routes, err := p.o.Routes.of(ctx, a.Auth.TenantID, fresh)
	if err != nil {
		return nil, err
	}
	if a.NoSubcontracts {
		routes = p.confineSold(ctx, &a, routes)
	}

	elsewhere := a.StepsAt != nil && *a.StepsAt != ""
	plain := !fresh && !a.Explain && a.Selector == nil && !elsewhere && a.Auth.PolicyContext.Region == ""
	if plain && !slices.ContainsFunc(routes, func(r *Route) bool {
		return r.Match.is(&a, r.Match.ModelTier) // the tier is not known yet, so assume that it matches
	}) {
		return p.here, nil
	}
	made, err := p.decide(ctx, &a, routes, fresh)
	switch {
	case err != nil:
		return nil, err
	case made.found() && a.Lost != nil:
		return p.onlyRepeatable(&a, made.Placed)
	case a.Held:
		return made.Placed, nil
	case made.found():
		p.watch(&a, made)
		return made.Placed, nil
	case made.resale, p.isCustomer(a.Auth) && made.withdrawn(), !made.agent && made.RouteID == "" && a.Selector == nil:
		return nil, fault.New(fault.NotFound, "There is no such agent; see GET /v1/agents for a list.")
	case len(a.Via) > 0 && returns(made.Placed, a.Subcontracted):
		return nil, made.errLoop(&a)
	}
	return made.Placed, made.refusal()
}

// returns reports whether the rule leads to a place where the run has already been, whatever else speaks against that place, or
// to one where the only obstacle is that the run may not cross another organisation. The latter
// doesn't count for a subcontracted run, whose refusal names the missing consent.
func returns(p *run.Placed, subcontracted bool) bool {
	return slices.ContainsFunc(p.Candidates, func(c run.Candidate) bool {
		var failed []string
		for _, r := range c.Reasons {
			if !r.OK {
				failed = append(failed, r.Check)
			}
		}
		return slices.Contains(failed, "loop") && !slices.Contains(failed, "route") || !subcontracted && slices.Equal(failed, []string{"hops"})
	})
}

// Explain returns where a run would go and why, even if no place can take it.
func (p *Placer) Explain(ctx context.Context, a run.Placing) (*run.Placed, error) {
	a.Explain = true
	routes, err := p.o.Routes.of(ctx, a.Auth.TenantID, false)
	if err != nil {
		return nil, err
	}
	made, err := p.decide(ctx, &a, routes, false)
	if err == nil && !made.agent && made.RouteID == "" {
		if routes, err = p.o.Routes.of(ctx, a.Auth.TenantID, true); err == nil {
			made, err = p.decide(ctx, &a, routes, true)
		}
	}
	if err != nil {
		return nil, err
	}
	return made.Placed, nil
}

// decide calls Decide with this node's information.
func (p *Placer) decide(ctx context.Context, a *run.Placing, routes []*Route, fresh bool) (*Decision, error) {
	in := &Input{Asked: *a, Now: time.Now(), Routes: routes, Precedence: p.o.Routes.precedence, Here: Here{
		StackID: p.o.StackID, Organization: p.o.Organization, Nodes: p.o.Nodes.Nodes(), Supports: p.o.Supports,
		LedgerStopped: p.o.LedgerStopped, OfferedSchema: p.offeredSchema,
	}}
	var complete bool
	var maxHops *int
	in.Peers, complete = p.polledPeers(ctx, a, routes)
	read := storage.Read{Consistency: storage.Stale} // agents missing here are common, so don't wait for the leader to confirm it
	if fresh {
		read.Consistency = storage.Linearizable
	}
	switch own, _, err := p.o.Agents.GetAgent(ctx, read, a.Auth.TenantID, a.AgentID); {
	case err == nil:
		in.Here.Agent, maxHops = true, applyAgentHops(&in.Asked, own)
		applyAgentLimits(&in.Asked, own)
		if tier, ok := strings.CutPrefix(own.ModelRef, "tier:"); ok {
			in.Here.Tier = tier
		}
	case !fault.Is(err, fault.NotFound):
		return nil, err
	}
	made := p.decideWithHealth(ctx, in)

	if p.confirmDecision(ctx, a, routes, made, fresh) {
		in.Peers, complete = p.peers(a, routes)
		made = p.decideWithHealth(ctx, in)
	}

	mayBeUnmet := slices.ContainsFunc(made.Passed, func(t run.PassedTarget) bool { return isUnknown(t.Code) })
	if a.Explain || !made.found() || mayBeUnmet {
		if in.Unmet = p.unmet(a, routes); !complete {
			in.Peers = p.withOthers(in.Peers, maxCandidates) // the refusal names them too
		}
		made = Decide(in)
	}

	p.hurryMissed(a, made)
	made = p.tryAvoided(in, made)
	made.MaxHops = maxHops
	return made, nil
}

// decideWithHealth adds what this node knows about the targets of in, and decides.
func (p *Placer) decideWithHealth(ctx context.Context, in *Input) *Decision {
	hasChoice := func(r *Route) bool { return len(r.Targets) > 1 && r.Match.is(&in.Asked, r.Match.ModelTier) }
	if in.Asked.Explain || slices.ContainsFunc(in.Routes, hasChoice) { // otherwise the seller's own refusal will do
		p.addLocalReports(ctx, in)
	}

	p.addHealth(in)
	return Decide(in)
}
