package retention

import (
	"time"

	"github.com/nexixai/agentos/agent/feed"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/storage"
)

// AwaitArchive makes retention keep runs while unverified returns true; see feed.Service.Unverified.
// It must be called before the store starts.
func (r *Service) AwaitArchive(unverified func() bool) { r.unverified = unverified }

func (r *Service) archiveUnverified() bool { return r.unverified != nil && r.unverified() }

// Held returns how many expired runs the latest searches have kept for the archive. It is 0 unless this node leads.
func (r *Service) Held() int64 { return r.held.Load() }

// archiveKeeps reports whether a run has to stay because the archive may lack it. b may be nil.
func archiveKeeps(r storage.Reader, b *feed.Backfill, st *state.State, unverified bool) (bool, error) {
	off := b == nil && !unverified
	if off || !st.Exported() {
		return false, nil
	}
	return b.Keeps(r, endedRun(st), unverified)
}

func endedRun(st *state.State) feed.EndedRun {
	listKey := state.ListPrefix(st.TenantID) + st.ListEntry()
	return feed.EndedRun{TenantID: st.TenantID, RunID: st.RunID, ListKey: listKey, EndedMS: endedMS(st)}
}

// leaveToArchive returns the runs that the archive doesn't keep, and notes that it has their only copy.
// Since the search, a run's charge may have changed, or the backfill may have restarted.
func leaveToArchive(tx storage.Tx, tenantID string, runs []service.ExpiredRun) ([]service.ExpiredRun, error) {
	b, err := feed.ReadBackfill(tx)
	if err != nil || b == nil {
		return runs, err
	}

	var free []service.ExpiredRun
	var last feed.EndedRun
	for i := range runs {
		st, err := state.ReadState(tx, state.KeysOf(tenantID, runs[i].ID()))
		if state.Unreadable(err) {
			continue
		}
		if err != nil {
			return nil, err
		}

		keep, err := archiveKeeps(tx, b, st, false)
		if err != nil {
			return nil, err
		}
		if keep {
			continue
		}

		free = append(free, runs[i])
		if st.Exported() && endedMS(st) >= last.EndedMS {
			last = endedRun(st)
		}
	}

	if last.RunID == "" {
		return free, nil
	}
	return free, b.NoteDeleted(tx, last)
}

// archiveRecheck is how often retention looks whether the archive still keeps the runs that it has kept.
const archiveRecheck = 10 * time.Second

// archiveState is the part of the archive's state that can free many runs at once.
type archiveState struct {
	// behind says that the archive is unverified, or that the backfill's scan is not done.
	behind     bool
	releasedMS int64
}

// archiveStateOf returns the state of the archive. b may be nil.
func archiveStateOf(b *feed.Backfill, unverified bool) archiveState {
	if b == nil {
		return archiveState{behind: unverified}
	}
	return archiveState{behind: unverified || !b.Cursor.Done, releasedMS: b.ReleasedMS}
}

// hold counts an expired run that stays for the archive.
func (s *expirySearch) hold() {
	if s.kept.held == 0 || !s.kept.heldFor.behind {
		s.kept.heldFor = archiveStateOf(s.backfill, s.unverified)
	}
	s.kept.held++
}

// archiveFreed reports whether the archive has caught up since a search kept runs for it, or whether
// an operator has released those runs. They are then examined again without the rest of their pause.
func (s *expirySearch) archiveFreed(r storage.Reader, unverified bool) (bool, error) {
	if s.kept.held == 0 {
		return false, nil
	}
	b, err := feed.ReadBackfill(r)
	if err != nil {
		return false, err
	}

	now := archiveStateOf(b, unverified)
	caughtUp := s.kept.heldFor.behind && !now.behind
	return caughtUp || now.releasedMS > s.kept.heldFor.releasedMS, nil
}
