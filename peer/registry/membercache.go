package registry

import (
	"context"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/cache"
	"github.com/nexixai/agentos/storage/feature"
	"github.com/nexixai/agentos/storage/jsonkv"
)

// MemberCache holds the cluster's members in memory, updated by the store's watch. It is safe for concurrent use.
type MemberCache struct{ cache *cache.Cache[*clusterTables] }

// clusterTables is one consistent reading of the tables.
type clusterTables struct {
	members  []Member // ordered by stack id
	byID     map[string]Member
	cluster  Cluster
	transfer TransferRequest
	version  int
}

// NewMemberCache begins to follow the cluster's tables in store, which need not have been started yet. log may be nil.
func NewMemberCache(store storage.Store, log *zap.Logger) *MemberCache {
	return &MemberCache{cache.New(cache.Options[*clusterTables]{
		Store: store, Prefixes: []string{allKeys}, What: "member list", Read: readClusterTables, Empty: &clusterTables{version: firstVersion}, Logger: log,
	})}
}

// Close stops following the store.
func (c *MemberCache) Close() { c.cache.Close() }

// Refresh returns once the cache is at least as recent as read demands.
func (c *MemberCache) Refresh(ctx context.Context, read storage.Read) error {
	return c.cache.Refresh(ctx, read)
}

// Subscribe calls changed soon and then after every change, from one goroutine, until the cache is closed. changed may read the
// cache and must return quickly.
func (c *MemberCache) Subscribe(changed func()) { c.cache.Subscribe(changed) }

func (c *MemberCache) now() *clusterTables {
	all, _ := c.cache.Get()
	return all
}

// Members lists all members, including removed ones, ordered by stack id. The caller must not modify the slice.
func (c *MemberCache) Members() []Member { return c.now().members }

// Member returns one member, according to this node's copy of the store.
func (c *MemberCache) Member(stackID string) (Member, bool) {
	m, ok := c.now().byID[stackID]
	return m, ok
}

// Cluster returns the cluster's record. Its ID is empty as long as this node's copy of the store doesn't contain it.
func (c *MemberCache) Cluster() Cluster { return c.now().cluster }

// StoreVersion returns the cluster's store version. It never decreases.
func (c *MemberCache) StoreVersion() int { return c.now().version }

// Upgrade compares the members' binaries with the store version in use.
func (c *MemberCache) Upgrade() Upgrade {
	all := c.now()
	return compare(all.members, all.version)
}

// TransferRequest returns the pending request to transfer leadership, if there is one.
func (c *MemberCache) TransferRequest() (TransferRequest, bool) {
	r := c.now().transfer
	return r, r != TransferRequest{}
}

func readClusterTables(s storage.Snapshot) (*clusterTables, error) {
	members, err := Members(s)
	if err != nil {
		return nil, err
	}
	next := &clusterTables{members: members, byID: make(map[string]Member, len(members))}
	for _, m := range members {
		next.byID[m.StackID] = m
	}
	if _, err := jsonkv.Get(s, clusterKey, &next.cluster); err != nil {
		return nil, err
	}
	if _, err := jsonkv.Get(s, transferKey, &next.transfer); err != nil {
		return nil, err
	}
	if next.version, err = feature.StoreVersion(s); err != nil {
		return nil, err
	}
	return next, nil
}
