package memory

import (
	"encoding/binary"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// embedArgs are vectors of a connected model for values that are already stored.
type embedArgs struct {
	TenantID string     `json:"tenant_id"`
	Items    []embedded `json:"items"`
	// Generation is that of the tenant's vectorState when the model was called.
	Generation *int64 `json:"generation,omitempty"`
	// Probe is sent with the first vectors of a model.
	Probe *probe `json:"probe,omitempty"`
}

type embedded struct {
	Namespace string `json:"namespace"`
	Key       string `json:"key"`
	// Updated says which version of the value was embedded.
	Updated time.Time `json:"updated"`
	Vector  []byte    `json:"vector"`
}

// connectedShare is how much space the vectors of a connected model may take, in proportion to the tenant's quota. They have several times
// as many numbers as those of the built-in model.
const connectedShare = 4

func embed(tx storage.Tx, a embedArgs) (none struct{}, err error) {
	if err := a.admit(tx); err != nil {
		return none, err
	}

	for _, e := range a.Items {
		raw, err := tx.Get(itemKey(a.TenantID, e.Namespace, e.Key))
		if err != nil {
			return none, err
		}
		rec, err := decode(raw)
		if err != nil || !rec.updated.Equal(e.Updated) {
			continue // deleted or changed meanwhile
		}
		tx.Set(modelKey(a.TenantID), []byte(modelOf(e.Vector)))
		updated := binary.BigEndian.AppendUint64(nil, uint64(e.Updated.UnixMilli()))
		at, total := connectedKey(place{a.TenantID, e.Namespace, e.Key}), connectedBytesKey(a.TenantID)
		if err := setSearchData(tx, a.TenantID, at, total, connectedShare, slices.Concat(updated, e.Vector)); err != nil {
			return none, err
		}
		if stored, err := tx.Get(at); err != nil || stored != nil {
			if err != nil {
				return none, err
			}
			continue
		}
		// There is no space for the vector. That is noted, or the value would be embedded, and paid for, again and again.
		if err := setSearchData(tx, a.TenantID, at, total, 0, slices.Concat(updated, emptyVector(modelOf(e.Vector)))); err != nil {
			return none, err
		}
	}
	return none, nil
}

// admit refuses vectors that may be of a model whose other vectors have been discarded since.
// Otherwise it records what the call has shown about the model.
func (a *embedArgs) admit(tx storage.Tx) error {
	known, err := getVectorState(tx, a.TenantID)
	if err != nil {
		return err
	}
	if a.Generation != nil && *a.Generation != known.Generation {
		return fault.New(fault.Conflict, "The embedding model has changed; its vectors are computed again.")
	}

	if err := deleteFailure(tx, a.TenantID); err != nil {
		return err
	}
	if a.Probe == nil || a.Probe.Model == known.Probe.Model {
		return nil
	}

	unprobed, err := known.hasUnprobed(tx, a.TenantID)
	if err != nil || unprobed {
		return err
	}

	return updateVectorState(tx, a.TenantID, func(state *vectorState) { state.Probe = *a.Probe })
}

// emptyVector stands for a value that has nothing to embed, or that model refuses.
func emptyVector(model string) []byte { return append([]byte{byte(len(model))}, model...) }

// updatedBytes is how many bytes before a connected model's vector say which version of the value it belongs to.
const updatedBytes = 8

// modelOf returns the name of an encoded vector's model.
func modelOf(vector []byte) string {
	if len(vector) == 0 || len(vector) <= int(vector[0]) {
		return ""
	}
	return string(vector[1 : 1+int(vector[0])])
}

// connectedVector returns the stored vector if it is of model and of the version of the value that was stored at updated.
func connectedVector(raw []byte, model string, updated time.Time) (vector []byte, current bool) {
	if len(raw) <= updatedBytes || int64(binary.BigEndian.Uint64(raw)) != updated.UnixMilli() {
		return nil, false
	}
	raw = raw[updatedBytes:]
	if n := int(raw[0]); len(raw) < 1+n || string(raw[1:1+n]) != model {
		return nil, false
	}
	return raw, true
}

// memoryPrefix is what the keys of all values of a tenant begin with.
func memoryPrefix(tenantID string) string { return tenancy.TenantKey(tenantID, "memory", "") }

// placeOf returns the place of the value with the given key of the store.
func placeOf(tenantID, storeKey string) (p place, ok bool) {
	namespace, key, ok := strings.Cut(strings.TrimPrefix(storeKey, memoryPrefix(tenantID)), "/")
	return place{tenantID, namespace, key}, ok
}

// connectedKey holds the vector of a connected model: when the value was stored that it belongs to, and the vector.
func connectedKey(p place) string {
	return tenancy.TenantKey(p.tenantID, "memory_connected", p.namespace, p.key)
}

// connectedPrefix is what the keys of all of a tenant's vectors of connected models begin with.
func connectedPrefix(tenantID string) string {
	return tenancy.TenantKey(tenantID, "memory_connected", "")
}

func connectedBytesKey(tenantID string) string {
	return tenancy.TenantKey(tenantID, "quota", "memory_connected_bytes")
}

// modelKey holds the name of the connected model that has last embedded a value of the tenant.
func modelKey(tenantID string) string { return tenancy.TenantKey(tenantID, "memory_model") }

// deleteConnected deletes a value's vector of a connected model.
func deleteConnected(tx storage.Tx, p place) error {
	if err := keepModel(tx, p); err != nil {
		return err
	}

	return setSearchData(tx, p.tenantID, connectedKey(p), connectedBytesKey(p.tenantID), connectedShare, nil)
}

// keepModel records the model of a vector that is about to be deleted, unless one is recorded. An old
// vector may be the last that says which model the tenant has.
func keepModel(tx storage.Tx, p place) error {
	vector, err := tx.Get(connectedKey(p))
	if err != nil || len(vector) <= updatedBytes {
		return err
	}
	name := modelOf(vector[updatedBytes:])
	recorded, err := tx.Get(modelKey(p.tenantID))
	if err == nil && recorded == nil {
		tx.Set(modelKey(p.tenantID), []byte(name))
	}
	return err
}
