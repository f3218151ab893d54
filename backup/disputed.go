package backup

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/nexixai/agentos/tenancy"
)

// During a conflict, nobody knows whose deletions count. Both copies add theirs to a second list, in
// the format of the first. A restore names these tenants, and leaves the decision to the operator.

func disputedName(clusterID string) string { return namePrefix + clusterID + "-disputed-tenants.json" }

// listed returns the deletions in one of the cluster's lists, by tenant id. The list need not exist.
func (j *job) listed(ctx context.Context, name string) (map[string]tenancy.Deletion, error) {
	if !slices.Contains(j.names, name) {
		return map[string]tenancy.Deletion{}, j.listErr
	}

	list, err := readDeleted(ctx, j.at, name, j.o.ClusterID)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return list.byID, nil
}

// addDisputed records this cluster's deletions that neither list has. If both copies write at once,
// the next visit restores what was overwritten.
func (j *job) addDisputed(ctx context.Context) error {
	name := disputedName(j.o.ClusterID)
	disputed, err := j.listed(ctx, name)
	if err != nil {
		return err
	}
	before := len(disputed)

	agreed, _ := j.listed(ctx, j.deletedName()) // if it can't be read, all deletions are recorded
	stored, _ := j.gone.Get()
	for _, raw := range stored {
		var d tenancy.Deletion
		if err := json.Unmarshal(raw, &d); err != nil {
			return err
		}
		if _, known := agreed[d.TenantID]; !known {
			disputed[d.TenantID] = d
		}
	}
	if len(disputed) == before {
		return nil
	}

	list := deletedTenants{ClusterID: j.o.ClusterID, SealKey: j.o.FirstSealKey()}
	for _, tenantID := range slices.Sorted(maps.Keys(disputed)) {
		raw, err := json.Marshal(disputed[tenantID])
		if err != nil {
			return err
		}
		list.Tenants = append(list.Tenants, raw)
	}
	return putJSON(ctx, j.at, name, &list)
}

// dropDisputed deletes the second list after a conflict, unless only it records some deletion.
func (j *job) dropDisputed(ctx context.Context) error {
	name := disputedName(j.o.ClusterID)
	if !slices.Contains(j.names, name) {
		return nil
	}

	disputed, err := j.listed(ctx, name)
	if err != nil {
		return err
	}

	stored, _ := j.gone.Get()
	for tenantID := range disputed {
		if stored[tenancy.DeletionKeys+tenantID] == nil {
			return nil
		}
	}
	return j.at.delete(ctx, name)
}

// readDisputed sets Disputed from the cluster's second list beside the backup.
func (b *Backup) readDisputed(ctx context.Context, at place, clusterID string) error {
	b.DisputedList = disputedName(clusterID)
	list, err := readDeleted(ctx, at, b.DisputedList, clusterID)
	if err != nil {
		return fmt.Errorf("%s: %w", b.DisputedList, err)
	}

	for _, d := range b.Deleted {
		delete(list.byID, d.TenantID)
	}
	b.Disputed = slices.Sorted(maps.Keys(list.byID))
	return nil
}
