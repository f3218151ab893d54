package outbound

import (
	"slices"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/internal/trail"
	"github.com/nexixai/agentos/storage"
)

// This file keeps the trail of a run that leaves its first target. Package trail has the rules.

// auditMove writes a record about the current target, unless the run has never left its first one. It
// doesn't save f.
func auditMove(tx storage.Tx, st *state.State, f *run.Forwarding, record func(*trail.Run, storage.Tx, *run.Forwarding) error) error {
	if !trail.HasMoved(f) {
		return nil
	}

	subject, err := st.ReadTrail(tx)
	if err != nil {
		return err
	}
	return record(subject, tx, f)
}

// markAccepted records that the current target has taken the run. It doesn't save f.
func markAccepted(tx storage.Tx, st *state.State, f *run.Forwarding) error {
	if f.Phase == run.Accepted {
		return nil
	}

	f.Phase = run.Accepted
	return auditMove(tx, st, f, (*trail.Run).RecordAcceptance)
}

// leftExecutor returns the entry for the executor of a run that is replaced.
func leftExecutor(f *run.Forwarding, why cause) run.PassedTarget {
	left := f.Target().Passed(run.PassedFailed, "The run that this one replaces has failed at the peer.")
	if why == peerLost {
		left = f.Target().Passed(run.PassedLost, "The peer stopped responding during the run that this one replaces.")
	}

	left.Sent = true
	return left
}

// skippedByReplacement returns Forwarding.Skipped for the replacement of a run: the targets that the run
// has left, its executor, and those that placement passes over now.
func skippedByReplacement(f *run.Forwarding, plan *replacementPlan, executor run.PassedTarget) []run.PassedTarget {
	skipped := run.WithPassed(f.PassedOver(), executor)
	if plan == nil || plan.Next == nil {
		return skipped
	}

	for _, entry := range plan.Next.Skipped {
		if !slices.ContainsFunc(skipped, entry.SameTarget) {
			skipped = append(skipped, entry)
		}
	}
	return skipped
}
