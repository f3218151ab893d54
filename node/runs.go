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
)

// runSizes caches the result of runStorage.
type runSizes struct {
	mu    sync.Mutex
	last  *cluster.RunStorage
	until time.Time
}

// runStorage returns how much disk the runs of all tenants take on this node, or nil if that can't
// be determined. With more than one page of tenants, a result is reused for a hundred times as long
// as it took, like the tenants' metrics. It must not be modified.
func (n *Node) runStorage(ctx context.Context) *cluster.RunStorage {
	c := &n.runSizes
	c.mu.Lock()
	defer c.mu.Unlock()
	began := time.Now()
	if began.Before(c.until) {
		return c.last
	}
	s, paged := n.measureRuns(ctx)
	if paged {
		c.last, c.until = s, time.Now().Add(min(100*time.Since(began), time.Minute))
	}
	return s
}

// measureRuns sizes the runs of each tenant, and reports whether the tenants took several pages.
func (n *Node) measureRuns(ctx context.Context) (s *cluster.RunStorage, paged bool) {
	s = &cluster.RunStorage{KeptForEver: []cluster.TenantRuns{}}
	for cursor := ""; ; {
		tenants, next, _, err := n.w.directory.ListTenants(ctx, storage.Read{Consistency: storage.Stale}, cursor, 200)
		for i := 0; i < len(tenants) && err == nil; i++ {
			one := cluster.TenantRuns{TenantID: tenants[i].ID}
			one.Bytes, err = n.w.replica.Size(run.KeyRange(one.TenantID))
			if s.Bytes += one.Bytes; tenants[i].RunRetentionMS == nil {
				s.KeptForEver = append(s.KeptForEver, one)
			}
		}
		if err != nil {
			n.log.Warn("failed to measure disk space used by runs", zap.Error(err))
			return nil, false
		}
		if next == "" {
			break
		}
		cursor, paged = next, true
	}
	slices.SortStableFunc(s.KeptForEver, func(a, b cluster.TenantRuns) int { return cmp.Compare(b.Bytes, a.Bytes) })
	s.KeptForEver = s.KeptForEver[:min(len(s.KeptForEver), cluster.MaxKeptForEver)]
	return s, paged
}
