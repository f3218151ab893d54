package query

import (
	"bytes"
	"context"
	"strings"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/byprincipal"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// maxPrincipalText limits Filter.PrincipalID. The principal of a partner's run includes trust domains.
const maxPrincipalText = 1024

// principalList returns the index of the principal's runs, with all runs that are older than that index.
func (f *Filter) principalList(tenantID string) list {
	indexed := listOf(byprincipal.Prefix(tenantID, f.PrincipalID))
	if f.unindexed == byprincipal.NoneUnindexed {
		return indexed
	}

	return append(indexed, listPart{prefix: state.ListPrefix(tenantID), before: f.unindexed})
}

// matchesPrincipal applies PrincipalID to a run that is older than the index by principal.
func (f *Filter) matchesPrincipal(r storage.Reader, tenantID, entry string) (bool, error) {
	if f.PrincipalID == "" || !olderThan(entry, f.unindexed) {
		return true, nil
	}

	_, runID, _ := strings.Cut(entry, "/")
	k := state.KeysOf(tenantID, runID)
	raw, err := r.Get(k.RecordKey())
	if err != nil {
		return false, err
	}

	// Most records need no decoding, because JSON doesn't escape an id.
	f.searched += len(raw)
	if id.Valid(f.PrincipalID) && !bytes.Contains(raw, []byte(`"`+f.PrincipalID+`"`)) {
		return false, nil
	}

	rec, err := state.ReadRecord(r, k)
	if state.Unreadable(err) {
		return false, nil
	}
	return err == nil && rec.Auth.Principal.ID == f.PrincipalID, err
}

// Work is an unfinished run, with the identity for which it works.
type Work struct {
	ID   string
	Auth tenancy.Auth
}

// Unfinished returns up to limit of a principal's running runs, and as many of its queued ones.
func (s *Service) Unfinished(ctx context.Context, tenantID, principalID string, limit int) (all []Work, err error) {
	err = s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		for _, status := range []run.Status{run.Running, run.Queued} {
			entries, err := (&Filter{PrincipalID: principalID, Status: status}).findAll(r, tenantID, limit)
			if err != nil {
				return err
			}

			for _, entry := range entries {
				_, runID, _ := strings.Cut(entry, "/")
				rec, err := state.ReadRecord(r, state.KeysOf(tenantID, runID))
				if err != nil {
					return err
				}

				auth := rec.Auth
				auth.HomeTenantID = rec.HomeTenantID
				all = append(all, Work{runID, auth})
			}
		}
		return nil
	})
	return all, err
}
