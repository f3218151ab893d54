package reconcile

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/outbound"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
)

// restoration says which of a run's links a restore has broken. Both are if it was this cluster's.
type restoration struct {
	Origin   bool `json:"origin,omitempty"`
	Executor bool `json:"executor,omitempty"`
	// Attempt is the run's when its executor was found to be replaced; nil stands for any.
	Attempt *uint64 `json:"attempt,omitempty"`
}

// EndRestored fails all open runs between this organisation and others. A restored cluster calls
// it before it executes or relays anything.
func (rv *Reviewer) EndRestored(ctx context.Context) error {
	runs, err := rv.toReview(ctx)
	if err != nil {
		return err
	}

	return rv.end(ctx, runs, func(args *reviewArgs, k state.Keys) bool {
		args.Restored = rv.brokenLinks(ctx, k)
		return args.Restored != nil
	})
}

// end ends those of the runs for which setReason, which completes the command's arguments, reports true.
func (rv *Reviewer) end(ctx context.Context, runs []state.Keys, setReason func(*reviewArgs, state.Keys) bool) error {
	for part := range slices.Chunk(runs, state.BatchSize) {
		failures := make([]error, len(part))
		var wg sync.WaitGroup
		for i, k := range part {
			args := reviewArgs{TenantID: k.TenantID, RunID: k.RunID, EventID: id.New(id.Event)}
			if !setReason(&args, k) {
				continue
			}
			wg.Go(func() { // concurrent commands share a synced write
				if _, _, err := rv.commands.review.Do(ctx, rv.store, "", args); err != nil && !state.Unreadable(err) {
					failures[i] = fmt.Errorf("run: failed to terminate run %s of tenant %s: %w", k.RunID, k.TenantID, err)
				}
			})
		}
		wg.Wait()
		if err := errors.Join(failures...); err != nil {
			return err
		}
	}
	return nil
}

// brokenLinks returns which of a run's links this cluster's restore has broken, or nil. Those between
// its own tenants hold, because the backup has both ends. A link that can't be read counts as broken.
func (rv *Reviewer) brokenLinks(ctx context.Context, k state.Keys) *restoration {
	broken := restoration{Origin: true, Executor: true}
	_ = rv.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		st, err := state.ReadState(r, k)
		if err != nil || !st.Remote.Crosses() {
			return err
		}
		if broken.Origin = st.Remote.FromPeer(); broken.Origin {
			in, err := state.ReadInbound(r, k)
			broken.Origin = err != nil || !id.IsLocalPeering(in.PeeringID)
		}
		if broken.Executor = st.Remote.ToPeer(); broken.Executor {
			f, err := state.ReadForwarding(r, k)
			atPeer := func(t run.Target) bool { return !t.Local && !t.WithinCluster() }
			broken.Executor = err != nil || atPeer(*f.Target()) || f.Phase != run.Accepted && slices.ContainsFunc(f.Targets, atPeer)
		}
		return nil
	})
	if !broken.Origin && !broken.Executor {
		return nil
	}
	return &broken
}

// findRestoration returns which of a run's peers have been reattached to another cluster, or nil.
// A held run continues while it has a target that hasn't.
func (rv *Reviewer) findRestoration(r storage.Reader, st *state.State) (*restoration, error) {
	var found restoration
	if st.Remote.FromPeer() {
		in, err := state.ReadInbound(r, st.Keys)
		if err == nil {
			found.Origin, err = rv.peerings.Replaced(r, in.PeeringID, in.ClusterID)
		}
		if err != nil {
			return nil, err
		}
	}
	if st.Remote.ToPeer() {
		f, err := state.ReadForwarding(r, st.Keys)
		if err != nil {
			return nil, err
		}
		for i, t := range f.Targets {
			if i != f.Next%len(f.Targets) && (f.Phase != run.Held || f.Refusals[i].Permanent) {
				continue
			}
			if found.Executor, err = rv.peerings.Replaced(r, t.PeeringID, t.ClusterID); err != nil {
				return nil, err
			} else if !found.Executor {
				break
			}
		}
		found.Attempt = &f.Attempt
	}
	if !found.Origin && !found.Executor {
		return nil, nil
	}
	return &found, nil
}

// endRestored ends an open run whatever its phase. Only an executor that is still there is told.
func endRestored(tx storage.Tx, st *state.State, eventID string, a *restoration) error {
	var peer string
	if st.Remote.ToPeer() {
		f, err := state.ReadForwarding(tx, st.Keys)
		if err != nil || a.Attempt != nil && *a.Attempt != f.Attempt { // it is reviewed again
			return err
		}
		if a.Executor {
			peer = f.Target().Organization
		}
		if err := releaseExecutor(tx, st, f, a.Executor); err != nil {
			return err
		}
	}
	if st.Remote.FromPeer() && a.Origin {
		in, err := state.ReadInbound(tx, st.Keys)
		if err != nil {
			return err
		}
		peer, in.Superseded = in.Organization, true
		if err := in.Save(tx, st.Keys); err != nil {
			return err
		}
		if err := st.EndReportWait(tx); err != nil { // no report will come
			return err
		}
	}
	if st.CancelMS != 0 {
		return st.EndCanceledInDoubt(tx, eventID)
	}
	why := fault.New(fault.Unavailable,
		"The run's outcome is unknown, because this cluster or its peer %s was restored from a backup. The run may already "+
			"have been executed and charged. Before you retry, check its receipt: agentos receipts get %s", peer, st.RunID)
	return st.EndFailed(tx, eventID, why.With("service", "peer").With("peer", peer).With("reason", outbound.PeerRestored).Unknown())
}

// releaseExecutor prepares the end of a forwarded run. Its relay tells the executor, unless that is gone.
func releaseExecutor(tx storage.Tx, st *state.State, f *run.Forwarding, gone bool) error {
	if gone {
		st.SettleAck()
	} else if f.Phase != run.Held && f.Target().Settlement {
		f.Ending = run.EndedByBuyer // the executor has no part in the restore
	}

	f.Attempt++
	if err := st.SaveForwarding(tx, f); err != nil {
		return err
	}
	return st.RenewRelay(tx)
}
