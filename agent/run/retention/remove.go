package retention

import (
	"time"

	"github.com/nexixai/agentos/agent/feed"
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/run/internal/note"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/feature"
	"github.com/nexixai/agentos/tenancy"
)

const (
	// remainsKept is how long a tombstone without addressees stays: longer than files and deliveries do.
	remainsKept = 45 * 24 * time.Hour
	// maxDescendants limits the runs below a partner's run that get their tombstones when that expires.
	maxDescendants = 1000
)

// DeleteOnRequest deletes an ended run whatever its age, unless another run, a peer or the ledger still
// needs it. The run leaves a tombstone under the deletion's subject.
func DeleteOnRequest(tx storage.Tx, st *state.State, d *tenancy.RunDeletion) (gone bool, err error) {
	tenant, err := tenancy.GetTenant(tx, st.TenantID)
	if err != nil {
		return false, err
	}
	t, err := NewTombstone(tx, tenant, st)
	if err != nil {
		return false, err
	}
	one, err := Describe(tx, st)
	if err != nil || one == nil {
		return false, err
	}

	if st.Remote.FromPeer() { // its sender must not start it again
		in, err := state.ReadInbound(tx, st.Keys)
		if err != nil {
			return false, err
		}
		one.Known = note.Key(&in.Origin, st.RunID)
		one.Note = true
	}

	key := one.Key
	one.Key = ""
	deleted, err := service.DeleteRuns(tx, st.TenantID, []service.ExpiredRun{*one})
	if err != nil || len(deleted) == 0 {
		return false, err
	}

	if key != "" { // so that a repeated request doesn't act again
		keepUntil(tx, st.Keys, key, state.TimeOf(st.CreatedMS).Add(keyKept))
	}
	if err := feed.ForgetRefusal(tx, st.TenantID, st.RunID); err != nil {
		return false, err
	}

	t.unlinkAttempts(tx, st.TenantID)
	t.unlinkFiles(tx, st.TenantID)
	t.DeletionID = d.ID()
	return true, t.save(tx, st.TenantID, d.Subject, t.User, t.Root)
}

// unlinkAttempts removes the entries by which other attempts refer to a deleted run.
func (t *Tombstone) unlinkAttempts(tx storage.Tx, tenantID string) {
	for _, runID := range t.Attempts {
		tx.Delete(tenancy.RunLinkKey(tenantID, runID, tenancy.LinkAttempt, t.RunID))
	}
}

// unlinkFiles removes the entries by which files refer to a deleted run.
func (t *Tombstone) unlinkFiles(tx storage.Tx, tenantID string) {
	for _, fileID := range t.FileIDs {
		file.EndUse(tx, tenantID, t.RunID, fileID)
	}
}

// deleteExpired is service.DeleteRuns, and leaves the tombstones that a later request would need.
func deleteExpired(tx storage.Tx, tenantID string, runs []service.ExpiredRun) (gone []service.ExpiredRun, err error) {
	leavesTombstones, err := feature.RunDeletion.IsOn(tx)
	if err != nil {
		return nil, err
	}

	tombstones := map[string][]*Tombstone{}
	for i := 0; i < len(runs) && leavesTombstones; i++ {
		runID := runs[i].ID()
		if tombstones[runID], err = tombstonesOf(tx, state.KeysOf(tenantID, runID)); err != nil {
			return nil, err
		}
	}

	gone, err = service.DeleteRuns(tx, tenantID, runs)
	for i := 0; i < len(gone) && err == nil; i++ {
		err = saveTombstones(tx, state.KeysOf(tenantID, gone[i].ID()), tombstones[gone[i].ID()])
	}
	return gone, err
}

// tombstonesOf returns the tombstone of a run that has links or was forwarded. For a partner's run, it
// adds those of the runs below, whose users' aliases follow from that run.
func tombstonesOf(r storage.Reader, k state.Keys) (all []*Tombstone, err error) {
	runIDs := []string{k.RunID}
	for i := 0; i < len(runIDs); i++ {
		st, err := state.ReadState(r, state.KeysOf(k.TenantID, runIDs[i]))
		if err == nil {
			all, err = appendTombstone(r, all, st)
		}
		if state.Unreadable(err) {
			continue
		}
		if err != nil {
			return nil, err
		}

		belowPartner := i > 0 || st.Remote.FromPeer()
		if belowPartner && st.HasChildren {
			childIDs, err := st.ChildIDs(r, maxDescendants-len(runIDs))
			if err != nil {
				return nil, err
			}
			runIDs = append(runIDs, childIDs...)
		}
	}
	return all, nil
}

// appendTombstone decodes the run's record only if something outlasts the run.
func appendTombstone(r storage.Reader, all []*Tombstone, st *state.State) ([]*Tombstone, error) {
	needed := st.Remote.ToPeer()
	err := r.Scan(storage.Prefix(tenancy.RunLinkPrefix(st.TenantID, st.RunID)), func(string, []byte) bool {
		needed = true
		return false
	})
	if err != nil || !needed {
		return all, err
	}

	tenant, err := tenancy.GetTenant(r, st.TenantID)
	if err != nil {
		return all, err
	}
	t, err := NewTombstone(r, tenant, st)
	if err != nil {
		return all, err
	}
	return append(all, t), nil
}

// saveTombstones stores the result of tombstonesOf for a run that has expired.
func saveTombstones(tx storage.Tx, k state.Keys, all []*Tombstone) error {
	for _, t := range all {
		var err error
		expired := t.RunID == k.RunID
		if expired {
			t.unlinkFiles(tx, k.TenantID)
		}
		if expired && len(t.Addressees) == 0 { // otherwise deleting another attempt must lead to those peers
			t.unlinkAttempts(tx, k.TenantID)
		}

		switch {
		case len(t.Addressees) > 0:
			err = t.save(tx, k.TenantID, t.User, t.Root)
		case expired && len(t.FileIDs)+len(t.EventIDs) > 0:
			err = t.save(tx, k.TenantID, t.User, t.Root)
			for _, hash := range t.Hashes {
				keepUntil(tx, k, tombstoneKey(k.TenantID, hash, k.RunID), tx.Now().Add(remainsKept))
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}
