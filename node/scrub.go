package node

import (
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// scrubScope implements replica.Options.ScrubScope. A deletion removes the tenant's own keys, its
// entries in the cluster's indexes, and its sellers' offers to it. An erasure and the encryption of
// secrets reach the keys of any tenant.
func scrubScope(r storage.Reader, key string, value []byte) ([]storage.Range, error) {
	d := tenancy.DeletionIn(key, value)
	if d == nil || d.Erase {
		return nil, nil
	}

	ranges := tenancy.DeletedRanges(d.TenantID)
	sellerIDs, err := registry.LocalSellers(r, d.TenantID)
	for _, sellerID := range sellerIDs {
		ranges = append(ranges, storage.Prefix(registry.OfferPrefix(sellerID)))
	}
	return ranges, err
}

// stillDeletes implements replica.Options.ScrubUnfinished.
func stillDeletes(key string, value []byte) bool {
	d := tenancy.DeletionIn(key, value)
	return d != nil && d.Status != tenancy.DeletionDone
}
