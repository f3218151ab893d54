package outbound

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/feature"
)

// A held run follows the verdicts on its route's targets: its relay places it again, and stores what has
// changed. Targets keep their indexes, because refusals and audit records refer to those.

// checkFollowsVerdicts sets f.FollowsVerdicts. Without it, nothing would lift an objection, so f gets none.
func (f *Forward) checkFollowsVerdicts(r storage.Reader) (err error) {
	if f.Phase != run.Held {
		return nil
	}

	if f.Restrictions != nil {
		f.FollowsVerdicts, err = feature.HeldRunsFollow.IsOn(r)
	}
	if !f.FollowsVerdicts {
		f.Targets = withObjection(f.Targets, nil)
	}
	return err
}

// withObjection returns a copy of the targets in which each has the given objection.
func withObjection(targets []run.Target, objection *run.Objection) []run.Target {
	targets = slices.Clone(targets)
	for i := range targets {
		targets[i].Objection = objection
	}
	return targets
}

// ReviewTargets brings the targets of a held run up to date, and reports whether the run has changed. If
// all targets are ruled out even after their peers were asked again, the run fails.
func (s *Service) ReviewTargets(ctx context.Context, f *Forward) (changed bool, err error) {
	next := f.Forwarding
	next.Targets, err = s.presentTargets(ctx, f, false)
	if err == nil && next.Exhausted() {
		next.Targets, err = s.presentTargets(ctx, f, true)
	}
	if err != nil {
		return false, err
	}
	if slices.EqualFunc(next.Targets, f.Targets, equalTargets) && !next.Exhausted() {
		return false, nil
	}

	prepareReceipts(&next, s.clusterID)
	_, _, err = s.commands.retarget.Do(ctx, s.store, "", retargetArgs{
		Lease: f.Lease, Attempt: f.Attempt, EventID: id.New(id.Event),
		Targets: next.Targets, Salt: next.Salt, ClusterID: next.ClusterID,
	})
	return true, err
}

// presentTargets places a held run again. If its route no longer applies, the run keeps its targets.
func (s *Service) presentTargets(ctx context.Context, f *Forward, fresh bool) ([]run.Target, error) {
	r := f.Restrictions
	asked := run.Placing{
		Auth: &f.Auth, AgentID: f.AgentID, Request: &f.Request, RunID: f.RunID, Hops: f.Hops + 1, Held: true,
		Selector: r.Selector, Features: r.Features, StepsAt: r.StepsAt, NoResale: r.NoResale,
	}
	for _, hop := range f.Via {
		asked.Via = append(asked.Via, hop.ClusterID)
	}
	if f.Failover != nil && f.Failover.Earlier > 0 {
		asked.Lost = new(run.Target) // a replacement goes only to repeatable offers
	}

	err := s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		st, err := state.ReadState(r, state.KeysOf(f.TenantID, f.RunID))
		if err == nil {
			asked.Home, asked.HomeFailed, err = query.LastExecutor(r, f.TenantID, f.AgentID, st.Previous)
		}
		return err
	})
	if err != nil {
		return nil, err
	}

	placed, err := s.placer.Place(ctx, asked, fresh)
	if retry.Transient(err) {
		return nil, err
	}
	if err == nil && placed.RouteID == f.RouteID {
		return f.mergeTargets(placed), nil
	}
	return withFinalObjections(f.Targets), nil
}

// withFinalObjections returns a copy of targets that get no further verdict. Those that are barred are
// ruled out, and the others decide for themselves.
func withFinalObjections(targets []run.Target) []run.Target {
	final := withObjection(targets, nil)
	for i := range targets {
		if targets[i].Barred() {
			final[i].Objection = new(*targets[i].Objection)
			final[i].Objection.Permanent = true
		}
	}
	return final
}

// mergeTargets returns the run's targets as a new placement has them, followed by those that it adds.
func (f *Forward) mergeTargets(placed *run.Placed) []run.Target {
	merged := withObjection(f.Targets, &run.Objection{Refusal: run.Refusal{
		Code: fault.Unavailable, Reason: string(run.VerdictRunOptions), Message: "The route no longer leads to this target.",
	}})

	for _, t := range f.adaptTargets(placed) {
		i := slices.IndexFunc(merged, func(had run.Target) bool { return had.ClusterKey() == t.ClusterKey() })
		switch {
		case i < 0 && f.mayAdd(&t):
			merged = append(merged, t)
		case i < 0:
		case t.Barred() || t.ClusterID != merged[i].ClusterID: // the leader's review deals with a restored cluster
			merged[i].Objection = t.Objection
		case f.Targets[i].Objection == nil && t.Objection == nil: // its rank stays, so that a trial remains one
			t.StackID = merged[i].StackID
			t.Tier = merged[i].Tier
			t.Moved = merged[i].Moved
			merged[i] = t
		default:
			merged[i] = t
		}
	}
	return merged
}

