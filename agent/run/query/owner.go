package query

import (
	"context"
	"strings"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/storage"
)

// Owner implements ownership.Owners.
func (s *Service) Owner(ctx context.Context, read storage.Read, tenantID, runID string) (owner string, err error) {
	err = storage.Find(ctx, s.store, read, func(r storage.Snapshot) (err error) {
		owner, err = readOwner(r, state.KeysOf(tenantID, runID))
		return err
	})
	return owner, err
}

// readOwner returns the member that has created a run, or "". Children and replacements have a copy
// of their creator's identity.
func readOwner(r storage.Reader, k state.Keys) (string, error) {
	rec, err := state.ReadRecord(r, k)
	if err != nil {
		return "", err
	}
	return rec.Auth.Owner(), nil
}

// runs returns the unfinished runs whose calls a filter with a RunID or an Owner selects.
func (f *CallFilter) runs(r storage.Reader, tenantID string) (runs []*state.State, err error) {
	if f.RunID != "" {
		k := state.KeysOf(tenantID, f.RunID)
		if f.Owner != "" {
			if owner, err := readOwner(r, k); err != nil && !state.Unreadable(err) {
				return nil, err
			} else if owner != f.Owner {
				return nil, nil
			}
		}
		return k.UnfinishedTree(r)
	}
	entries, err := (&Filter{Owner: f.Owner, Status: run.Running}).findAll(r, tenantID, state.MaxScanned)
	for _, entry := range entries {
		_, runID, _ := strings.Cut(entry, "/")
		st, err := state.ReadState(r, state.KeysOf(tenantID, runID))
		if err != nil {
			return nil, err
		}
		runs = append(runs, st)
	}
	return runs, err
}
