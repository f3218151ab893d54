package memory

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Commands are the commands with which this package changes the store.
type Commands struct {
	put    storage.Call[putArgs, putDone]
	remove storage.Call[removeArgs, struct{}]
	embed  storage.Call[embedArgs, struct{}]

	// batchDelete has a name of its own, because a store with a full disk takes only deletions.
	batch, batchDelete storage.Call[batchArgs, int]

	probe   storage.Call[probeArgs, struct{}]
	review  storage.Call[reviewArgs, struct{}]
	failure storage.Call[failureArgs, struct{}]
}

// Define registers the commands with reg.
func Define(reg *storage.Registry) *Commands {
	const t = "tenant/{tenant}/"
	// The list comes before the values, so that an erasure during an export can't leave values unlisted.
	tenancy.DeclareExported(reg, ExportedBuyers, t+"memory_buyers/{buyer}/{first origin}/{namespace}", nil)
	tenancy.DeclareExported(reg, "memory", t+"memory/{namespace}/{key}", func(e tenancy.Entry) (any, error) {
		return decodeItem(e.TenantID, e.Parts[0], e.Parts[1], e.Value)
	})
	tenancy.Derived.Declare(reg, t+"memory_vectors/{namespace}/{key}", t+"memory_connected/{namespace}/{key}",
		t+"memory_screened/{namespace}/{key}", t+"memory_model",
		t+"memory_vector_state", t+"memory_failure",
		t+"quota/memory_bytes", t+"quota/memory_vector_bytes", t+"quota/memory_connected_bytes")
	return &Commands{
		put:    storage.Define(reg, "memory.put", put),
		remove: storage.Define(reg, "memory.delete", remove),
		embed:  storage.Define(reg, "memory.embed", embed),

		batch:       storage.Define(reg, "memory.batch", applyBatch),
		batchDelete: storage.Define(reg, "memory.batch.delete", applyBatch),

		probe:   storage.Define(reg, "memory.set_probe", setProbe),
		review:  storage.Define(reg, "memory.review", review),
		failure: storage.Define(reg, "memory.put_failure", putFailure),
	}
}

type putArgs struct {
	tenancy.By
	Namespace string          `json:"namespace"`
	Key       string          `json:"key"`
	Value     json.RawMessage `json:"value"`
	Metadata  json.RawMessage `json:"metadata"`
	Vector    []byte          `json:"vector,omitempty"`
	Screening []byte          `json:"screening,omitempty"`

	Buyer   tenancy.LocalBuyer `json:"buyer,omitzero"`
	HideKey bool               `json:"hide_key,omitempty"`
}

type putDone struct {
	Created   bool      `json:"created"`
	CreatedAt time.Time `json:"created_at"`
	UpdatedAt time.Time `json:"updated_at"`
}

type removeArgs struct {
	tenancy.By
	Namespace string `json:"namespace"`
	Key       string `json:"key"`
}

// record is a stored value: timestamps, then metadata, then the value itself.
type record struct {
	created, updated time.Time
	metadata, value  json.RawMessage
}

const recordHead = 1 + 8 + 8 + 4

func (r *record) encode() []byte {
	b := make([]byte, 0, recordHead+len(r.metadata)+len(r.value))
	b = append(b, 1)
	b = binary.BigEndian.AppendUint64(b, uint64(r.created.UnixMilli()))
	b = binary.BigEndian.AppendUint64(b, uint64(r.updated.UnixMilli()))
	b = binary.BigEndian.AppendUint32(b, uint32(len(r.metadata)))
	b = append(b, r.metadata...)
	return append(b, r.value...)
}

// decode parses a record without copying it.
func decode(raw []byte) (r record, err error) {
	if len(raw) < recordHead || raw[0] != 1 {
		return r, fmt.Errorf("memory: corrupt record (%d bytes)", len(raw))
	}
	n := int(binary.BigEndian.Uint32(raw[17:]))
	if len(raw) < recordHead+n {
		return r, fmt.Errorf("memory: corrupt record (%d bytes)", len(raw))
	}
	r.created = time.UnixMilli(int64(binary.BigEndian.Uint64(raw[1:]))).UTC()
	r.updated = time.UnixMilli(int64(binary.BigEndian.Uint64(raw[9:]))).UTC()
	r.metadata, r.value = raw[recordHead:recordHead+n], raw[recordHead+n:]
	return r, nil
}

