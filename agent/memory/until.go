package memory

import (
	"strings"
	"time"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// KeysUntil returns the keys of a namespace whose values were last written until a time, and reports
// whether there are newer ones.
func KeysUntil(r storage.Reader, tenantID, namespace string, until time.Time) (keys []string, newer bool, err error) {
	all := Keys(tenantID, namespace)
	err = r.Scan(all, func(key string, value []byte) bool {
		if stored, err := decode(value); err == nil && stored.updated.After(until) {
			newer = true
		} else {
			keys = append(keys, strings.Clone(key[len(all.From):]))
		}
		return true
	})
	return keys, newer, err
}

// ClearUntil deletes the values of KeysUntil, within another command. If newer values stay, it deletes
// at most limit.
func ClearUntil(tx storage.Tx, tenantID, namespace string, until time.Time, limit int) error {
	keys, newer, err := KeysUntil(tx, tenantID, namespace, until)
	if err != nil {
		return err
	}
	if !newer {
		return Clear(tx, tenantID, namespace)
	}

	for _, key := range keys[:min(len(keys), limit)] {
		if err := removeValue(tx, removeArgs{By: tenancy.By{TenantID: tenantID}, Namespace: namespace, Key: key}); err != nil {
			return err
		}
	}
	return nil
}
