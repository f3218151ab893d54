package run

import (
	"context"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/feature"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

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

// takeMaxHops turns the max_hops of a peer's request into constraints. It leaves the request, so
// that the agent's own default applies as well, and so that a retry has the same hash at a node of
// an earlier release.
func (s *InboundService) takeMaxHops(ctx context.Context, a *Arrival) error {
	asked := a.Request.Options.MaxHops
	if a.Request.Options.MaxHops = nil; asked == nil && !a.Meta.MultiHopWaiting {
		return nil
	}
	if err := agent.ValidateMaxHops("run_options.max_hops", asked); err != nil {
		return err
	}
	err := feature.Subcontracting.Check(ctx, s.store, storage.Read{})
	if err != nil && !fault.Is(err, fault.UnsupportedCapability) {
		return err
	}
	a.Meta.MultiHopWaiting = a.Meta.MultiHopWaiting && a.Waiting && err == nil
	if asked != nil {
		a.Meta.Hops, a.Meta.Subcontracts = new(min(a.Meta.RemainingHops(), *asked)), err == nil
	}
	return nil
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

// forwardHops sets how far a run may go beyond the organisation that it is sent to.
func forwardHops(f *Forwarding, c *Constraints, asked *Placing, placed *Placed) {
	hops, own := asked.Hops, asked.Request.Options.MaxHops != nil
	if placed.MaxHops != nil {
		hops, own = min(hops, *placed.MaxHops), true
	}
	f.Hops, f.Via = hops-1, c.Via
	f.Subcontracts = c.Subcontracts || own && c.Origin == ""
}

// Onward returns how many organisations the run may cross beyond its current target, and whether
// the target's agents may subcontract within that limit. Accepted terms decide for their target,
// but only the first origin can consent.
func (f *Forwarding) Onward() (hops int, subcontracts bool) {
	switch t := f.Target(); {
	case t.Terms == nil:
		return f.Hops, f.Subcontracts && t.MultiHop
	case t.Terms.Subcontracts:
		return f.Hops, (f.Subcontracts || len(f.Via) == 0) && t.MultiHop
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