// adaptTargets returns the targets of a new placement under the conditions with which the run was created.
func (f *Forward) adaptTargets(placed *run.Placed) []run.Target {
	next := run.Forwarding{Targets: slices.Clone(placed.Targets), Via: f.Via}
	agreeToWait(&next, true) // otherwise f may not wait
	keepWithholding(&f.Forwarding, next.Targets)

	for i := range next.Targets {
		t := &next.Targets[i]
		t.Waiting = t.Waiting && f.MayWait()

		ruleset := *cmp.Or(t.Redact, &placed.Redact)
		t.Redact = nil
		if !t.Local && ruleset != f.Redact {
			t.Redact = &ruleset
		}
	}
	return next.Targets
}

// mayAdd reports whether the run may gain a target.
func (f *Forward) mayAdd(t *run.Target) bool {
	// A new peering with the name of a former one may be another party.
	namesake := slices.ContainsFunc(f.Targets, func(had run.Target) bool {
		return had.Passed("", "").SameTarget(t.Passed("", ""))
	})
	excluded := f.Failover != nil && slices.Contains(f.Failover.Excluded, t.ClusterKey())

	// A tool has decided by the first targets whether its call may have files.
	hasToolsFiles := f.Child && len(f.Request.Input.FileIDs()) > 0

	return !t.Barred() && !namesake && !excluded && !hasToolsFiles
}

// equalTargets compares two targets as they are stored.
func equalTargets(a, b run.Target) bool {
	first, _ := storage.Encode(&a)
	second, _ := storage.Encode(&b)
	return bytes.Equal(first, second)
}

type retargetArgs struct {
	run.Lease
	Attempt uint64 `json:"attempt"`
	EventID string `json:"event_id"` // of the run's final event, if the run ends
	// Targets begin with the run's present ones, in the same order.
	Targets []run.Target `json:"targets"`
	// Salt and ClusterID are for a run that has had no target with receipts.
	Salt      []byte `json:"salt,omitempty"`
	ClusterID string `json:"cluster_id,omitempty"`
}

// evalRetarget replaces the targets of a held run. A target that has changed may be asked again, whatever it
// has said before. If all targets are ruled out, the run ends.
func evalRetarget(tx storage.Tx, a retargetArgs) (none struct{}, err error) {
	return none, updateRelayed(tx, a.Lease, func(st *state.State, f *run.Forwarding) error {
		if f.Phase != run.Held || f.Attempt != a.Attempt || len(a.Targets) < len(f.Targets) {
			return errPhase(f)
		}

		for i, t := range a.Targets {
			unchanged := i < len(f.Targets) && equalTargets(f.Targets[i], t)
			if !unchanged && t.Objection == nil {
				forgetRefusal(f, i, &t)
			}
		}

		f.Targets = a.Targets
		if f.Salt == nil {
			f.Salt = a.Salt
			f.ClusterID = a.ClusterID
		}

		if f.Exhausted() {
			return endRefused(tx, st, f, a.EventID)
		}
		return st.SaveForwarding(tx, f)
	})
}

// forgetRefusal lets a repaired target be asked again. The refusal remains as the record that it got the input.
func forgetRefusal(f *run.Forwarding, index int, t *run.Target) {
	f.Skipped = slices.DeleteFunc(f.Skipped, t.Passed("", "").SameTarget)

	if refusal, refused := f.Refusals[index]; refused {
		refusal.Permanent = false
		f.Refusals[index] = refusal
	}
}

// endRefused fails a run as if each of its barred targets had been asked.
func endRefused(tx storage.Tx, st *state.State, f *run.Forwarding, eventID string) error {
	for i := range f.Targets {
		if !f.Refusals[i].Permanent {
			why, _ := f.RefusalOf(i)
			f.Next = i
			recordRefusal(f, why)
		}
	}

	if err := st.SaveForwarding(tx, f); err != nil {
		return err
	}
	return st.EndFailed(tx, eventID, errRefused(f))
}
