package node

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

const manyTenants = 200

// runSizes caches the result of runStorage.
type runSizes struct {
	mu    sync.Mutex
	last  *cluster.RunStorage
	until time.Time
}

// runStorage returns how much disk the runs of all tenants take on this node, or nil if that can't
// be determined. With many tenants, a result is reused for a hundred times as long
// as it took, like the tenants' metrics. It must not be modified.
func (n *Node) runStorage(ctx context.Context) *cluster.RunStorage {
	c := &n.runSizes
	c.mu.Lock()
	defer c.mu.Unlock()
	began := time.Now()
	if began.Before(c.until) {
		return c.last
	}
	s, tenants, err := n.measureRuns(ctx)
	if err != nil {
		n.log.Warn("failed to measure disk space used by runs", zap.Error(err))
		return nil
	}
	if tenants > manyTenants {
		c.last, c.until = s, time.Now().Add(min(100*time.Since(began), time.Minute))
	}
	return s
}

// measureRuns sizes the runs of each tenant.
func (n *Node) measureRuns(ctx context.Context) (s *cluster.RunStorage, tenants int, err error) {
	var ids []string
	err = n.w.store.View(ctx, storage.Read{Consistency: storage.Stale}, func(r storage.Snapshot) (err error) {
		ids, err = tenancy.TenantIDs(r)
		return err
	})
	s, sizes := &cluster.RunStorage{KeptForEver: []cluster.TenantRuns{}}, make([]cluster.TenantRuns, len(ids))
	for i := 0; i < len(ids) && err == nil; i++ {
		sizes[i].TenantID = ids[i]
		sizes[i].Bytes, err = n.sizeOf(ctx, run.KeyRange(ids[i]))
		s.Bytes += sizes[i].Bytes
	}
	slices.SortStableFunc(sizes, func(a, b cluster.TenantRuns) int { return cmp.Compare(b.Bytes, a.Bytes) })
	for i := 0; i < len(sizes) && err == nil && len(s.KeptForEver) < cluster.MaxKeptForEver; i++ {
		t, gone := n.w.directory.Tenant(ctx, sizes[i].TenantID)
		if gone == nil && t.RunRetentionMS == nil {
			s.KeptForEver = append(s.KeptForEver, sizes[i])
		}
	}
	return s, len(ids), err
}

// sizeOf returns the disk space of a range of keys. The store's estimate counts whole blocks, so an empty
// range would get the size of its neighbours' block.
func (n *Node) sizeOf(ctx context.Context, keys storage.Range) (int64, error) {
	empty := true
	err := n.w.store.View(ctx, storage.Read{Consistency: storage.Stale}, func(r storage.Snapshot) error {
		return r.Scan(keys, func(string, []byte) bool {
			empty = false
			return false
		})
	})
	if err != nil || empty {
		return 0, err
	}
	return n.w.replica.Size(keys)
}
