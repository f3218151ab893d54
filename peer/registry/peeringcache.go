package registry

import (
	"bytes"
	"cmp"
	"context"
	"sync"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/cache"
	"github.com/nexixai/agentos/storage/jsonkv"
)

// PeeringCache holds the relations to other organisations in memory, updated by the store's watch. It is safe for concurrent use.
//
// Whatever holds connections of a peering (the federation listener, the links) must Subscribe, and immediately close the connections
// of a peering that is no longer active or whose bundle has changed. The latter matters because a node that was disconnected may
// learn in one step that a peering was revoked and created anew.
//
// Changes arrive at every node within moments of the command, so a suspended or revoked peering is cut off well before the
// promised 5 s.
type PeeringCache struct {
	cache *cache.Cache[*peerings]
}

// peerings is one consistent reading of the tables.
type peerings struct {
	list     []Peering // ordered by id
	byID     map[string]Peering
	byDomain map[string]Peering
	byBuyer  map[string][]string // the ids of local peerings, which are otherwise only in byID
	damaged  bool                // there are others, which could never be read
}

// NewPeeringCache begins to follow the peerings in store, which need not have been started yet. log may be nil.
func NewPeeringCache(store storage.Store, log *zap.Logger) *PeeringCache {
	log = cmp.Or(log, zap.NewNop())
	return &PeeringCache{cache.New(cache.Options[*peerings]{
		Store: store, Prefixes: []string{peeringTables}, What: "peerings", Read: (&peeringReader{log: log}).read, Empty: &peerings{}, Logger: log,
	})}
}

// Close stops following the store.
func (p *PeeringCache) Close() { p.cache.Close() }

// Refresh returns once the cache is at least as recent as read demands.
func (p *PeeringCache) Refresh(ctx context.Context, read storage.Read) error {
	return p.cache.Refresh(ctx, read)
}

// Subscribe calls changed soon and then after every change, from one goroutine at a time, until the cache is closed. changed may
// read the cache and must return quickly.
func (p *PeeringCache) Subscribe(changed func()) { p.cache.Subscribe(changed) }

func (p *PeeringCache) now() *peerings {
	all, _ := p.cache.Get()
	return all
}

// All lists the peerings with other clusters in every state, ordered by id. The caller must not modify the slice.
func (p *PeeringCache) All() []Peering { return p.now().list }

// ByID returns one peering, according to this node's copy of the store.
func (p *PeeringCache) ByID(peeringID string) (Peering, bool) {
	one, ok := p.now().byID[peeringID]
	return one, ok
}

// Revoked reports whether the peering was revoked, even if that is so long ago that its record has been deleted.
func (p *PeeringCache) Revoked(peeringID string) bool {
	all, complete := p.cache.Get()
	one, ok := all.byID[peeringID]
	if !ok {
		return complete && !all.damaged
	}
	return complete && one.State == PeeringRevoked
}

// ByTrustDomain returns the peering for a trust domain: the live one if there is one, otherwise the one that was revoked last.
// Check its State before relying on it, or use Active.
func (p *PeeringCache) ByTrustDomain(domain string) (Peering, bool) {
	one, ok := p.now().byDomain[domain]
	return one, ok
}

// Active returns the active peering with a trust domain.
func (p *PeeringCache) Active(domain string) (Peering, bool) {
	one, ok := p.ByTrustDomain(domain)
	return one, ok && one.State == PeeringActive
}

// Latest is like ByTrustDomain, but after cache.Sync. It is for callers that are about to report a domain as unknown or inactive,
// because another node may have just created the peering.
func (p *PeeringCache) Latest(ctx context.Context, domain string) (Peering, bool, error) {
	if err := p.cache.Sync(ctx); err != nil {
		return Peering{}, false, err
	}
	one, ok := p.ByTrustDomain(domain)
	return one, ok, nil
}

// peeringReader reads the tables. It decodes only the records that have changed since the last time, because one change is usually
// the reason for reading them all. A peering that can't be read any more stays as it was.
type peeringReader struct {
	log   *zap.Logger
	mu    sync.Mutex
	last  map[string]peeringRecord // by key
	index uint64                   // of the state that last is of
}

type peeringRecord struct {
	raw     []byte
	peering Peering // its ID is empty if it could never be read
}

func (r *peeringReader) read(s storage.Snapshot) (*peerings, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := make(map[string]peeringRecord, len(r.last))
	next := &peerings{list: make([]Peering, 0, len(r.last)), byID: make(map[string]Peering, len(r.last)), byDomain: make(map[string]Peering, len(r.last))}
	next.byBuyer = make(map[string][]string)
	err := s.Scan(storage.Prefix(PeeringKeys), func(key string, raw []byte) bool {
		one, ok := r.last[key]
		if !ok || !bytes.Equal(one.raw, raw) {
			former := one.peering
			one = peeringRecord{raw: bytes.Clone(raw)}
			if err := jsonkv.Decode(key, raw, &one.peering); err != nil {
				r.log.Error("failed to read peering; keeping the cached version", zap.String("key", key), zap.Error(err))
				one.peering = former
			}
		}
		now[key] = one
		if one.peering.ID == "" {
			next.damaged = true
		} else {
			next.add(one.peering)
		}
		return true
	})
	if err != nil {
		return nil, err
	}
	if s.Index() >= r.index { // concurrent reads may get here in any order
		r.last, r.index = now, s.Index()
	}
	return next, nil
}

func (all *peerings) add(one Peering) {
	all.byID[one.ID] = one
	if one.IsLocal() {
		all.byBuyer[one.Local.BuyerID] = append(all.byBuyer[one.Local.BuyerID], one.ID)
		return
	}
	if id.IsLocalPeering(one.ID) { // paired before such ids were reserved; its runs would be taken for local ones
		return
	}
	all.list = append(all.list, one)
	if one.TrustDomain == "" {
		return
	}
	old, ok := all.byDomain[one.TrustDomain]
	if !ok || one.Live() || !old.Live() && one.UpdatedAt.After(old.UpdatedAt) {
		all.byDomain[one.TrustDomain] = one
	}
}
