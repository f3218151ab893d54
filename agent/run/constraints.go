package run

import (
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/tenancy"
)

// Constraints is what a request passes on to everything derived from it: later turns, children,
// triggered runs of a schedule, and further hops. Every run is created through service.Service.Prepare,
// which applies them on top of the creator's credential. The zero value adds nothing.
//
// A grant's limits follow from the family instead: see state.grant.
type Constraints struct {
	// Policy is combined with the policy context of the credential; the stricter one applies.
	Policy tenancy.PolicyContext
	// Origin is the trust domain and the tenant that the request came from, or "" for this organisation.
	Origin string
	// Hops is how many organisations the run may still cross; nil means MaxHops. Via lists those
	// that it has crossed.
	Hops *int
	Via  []Hop
	// Subcontracts is the first origin's consent that children of the run cross further organisations.
	Subcontracts bool
	// MultiHopWaiting says that all organisations in Via relay calls that wait further on.
	MultiHopWaiting bool
	// Limited says that a run above it, or its grant, limits its tokens or its cost.
	Limited bool
	// Author is the principal who has stored the request, if another one may send it. Both count
	// as requesters of the run's calls.
	Author string
	// Person is the principal whose own memory the run uses although it names no user, or "".
	Person string

	child bool // the run is created by a call of an agent
}

// ChildConstraints returns what the run passes on to its children.
func (a *Assignment) ChildConstraints() Constraints {
	c := Constraints{Policy: a.Auth.PolicyContext, Origin: a.Origin, Limited: a.Limited, Person: a.Person, child: true}
	a.inheritHops(&c)
	return c
}

// Detach removes the policy context from the request, and returns it as constraints, together with
// that of the credential by which the request was stored. Somebody else can then send the request.
func (r *Request) Detach(storedBy *tenancy.Auth) (Constraints, error) {
	policy, err := TightenPolicy(storedBy.PolicyContext, r.PolicyContext)
	r.PolicyContext = nil
	return Constraints{Policy: policy, Author: storedBy.Principal.ID}, err
}

// Name returns the origin as Constraints.Origin has it.
func (o *Origin) Name() string { return o.TrustDomain + "/" + o.TenantID }

// ForwardedContext returns the context with which the run is sent to its executor. The executor
// tells users apart only by the sender, so the user of a run that came from a third organisation
// gets that origin as a suffix.
func (a *Assignment) ForwardedContext() Context {
	c := a.Request.Context
	if a.Origin == "" || c.UserID == "" {
		return c
	}
	if c.UserID = c.UserID + "@" + a.Origin; len(c.UserID) > MaxContextText {
		c.UserID = Hash(c.UserID)
	}
	return c
}

// HopChain is the part of Constraints that a run's record keeps for its children. Only runs that are
// bound by a max_hops from above have one.
type HopChain struct {
	Hops            int   `json:"hops"`
	Via             []Hop `json:"via,omitempty"`
	MultiHopWaiting bool  `json:"multi_hop_waiting,omitempty"`
}

// HopChain returns what a run's record keeps for its children, or nil.
func (c *Constraints) HopChain() *HopChain {
	if !c.Subcontracts {
		return nil
	}
	return &HopChain{Hops: c.RemainingHops(), Via: c.Via, MultiHopWaiting: c.MultiHopWaiting}
}

// LiftsCalls reports whether the questions and approvals of the runs below a peer's run are shown
// to that peer. c may be nil.
func (c *HopChain) LiftsCalls() bool { return c != nil && c.MultiHopWaiting }

// RemainingHops returns how many organisations the run may still cross.
func (c *Constraints) RemainingHops() int {
	if c.Hops == nil {
		return MaxHops
	}
	return *c.Hops
}

// inheritHops sets how far the run's children may go. Below a peer's run they stay here unless the
// origin has consented; an agent of this organisation can only lower the limit.
func (a *Assignment) inheritHops(c *Constraints) {
	switch {
	case a.Chain != nil:
		c.Hops, c.Via, c.MultiHopWaiting, c.Subcontracts = new(a.Chain.Hops), a.Chain.Via, a.Chain.MultiHopWaiting, true
	case a.Origin != "":
		c.Hops = new(0)
		return
	}
	if own := a.Request.Options.MaxHops; own != nil {
		c.Hops, c.Subcontracts = new(min(c.RemainingHops(), *own)), true
	}
}

// Constrain describes a run for the Placer. c are its constraints.
func (c *Constraints) Constrain(p Placing) Placing {
	p.Hops, p.Subcontracted = c.RemainingHops(), c.child && c.Origin != ""
	if own := p.Request.Options.MaxHops; own != nil {
		p.Hops = min(p.Hops, *own)
	}
	for _, hop := range c.Via {
		p.Via = append(p.Via, hop.ClusterID)
	}
	return p
}

// Onward returns how many organisations the run may cross beyond its current target, and whether
// the target's agents may subcontract within that limit. Accepted terms decide for their target,
// but only the first origin can consent.
func (f *Forwarding) Onward() (hops int, subcontracts bool) {
	switch t := f.Target(); {
	case t.Terms == nil:
		return f.Hops, f.Subcontracts && t.MultiHop
	case t.Terms.Subcontracts:
		return f.HopsBeyond(), (f.Subcontracts || len(f.Via) == 0) && t.MultiHop
	}
	return 0, false
}

// CalledFor makes p describe a run that an agent calls while it works for another organisation.
// The request's max_hops is that of the organisation's own run, which has crossed one border since.
func (p *Placing) CalledFor(clusterID string) {
	if p.Hops--; p.Request.Options.MaxHops == nil {
		p.Hops = 0
	}
	req := *p.Request
	req.Options.MaxHops = nil
	p.Request, p.Via, p.Subcontracted = &req, []string{clusterID}, true
}

// MaxLocalHops is how often a run and its descendants may pass from one tenant of a cluster to another.
const MaxLocalHops = 3

// WithinCluster reports whether the hop was between two tenants of this cluster. Its ClusterID is then
// the id of their peering. It doesn't count against MaxHops, and peers aren't told of it.
func (h Hop) WithinCluster() bool { return id.IsLocalPeering(h.ClusterID) }

// WithinCluster reports whether the target is another tenant of this cluster.
func (t *Target) WithinCluster() bool { return id.IsLocalPeering(t.PeeringID) }

// HopsBeyond returns how many organisations the run has left once it is at its current target.
func (f *Forwarding) HopsBeyond() int {
	if f.Target().WithinCluster() {
		return f.Hops + 1
	}
	return f.Hops
}
