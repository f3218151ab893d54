package tenancy

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"
	"sync"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/cache"
)

// identities are the directory's in-memory copy of all credentials and tenants.
type identities struct {
	log *zap.Logger

	mu      sync.RWMutex
	entries map[[sha256.Size]byte]*entry
	tenants map[string]*Tenant
}

func newIdentities(log *zap.Logger) *identities {
	return &identities{log: log, entries: make(map[[sha256.Size]byte]*entry), tenants: make(map[string]*Tenant)}
}

// follow returns a cache that keeps them up to date with store.
func follow(store storage.Store, log *zap.Logger) *cache.Cache[*identities] {
	return cache.New(cache.Options[*identities]{
		Store: store, Prefixes: IdentityKeys(), What: "tenants and keys", Logger: log, Empty: newIdentities(log),
		Read: func(s storage.Snapshot) (*identities, error) { return readIdentities(s, log) },
		Apply: func(t *identities, changes []storage.Change) *identities {
			t.mu.Lock()
			defer t.mu.Unlock()
			for _, c := range changes {
				t.apply(c)
			}
			return t
		},
	})
}

func readIdentities(s storage.Reader, log *zap.Logger) (*identities, error) {
	read := newIdentities(log)
	for _, prefix := range IdentityKeys() {
		err := s.Scan(storage.Prefix(prefix), func(key string, value []byte) bool {
			read.apply(storage.Change{Key: key, Value: value})
			return true
		})
		if err != nil {
			return nil, err
		}
	}
	return read, nil
}

// entry returns the credential with the given hash, or nil.
func (t *identities) entry(sum [sha256.Size]byte) *entry {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.entries[sum]
}

func (t *identities) tenant(tenantID string) *Tenant {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.tenants[tenantID]
}

// apply applies one change to t. The caller holds t.mu, unless t isn't shared yet.
func (t *identities) apply(c storage.Change) {
	if tenantID, ok := strings.CutPrefix(c.Key, tenantKeys); ok {
		delete(t.tenants, tenantID)
		if c.Value == nil {
			return
		}
		tenant, err := decodeTenant(c.Value)
		if err != nil {
			t.log.Error("failed to read tenant record", zap.String("tenant_id", tenantID), zap.Error(err))
			return
		}
		t.tenants[tenantID] = tenant
		return
	}
	var sum [sha256.Size]byte
	if hash, ok := strings.CutPrefix(c.Key, hashKeys); !ok || hex.DecodedLen(len(hash)) != len(sum) {
		return
	} else if _, err := hex.Decode(sum[:], []byte(hash)); err != nil {
		return
	}
	delete(t.entries, sum)
	if c.Value == nil {
		return
	}
	e, err := newEntry(c.Value)
	if err != nil {
		t.log.Error("failed to decode stored credential", zap.Error(err))
		return
	}
	t.entries[sum] = e
}
