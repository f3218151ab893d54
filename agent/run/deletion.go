package run

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// EndAll asks a tenant's runs to end, because the tenant is being deleted, and since when. It returns
// how many of them have not ended yet, or still have a worker, a marker for their receipt, or another
// organisation that has to be told of the end. One that can't be told by then (AckTimeout) isn't
// waited for. Repeating EndAll is harmless.
func (r *RetentionService) EndAll(ctx context.Context, tenantID string, since time.Time) (left int, err error) {
	var open []string
	var leases []Lease
	var markers []Facts
	err = r.store.View(ctx, storage.Read{}, func(v storage.Snapshot) (err error) {
		if open, err = OpenRuns(v, tenantID, onePage); err == nil {
			leases, err = leasesOf(v, tenantID)
		}
		if err == nil {
			markers, err = ListMarkers(v, tenantID, onePage)
		}
		damaged := func(runID string) bool { // nobody can end such a run
			_, err := ReadState(v, KeysOf(tenantID, runID))
			return Unreadable(err)
		}
		open = slices.DeleteFunc(open, damaged)
		leases = slices.DeleteFunc(leases, func(l Lease) bool { return damaged(l.RunID) })
		return err
	})
	for _, runID := range open {
		failed := r.runs.CancelByNode(ctx, tenantID, runID)
		if failed != nil && !fault.Is(failed, fault.Conflict) && !fault.Is(failed, fault.NotFound) { // it has just ended
			err = errors.Join(err, failed)
		}
	}
	for _, l := range leases {
		if l.Relay && time.Since(since) > AckTimeout {
			err = errors.Join(err, r.outbound.RecordAck(ctx, l, nil)) // which does nothing for a run that has not ended
		}
	}
	return len(open) + len(leases) + len(markers), err
}

// OpenRuns returns the ids of a tenant's unfinished runs, and at most limit with each status.
func OpenRuns(r storage.Reader, tenantID string, limit int) (open []string, err error) {
	for _, status := range []Status{Queued, Running} {
		prefix, n := StatusPrefix(tenantID, status), 0
		err := r.Scan(storage.Prefix(prefix), func(key string, _ []byte) bool {
			_, runID, _ := strings.Cut(key[len(prefix):], "/")
			open = append(open, strings.Clone(runID))
			n++
			return n < limit
		})
		if err != nil {
			return nil, err
		}
	}
	return open, nil
}

// leasesOf returns the leases of a tenant's runs.
func leasesOf(r storage.Reader, tenantID string) (leases []Lease, err error) {
	var broken error
	err = queue.EachSession(r, func(session *queue.Session) bool {
		var all []Lease
		all, broken = queue.ListLeases(r, session.ID, MaxScanned)
		leases = append(leases, slices.DeleteFunc(all, func(l Lease) bool { return l.TenantID != tenantID })...)
		return broken == nil
	})
	return leases, errors.Join(err, broken)
}

// Unended says what a tenant's deletion waits for, which began at since: its own unfinished runs first, and then those at each other organisation,
// or whose end has to be told there.
func Unended(r storage.Reader, tenantID string, since time.Time) ([]tenancy.UnendedRuns, error) {
	open, err := OpenRuns(r, tenantID, MaxScanned)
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
		st, err := ReadState(r, KeysOf(tenantID, runID))
		if Unreadable(err) {
			continue
		}
		if err != nil {
			return nil, err
		}
		peer, until := "", (*time.Time)(nil)
		if st.Remote.ToPeer() {
			f, err := ReadForwarding(r, st.Keys)
			if err != nil {
				return nil, err
			}
			end := since
			if !st.Status.Final() && st.CancelMS != 0 {
				end = TimeOf(st.CancelMS)
			}
			peer, until = f.Target().Organization, new(end.Add(AckTimeout).UTC())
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
