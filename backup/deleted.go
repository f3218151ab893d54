package backup

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/tenancy"
)

// A backup doesn't know which tenants were deleted after it was made. So each place has a file beside the backups that lists all deleted tenants of the
// cluster, and is replaced when one more is deleted. A restore reads it.

// deletedSuffix ends the names of these files.
const deletedSuffix = "-deleted-tenants.json"

// maxDeleted is the maximum size of such a file, in bytes: some 200,000 tenants.
const maxDeleted = 64 << 20

// deletedTenants is the content of such a file. "agentos restore --deletions" takes it, too.
type deletedTenants struct {
	ClusterID string `json:"cluster_id"`
	// SealKey is the fingerprint of the cluster's first seal key, which a cluster that is restored from a backup keeps.
	SealKey string            `json:"seal_key,omitempty"`
	Tenants []json.RawMessage `json:"tenant_deletions"`
	// Runs are the requests to delete runs and users' data.
	Runs []tenancy.RunDeletion `json:"run_deletions,omitempty"`

	byID map[string]tenancy.Deletion // what was read of Tenants
}

// deleted returns what the file has to contain, or nil if nothing was deleted.
func (t *Targets) deleted() ([]byte, error) {
	stored, _ := t.gone.Get()
	runs, _ := t.goneRuns.Get()
	if len(stored)+len(runs) == 0 {
		return nil, nil
	}

	list := deletedTenants{ClusterID: t.o.ClusterID, SealKey: t.o.FirstSealKey(), Tenants: []json.RawMessage{}}
	list.Runs = make([]tenancy.RunDeletion, len(runs))
	for i, key := range slices.Sorted(maps.Keys(runs)) {
		if err := json.Unmarshal(runs[key], &list.Runs[i]); err != nil {
			return nil, err
		}
	}
	for _, key := range slices.Sorted(maps.Keys(stored)) {
		list.Tenants = append(list.Tenants, stored[key])
	}
	return json.Marshal(list)
}

func (t *Targets) deletedName() string { return namePrefix + t.o.ClusterID + deletedSuffix }

// listInterval is how often the leader compares the file with its own list. A booted image of the
// cluster may have replaced it, and a restore would then delete tenants that are in use.
const listInterval = 10 * time.Minute

// writtenList is what this leader knows to be in a target's file, and since when.
type writtenList struct {
	content string
	at      time.Time
}

// recordDeleted claims the place, and writes the deletions to the list that the claim allows.
func (j *job) recordDeleted(ctx context.Context, list []byte) error {
	err := j.claim(ctx, "")
	if j.conflict {
		if errors.Is(err, errNotClaimed) {
			err = nil
		}
		return errors.Join(err, j.addDisputed(ctx))
	}
	if err != nil {
		return err
	}

	if err := j.syncDeleted(ctx, list); err != nil {
		return err
	}
	return j.dropDisputed(ctx)
}

// syncDeleted makes the file match list. Without deleted tenants, it creates none.
func (j *job) syncDeleted(ctx context.Context, list []byte) error {
	exists := slices.Contains(j.names, j.deletedName())
	if list == nil && !exists {
		return nil
	} else if list == nil {
		list, _ = json.Marshal(deletedTenants{ClusterID: j.o.ClusterID, SealKey: j.o.FirstSealKey(), Tenants: []json.RawMessage{}})
	}
	var stored json.RawMessage
	if exists && readJSON(ctx, j.at, j.deletedName(), &stored) == nil && bytes.Equal(stored, list) {
		return nil
	}
	return putBytes(ctx, j.at, j.deletedName(), list)
}

// deletedBeside returns the tenants that the list beside a backup with this note names as deleted in its cluster. elsewhere are those that only other
// clusters with the same seal key have deleted, which were restored from its backups: for a drill perhaps, so that they prove nothing about this one. A
// place may have lists and backups of other organisations, too.
func deletedBeside(
	ctx context.Context, at place, names []string, of note,
) (deleted []tenancy.Deletion, elsewhere []string, err error) {
	own, others := make(map[string]tenancy.Deletion), make(map[string]tenancy.Deletion)
	for _, name := range names {
		clusterID, is := strings.CutSuffix(strings.TrimPrefix(name, "agentos-"), deletedSuffix)
		if !is || !strings.HasPrefix(name, "agentos-") {
			continue
		}
		list, err := readDeleted(ctx, at, name, clusterID)
		switch {
		case clusterID == of.ClusterID && err != nil:
			return nil, nil, fmt.Errorf("%s: %w", name, err)
		case clusterID == of.ClusterID:
			maps.Copy(own, list.byID)
		case err == nil && of.SealKey != "" && list.SealKey == cmp.Or(of.FirstSealKey, of.SealKey):
			maps.Copy(others, list.byID)
		}
	}
	for tenantID := range own {
		delete(others, tenantID)
	}
	deleted = slices.SortedFunc(maps.Values(own), func(a, b tenancy.Deletion) int { return strings.Compare(a.TenantID, b.TenantID) })
	return deleted, slices.Sorted(maps.Keys(others)), nil
}

// deletedRunsBeside returns the deletions of runs in a cluster's list, which need not exist.
func deletedRunsBeside(ctx context.Context, at place, names []string, clusterID string) ([]tenancy.RunDeletion, error) {
	name := namePrefix + clusterID + deletedSuffix
	if !slices.Contains(names, name) {
		return nil, nil
	}

	list, err := readDeleted(ctx, at, name, clusterID)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return list.Runs, nil
}

// readDeleted reads the list of a cluster.
func readDeleted(ctx context.Context, at place, name, clusterID string) (*deletedTenants, error) {
	f, err := at.open(ctx, name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	raw, err := io.ReadAll(io.LimitReader(f, maxDeleted+1))
	if err == nil && len(raw) > maxDeleted {
		err = fmt.Errorf("the list of deleted tenants exceeds %d MiB", maxDeleted>>20)
	}
	list := &deletedTenants{byID: make(map[string]tenancy.Deletion)}
	if err == nil {
		err = json.Unmarshal(raw, list)
	}
	if err != nil {
		return nil, err
	}
	if list.ClusterID != clusterID {
		return nil, errors.New("the list of deleted tenants has the wrong cluster id")
	}
	if list.Tenants == nil {
		return nil, errors.New("the list of deleted tenants is malformed")
	}
	for _, raw := range list.Tenants {
		var d tenancy.Deletion
		if err := json.Unmarshal(raw, &d); err != nil || d.TenantID == "" {
			return nil, errors.Join(errors.New("the list of deleted tenants contains an invalid tenant id"), err)
		}
		list.byID[d.TenantID] = d
	}
	return list, nil
}
