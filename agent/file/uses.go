package file

import (
	"strings"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// useKey returns the key of a run in the index of all stored runs that use a file, ended ones too.
func useKey(tenantID, fileID, runID string) string {
	return tenancy.TenantKey(tenantID, "file-uses", fileID, runID)
}

// NoteUse records that a run uses a file, unless the file is gone.
func NoteUse(tx storage.Tx, tenantID, runID, fileID string) error {
	table := newTable()
	record, err := tx.Get(table.Key(tenantID, fileID))
	if record != nil {
		tx.Set(useKey(tenantID, fileID, runID), nil)
		tx.Set(tenancy.RunLinkKey(tenantID, runID, tenancy.LinkFile, fileID), nil)
	}
	return err
}

// EndUse undoes NoteUse for a run that has been deleted.
func EndUse(tx storage.Tx, tenantID, runID, fileID string) {
	tx.Delete(useKey(tenantID, fileID, runID))
}

// maxUnlinked limits the links of runs that are deleted with a file. Further links go with their runs.
const maxUnlinked = 100

// forgetUses undoes NoteUse for a file that is being deleted.
func forgetUses(tx storage.Tx, f *stored) error {
	prefix := useKey(f.TenantID, f.ID, "")
	var links []string
	err := tx.Scan(storage.Prefix(prefix), func(key string, _ []byte) bool {
		links = append(links, tenancy.RunLinkKey(f.TenantID, key[len(prefix):], tenancy.LinkFile, f.ID))
		return len(links) < maxUnlinked
	})

	for _, link := range links {
		tx.Delete(link)
	}
	tx.DeleteRange(storage.Prefix(prefix))
	return err
}

// IsExclusive reports whether a file exists, and no stored run uses it but those that leave.
func IsExclusive(r storage.Reader, tenantID, fileID string, leaves func(runID string) bool) (bool, error) {
	table := newTable()
	record, err := r.Get(table.Key(tenantID, fileID))
	if record == nil || err != nil {
		return false, err
	}

	prefix := useKey(tenantID, fileID, "")
	for rest := storage.Prefix(prefix); ; {
		other := ""
		err := r.Scan(rest, func(key string, _ []byte) bool {
			if runID := key[len(prefix):]; !leaves(runID) {
				other = strings.Clone(runID)
			}
			return other == ""
		})
		if other == "" || err != nil {
			return err == nil, err
		}

		// An entry outlasts its run if an earlier release has deleted that.
		if run, err := r.Get(tenancy.TenantKey(tenantID, "runs", other)); run != nil || err != nil {
			return false, err
		}
		rest.From = prefix + other + "\x00"
	}
}

// DeleteUnused deletes a file, unless a stored run uses it.
func DeleteUnused(tx storage.Tx, tenantID, fileID string) error {
	unused, err := IsExclusive(tx, tenantID, fileID, func(string) bool { return false })
	if !unused {
		return err
	}
	return deleteResult(tx, tenantID, fileID)
}