func decodeItem(tenantID, namespace, key string, raw []byte) (*Item, error) {
	r, err := decode(raw)
	if err != nil {
		return nil, err
	}
	return &Item{
		TenantID: tenantID, Namespace: namespace, Key: key, Value: r.value, Metadata: r.metadata,
		CreatedAt: r.created, UpdatedAt: r.updated,
	}, nil
}

func itemKey(tenantID, namespace, key string) string {
	return tenancy.TenantKey(tenantID, "memory", namespace, key)
}

func vectorKey(tenantID, namespace, key string) string {
	return tenancy.TenantKey(tenantID, "memory_vectors", namespace, key)
}

func usedKey(tenantID string) string { return tenancy.TenantKey(tenantID, "quota", "memory_bytes") }

func vectorBytesKey(tenantID string) string {
	return tenancy.TenantKey(tenantID, "quota", "memory_vector_bytes")
}

// Used returns how many bytes of memory a tenant uses: its values with their metadata and names. Search data such as vectors
// doesn't count.
func Used(r storage.Reader, tenantID string) (int64, error) { return count(r, usedKey(tenantID)) }

func count(r storage.Reader, key string) (int64, error) {
	raw, err := r.Get(key)
	if err != nil || raw == nil {
		return 0, err
	}
	if len(raw) != 8 {
		return 0, fmt.Errorf("memory: corrupt usage counter (%d bytes)", len(raw))
	}
	return int64(binary.BigEndian.Uint64(raw)), nil
}

func size(namespace, key string, r *record) int64 {
	return int64(len(namespace) + len(key) + len(r.metadata) + len(r.value))
}

// account adds delta to the tenant's usage, or returns fault.QuotaExceeded.
func account(tx storage.Tx, tenantID string, delta int64) error {
	t, err := tenancy.GetTenant(tx, tenantID)
	if err != nil {
		return err
	}
	used, err := Used(tx, tenantID)
	if err != nil {
		return err
	}
	limit := int64(math.MaxInt64)
	if q := t.Quotas.Storage.MaxMemoryBytes; q != nil {
		limit = *q
	}
	if delta > 0 && used+delta > limit {
		return fault.New(fault.QuotaExceeded,
			"The tenant's memory store is full (%d of %d bytes used, %d more needed). Delete entries, or request a higher quota.",
			used, limit, delta).
			With("quota", "max_memory_bytes").With("tenant_id", tenantID).With("limit", limit).With("used", used).
			With("reserved", 0).With("window", nil).With("resets_at", nil)
	}
	tx.Set(usedKey(tenantID), binary.BigEndian.AppendUint64(nil, uint64(max(used+delta, 0))))
	return nil
}

func put(tx storage.Tx, a putArgs) (putDone, error) {
	done, err := putValue(tx, a)
	if err != nil {
		return done, err
	}
	return done, a.recordPut(tx)
}

// putValue is put without the audit record.
func putValue(tx storage.Tx, a putArgs) (putDone, error) {
	key := itemKey(a.TenantID, a.Namespace, a.Key)
	now := tx.Now().UTC().Truncate(time.Millisecond)
	r := record{created: now, updated: now, metadata: a.Metadata, value: a.Value}
	delta := size(a.Namespace, a.Key, &r)
	raw, err := tx.Get(key)
	if err != nil {
		return putDone{}, err
	}
	var old record
	if raw != nil {
		if old, err = decode(raw); err != nil {
			return putDone{}, err
		}
		delta -= size(a.Namespace, a.Key, &old)
		r.created = old.created
		if !now.After(old.updated) { // the time is the ETag, which has to change with every write
			r.updated = old.updated.Add(time.Millisecond)
		}
	}
	if err := a.Unchanged("memory", raw != nil, old.updated); err != nil {
		return putDone{}, err
	}
	if err := account(tx, a.TenantID, delta); err != nil {
		return putDone{}, err
	}
	created := raw == nil
	tx.Set(key, r.encode())
	setScreening(tx, place{a.TenantID, a.Namespace, a.Key}, r.updated, a.Screening)
	if err := setVector(tx, a.TenantID, a.Namespace, a.Key, a.Vector); err != nil {
		return putDone{}, err
	}
	return putDone{Created: created, CreatedAt: r.created, UpdatedAt: r.updated}, nil
}

func remove(tx storage.Tx, a removeArgs) (none struct{}, err error) {
	if err := removeValue(tx, a); err != nil {
		return none, err
	}
	return none, a.Audit(tx, "memory.delete", "memory/"+a.Namespace+"/"+a.Key, nil)
}

