package node

import (
	"cmp"
	"context"
	"slices"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/storage"
)

// runStorage returns how much disk the runs of all tenants take on this node, or nil if that can't be determined.
func (n *Node) runStorage(ctx context.Context) *cluster.RunStorage {
	s := &cluster.RunStorage{KeptForEver: []cluster.TenantRuns{}}
	for cursor := ""; ; {
		tenants, next, _, err := n.w.directory.ListTenants(ctx, storage.Read{Consistency: storage.Stale}, cursor, 200)
		for i := 0; i < len(tenants) && err == nil; i++ {
			one := cluster.TenantRuns{TenantID: tenants[i].ID}
			one.Bytes, err = n.w.replica.Size(run.Keys(one.TenantID))
			if s.Bytes += one.Bytes; tenants[i].RunRetentionMS == nil {
				s.KeptForEver = append(s.KeptForEver, one)
			}
		}
		if err != nil {
			n.log.Warn("the size of runs can't be determined", zap.Error(err))
			return nil
		}
		if next == "" {
			break
		}
		cursor = next
	}
	slices.SortStableFunc(s.KeptForEver, func(a, b cluster.TenantRuns) int { return cmp.Compare(b.Bytes, a.Bytes) })
	s.KeptForEver = s.KeptForEver[:min(len(s.KeptForEver), cluster.MaxKeptForEver)]
	return s
}
