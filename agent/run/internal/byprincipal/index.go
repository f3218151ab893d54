// Package byprincipal keeps the index of runs by the principal that has created them.
package byprincipal

import (
	"strings"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/storage"
)

// Prefix returns the prefix of the index of a principal's runs.
func Prefix(tenantID, principalID string) string {
	return principalIndexes(tenantID) + run.Hash(principalID)[:32] + "/"
}

func principalIndexes(tenantID string) string { return "tenant/" + tenantID + "/run-principal/" }

// FindPrefix returns the prefix of the principal's index that lists the run, or "". It tries
// each principal, and is for a run whose record is damaged.
func FindPrefix(r storage.Reader, st *state.State) (string, error) {
	root := principalIndexes(st.TenantID)
	for rest := storage.Prefix(root); ; {
		prefix := ""
		err := r.Scan(rest, func(key string, _ []byte) bool {
			hash, _, _ := strings.Cut(key[len(root):], "/")
			prefix = root + hash + "/"
			return false
		})
		if err != nil || prefix == "" {
			return "", err
		}

		if listed, err := r.Get(prefix + st.ListEntry()); err != nil || listed != nil {
			return prefix, err
		}
		rest.From = storage.PrefixEnd(prefix)
	}
}

// unindexedKey exists once a tenant's new runs are indexed by principal. Its value is a list entry that
// is newer than those of all runs from before.
func unindexedKey(tenantID string) string { return "tenant/" + tenantID + "/run-unindexed" }

// NoneUnindexed is older than every list entry. It is where the index begins if it has all runs.
const NoneUnindexed = "0"

// UnindexedBefore returns the list entry before which runs may be missing in the index by principal,
// or "" if all may be.
func UnindexedBefore(r storage.Reader, tenantID string) (string, error) {
	raw, err := r.Get(unindexedKey(tenantID))
	return string(raw), err
}

// Add adds a new run to the index by principal. Call it before the run is added to the
// list of all runs.
func Add(tx storage.Tx, st *state.State, principalID string) error {
	before, err := UnindexedBefore(tx, st.TenantID)
	if err != nil {
		return err
	}

	if before == "" {
		if err := beginPrincipalIndex(tx, st.TenantID); err != nil {
			return err
		}
	}

	tx.Set(Prefix(st.TenantID, principalID)+st.ListEntry(), nil)
	return nil
}

// beginPrincipalIndex records where the index begins. It doesn't use the time, which may have gone back.
func beginPrincipalIndex(tx storage.Tx, tenantID string) error {
	all := storage.Prefix(state.ListPrefix(tenantID))
	all.Reverse = true

	before := NoneUnindexed
	err := tx.Scan(all, func(key string, _ []byte) bool {
		before = strings.TrimPrefix(key, all.From) + "\x00"
		return false
	})

	tx.Set(unindexedKey(tenantID), []byte(before))
	return err
}