// removeValue is remove without the audit record.
func removeValue(tx storage.Tx, a removeArgs) error {
	key := itemKey(a.TenantID, a.Namespace, a.Key)
	raw, err := tx.Get(key)
	if err != nil {
		return err
	}
	if raw == nil {
		return notFound()
	}
	old, err := decode(raw)
	if err == nil {
		err = a.Unchanged("memory", true, old.updated)
	}
	if err != nil {
		return err
	}
	if err := account(tx, a.TenantID, -size(a.Namespace, a.Key, &old)); err != nil {
		return err
	}
	if err := deleteFailure(tx, a.TenantID); err != nil {
		return err
	}
	tx.Delete(key)
	tx.Delete(screeningKey(place{a.TenantID, a.Namespace, a.Key}))
	return setVector(tx, a.TenantID, a.Namespace, a.Key, nil)
}

// Clear deletes all values in a namespace, within another command.
func Clear(tx storage.Tx, tenantID, namespace string) error {
	used := int64(0)
	empty := true
	prefix := itemKey(tenantID, namespace, "")
	err := tx.Scan(storage.Prefix(prefix), func(key string, value []byte) bool {
		empty = false
		if r, err := decode(value); err == nil {
			used += size(namespace, key[len(prefix):], &r)
		}
		return true
	})
	if err != nil || empty {
		return err
	}
	if err := deleteFailure(tx, tenantID); err != nil {
		return err
	}
	tx.DeleteRange(storage.Prefix(prefix))
	tx.DeleteRange(storage.Prefix(screeningKey(place{tenantID, namespace, ""})))
	if err := account(tx, tenantID, -used); err != nil {
		return err
	}
	for _, data := range [...]struct{ prefix, total string }{
		{vectorKey(tenantID, namespace, ""), vectorBytesKey(tenantID)},
		{connectedKey(place{tenantID, namespace, ""}), connectedBytesKey(tenantID)},
	} {
		taken, err := count(tx, data.total)
		if err != nil {
			return err
		}
		err = tx.Scan(storage.Prefix(data.prefix), func(_ string, value []byte) bool {
			taken -= int64(len(value))
			return true
		})
		if err != nil {
			return err
		}
		tx.DeleteRange(storage.Prefix(data.prefix))
		tx.Set(data.total, binary.BigEndian.AppendUint64(nil, uint64(max(taken, 0))))
	}
	return nil
}

// minVectorBytes is how much space a tenant's vectors may take even if its quota is smaller.
const minVectorBytes = 1 << 20

// setVector stores the built-in model's vector of a value, or deletes it if vector is nil. That of a connected model is no longer right, and
// is deleted in any case.
func setVector(tx storage.Tx, tenantID, namespace, key string, vector []byte) error {
	if err := deleteConnected(tx, place{tenantID, namespace, key}); err != nil {
		return err
	}
	return setSearchData(tx, tenantID, vectorKey(tenantID, namespace, key), vectorBytesKey(tenantID), 1, vector)
}

// exceedsShare reports whether so many bytes of vectors are more than share times a tenant's quota.
func exceedsShare(t *tenancy.Tenant, share, bytes int64) bool {
	most := t.Quotas.Storage.MaxMemoryBytes

	return most != nil && bytes > share*max(*most, minVectorBytes)
}

// setSearchData stores a vector at a key, or deletes it if vector is nil. Vectors don't count as the tenant's usage, but because the vector of
// a small value is larger than the value, all that are counted at total may take no more than share times the quota; share 0 sets no limit. If
// there is no space for a vector, the value is stored without one.
func setSearchData(tx storage.Tx, tenantID, at, total string, share int64, vector []byte) error {
	old, err := tx.Get(at)
	if err != nil || old == nil && vector == nil {
		return err
	}
	taken, err := count(tx, total)
	if err != nil {
		return err
	}
	t, err := tenancy.GetTenant(tx, tenantID)
	if err != nil {
		return err
	}
	taken -= int64(len(old))
	if share > 0 && exceedsShare(t, share, taken+int64(len(vector))) {
		vector = nil
	}
	if vector == nil {
		tx.Delete(at)
	} else {
		tx.Set(at, vector)
	}
	tx.Set(total, binary.BigEndian.AppendUint64(nil, uint64(taken+int64(len(vector)))))
	return nil
}
