package run

import (
	"context"
	"errors"
	"slices"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/storage"
)

// ErrNotRepeatable is a Placer's answer if the offer of Placing.Lost is no longer repeatable.
var ErrNotRepeatable error = ObstacleNotRepeatable

// Restrictions are the parts of a Placing that a run's record doesn't have.
type Restrictions struct {
	Selector *Selector `json:"selector,omitempty"`
	Features []string  `json:"features,omitempty"`
	StepsAt  *string   `json:"steps_at,omitempty"`
}

// replacementPlan says where the replacement of a lost run may go by the present route and offers,
// or why there may be none. A command can't ask the Placer, so the run's relay does that before.
type replacementPlan struct {
	Next     *Forwarding `json:"next,omitempty"`
	Obstacle Obstacle    `json:"obstacle,omitempty"`
}

// planReplacement places the replacement of a run that is about to be given up as lost. It returns
// nil if the run's route didn't replace runs when it was placed.
func (s *OutboundService) planReplacement(ctx context.Context, l Lease) (*replacementPlan, error) {
	var a Assignment
	var f *Forwarding
	err := s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) (err error) {
		var st *State
		if st, f, err = readRelayed(r, l); err == nil && f.Failover != nil {
			a, err = ReadAssignment(r, st)
		}
		return err
	})
	if err == nil && f.Failover == nil {
		return nil, nil
	}
	plan := new(replacementPlan)
	if err == nil {
		plan.Next, err = s.placeAgain(ctx, &a, f)
	}
	switch o, ok := errors.AsType[Obstacle](err); {
	case ok:
		plan.Obstacle = o
	case retry.Transient(err):
		return nil, err
	case err != nil: // the run has to end all the same
		plan.Obstacle = ObstacleRefused
	}
	return plan, nil
}

// placeAgain returns the forwarding of a new run like a, whose own is f.
func (s *OutboundService) placeAgain(ctx context.Context, a *Assignment, f *Forwarding) (*Forwarding, error) {
	asked := Placing{Auth: &a.Auth, AgentID: a.AgentID, Request: &a.Request, Hops: f.Hops + 1, Lost: f.Target()}
	if r := f.Failover.Restrictions; r != nil {
		asked.Selector, asked.Features, asked.StepsAt = r.Selector, r.Features, r.StepsAt
	}
	placed, err := s.placer.Place(ctx, asked, true)
	switch {
	case fault.Is(err, fault.NotFound), fault.Is(err, fault.UnsupportedCapability), err == nil && !placed.Replace:
		return nil, ObstacleNoTarget
	case err != nil:
		return nil, err
	}
	next := &Forwarding{Targets: slices.Clone(placed.Targets), RouteID: placed.RouteID, Redact: placed.Redact}
	if placed.Local {
		next.Targets = []Target{{Local: true, Organization: s.org, StackID: placed.StackID}}
	}
	prepareReceipts(next, s.clusterID)
	return next, s.agreeToWait(ctx, next, false)
}

// ClusterKey identifies the target's cluster.
func (t *Target) ClusterKey() string { return t.Organization + "/" + t.PeeringID }

// remainingTargets returns the forwarding of a replacement: that of the plan, without the targets that were
// lost or have refused for good. A relay of an earlier release has no plan, and keeps the targets.
func remainingTargets(f *Forwarding, plan *replacementPlan) *Forwarding {
	next := Forwarding{Targets: f.Targets, RouteID: f.RouteID, Redact: f.Redact, Salt: nextSalt(f), ClusterID: f.ClusterID}
	if plan != nil && plan.Next != nil {
		next = *plan.Next
	}
	excluded := slices.Clone(f.Failover.Excluded)
	for i := range f.Targets {
		if i == f.Next || f.Refusals[i].Permanent {
			excluded = append(excluded, f.Targets[i].ClusterKey())
		}
	}
	next.Targets = slices.DeleteFunc(slices.Clone(next.Targets), func(t Target) bool {
		former := slices.ContainsFunc(f.Targets, func(u Target) bool { return u.ClusterKey() == t.ClusterKey() })
		return slices.Contains(excluded, t.ClusterKey()) || !former && f.Failover.Restrictions == nil
	})
	next.Given, next.Hops, next.Subcontracts = f.Given, f.Hops, f.Subcontracts
	next.Failover = &Failover{Earlier: f.Failover.Earlier + 1, Restrictions: f.Failover.Restrictions, Excluded: excluded}
	return &next
}
