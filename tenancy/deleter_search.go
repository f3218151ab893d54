package tenancy

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/storage"
)

// indexEntries are the keys that removed tenants still have.
type indexEntries struct {
	began time.Time // of the search
	// keys has an element for each tenant that was searched for, and count is the number of all keys.
	keys  map[string][]string
	count int
	// omitted has the tenants with further keys, for which there was no room.
	omitted map[string]bool
}

func (e *indexEntries) add(tenantID, key string) {
	if e.count == onePass {
		e.omitted[tenantID] = true
		return
	}
	e.keys[tenantID] = append(e.keys[tenantID], strings.Clone(key))
	e.count++
}

// searchIndexes finds the keys of removed tenants. It reads some indexes of the whole cluster, so it
// searches for no tenant while it rests from the last search.
func (d *Deleter) searchIndexes(ctx context.Context, tenantIDs []string) (indexEntries, error) {
	found := indexEntries{began: time.Now(), keys: map[string][]string{}, omitted: map[string]bool{}}
	if len(tenantIDs) == 0 || found.began.Before(d.scanAgain) {
		return found, nil
	}

	for _, tenantID := range tenantIDs {
		found.keys[tenantID] = nil
	}
	err := d.o.Store.View(ctx, storage.Read{Consistency: storage.Stale}, func(r storage.Snapshot) error {
		if err := found.searchOwnKeys(r, tenantIDs); err != nil {
			return err
		}
		for _, k := range storage.Declared[kind](d.o.Commands.registry) {
			if err := found.searchKind(r, &k, tenantIDs); err != nil {
				return err
			}
		}
		return nil
	})

	d.scanAgain = time.Now().Add(max(scanRestFactor*time.Since(found.began), time.Second/2))
	return found, err
}

func (e *indexEntries) searchOwnKeys(r storage.Reader, tenantIDs []string) error {
	for _, tenantID := range tenantIDs {
		err := r.Scan(storage.Prefix(TenantKey(tenantID)+"/"), func(key string, _ []byte) bool {
			e.add(tenantID, key)
			return !e.omitted[tenantID]
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (e *indexEntries) searchKind(r storage.Reader, k *kind, tenantIDs []string) error {
	if !k.deletedByKey() {
		return nil
	}

	var prefixes []string
	for _, tenantID := range tenantIDs {
		prefixes = append(prefixes, k.prefix(tenantID))
	}

	for _, prefix := range slices.Compact(prefixes) { // they are all the same, or all different
		err := r.Scan(storage.Prefix(prefix), func(key string, value []byte) bool {
			if owner := k.ownerAmong(tenantIDs, key, value); owner != "" {
				e.add(owner, key)
			}
			return true
		})
		if err != nil {
			return err
		}
	}
	return nil
}
