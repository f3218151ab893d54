package retention

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/facts"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/outbound"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// EndAll asks a tenant's runs to end, because the tenant is being deleted, and since when. It returns
// how many of them have not ended yet, or still have a worker, a marker for their receipt, or another
// organisation that has to be told of the end. One that can't be told by then (AckTimeout) isn't
// waited for. Repeating EndAll is harmless.
func (r *Service) EndAll(ctx context.Context, tenantID string, since time.Time) (left int, err error) {
	var open []string
	var leases []run.Lease
	var markers []facts.Facts
	err = r.store.View(ctx, storage.Read{}, func(v storage.Snapshot) (err error) {
		if open, err = state.OpenRuns(v, tenantID, onePage); err == nil {
			leases, err = leasesOf(v, tenantID)
		}
		if err == nil {
			markers, err = facts.ListMarkers(v, tenantID, onePage)
		}
		damaged := func(runID string) bool { // nobody can end such a run
			_, err := state.ReadState(v, state.KeysOf(tenantID, runID))
			return state.Unreadable(err)
		}
		open = slices.DeleteFunc(open, damaged)
		leases = slices.DeleteFunc(leases, func(l run.Lease) bool { return damaged(l.RunID) })
		return err
	})
	for _, runID := range open {
		failed := r.runs.CancelByNode(ctx, tenantID, runID)
		if failed != nil && !fault.Is(failed, fault.Conflict) && !fault.Is(failed, fault.NotFound) { // it has just ended
			err = errors.Join(err, failed)
		}
	}
	for _, l := range leases {
		if l.Relay && time.Since(since) > outbound.AckTimeout {
			err = errors.Join(err, r.outbound.RecordAck(ctx, l, nil)) // which does nothing for a run that has not ended
		}
	}
	return len(open) + len(leases) + len(markers), err
}

// leasesOf returns the leases of a tenant's runs.
func leasesOf(r storage.Reader, tenantID string) (leases []run.Lease, err error) {
	var broken error
	err = queue.EachSession(r, func(session *queue.Session) bool {
		var all []run.Lease
		all, broken = queue.ListLeases(r, session.ID, state.MaxScanned)
		leases = append(leases, slices.DeleteFunc(all, func(l run.Lease) bool { return l.TenantID != tenantID })...)
		return broken == nil
	})
	return leases, errors.Join(err, broken)
}

// Unended says what a tenant's deletion waits for, which began at since: its own unfinished runs first, and then those at each other organisation,
// or whose end has to be told there.
func Unended(r storage.Reader, tenantID string, since time.Time) ([]tenancy.UnendedRuns, error) {
	open, err := state.OpenRuns(r, tenantID, state.MaxScanned)
	if err != nil {
		return nil, err
	}
	leases, err := leasesOf(r, tenantID)
	if err != nil {
		return nil, err
	}
	for _, l := range leases {
		open = append(open, l.RunID)
	}
	slices.Sort(open)
	at := make(map[string]*tenancy.UnendedRuns)
	for _, runID := range slices.Compact(open) {
		st, err := state.ReadState(r, state.KeysOf(tenantID, runID))
		if state.Unreadable(err) {
			continue
		}
		if err != nil {
			return nil, err
		}
		peer, until := "", (*time.Time)(nil)
		if st.Remote.ToPeer() {
			f, err := state.ReadForwarding(r, st.Keys)
			if err != nil {
				return nil, err
			}
			end := since
			if !st.Status.Final() && st.CancelMS != 0 {
				end = state.TimeOf(st.CancelMS)
			}
			peer, until = f.Target().Organization, new(end.Add(outbound.AckTimeout).UTC())
		}
		if at[peer] == nil {
			at[peer] = &tenancy.UnendedRuns{Peer: peer}
		}
		if at[peer].Runs++; until != nil && (at[peer].Until == nil || until.After(*at[peer].Until)) {
			at[peer].Until = until
		}
	}
	var all []tenancy.UnendedRuns
	for _, peer := range slices.Sorted(maps.Keys(at)) {
		all = append(all, *at[peer])
	}
	return all, nil
}
