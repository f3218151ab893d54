package memory

import (
	"time"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

// vectorState is what is known about all of a tenant's vectors of connected models.
type vectorState struct {
	// Probe is of the model that has computed the vectors. Old vectors have none.
	Probe probe `json:"probe,omitzero"`
	// Generation counts how often the vectors were discarded.
	Generation int64 `json:"generation,omitempty"`
	// DiscardedAt is when that last happened, and PutAt when their backend had been put then.
	DiscardedAt time.Time `json:"discarded_at,omitzero"`
	PutAt       time.Time `json:"put_at,omitzero"`
	// Reviewed means that none of the old refusals and unusable vectors are left.
	Reviewed bool `json:"reviewed,omitempty"`
}

func vectorStateKey(tenantID string) string {
	return tenancy.TenantKey(tenantID, "memory_vector_state")
}

func getVectorState(r storage.Reader, tenantID string) (state vectorState, err error) {
	_, err = jsonkv.Get(r, vectorStateKey(tenantID), &state)

	return state, err
}

// hasUnprobed reports whether the tenant has vectors but no probe, as in an old store. Then only the
// leader may store a probe, after it has made sure that the vectors are of the same model.
func (s *vectorState) hasUnprobed(r storage.Reader, tenantID string) (bool, error) {
	if s.Probe.Model != "" {
		return false, nil
	}
	taken, err := count(r, connectedBytesKey(tenantID))

	return taken > 0, err
}

// updateVectorState changes the vectorState of a tenant that isn't being deleted.
func updateVectorState(tx storage.Tx, tenantID string, change func(*vectorState)) error {
	if err := tenancy.NotDeleting(tx, tenantID); err != nil {
		return err
	}

	state, err := getVectorState(tx, tenantID)
	if err != nil {
		return err
	}
	change(&state)

	return jsonkv.Set(tx, vectorStateKey(tenantID), &state)
}

// probeArgs replace a tenant's probe.
type probeArgs struct {
	TenantID string `json:"tenant_id"`
	Probe    probe  `json:"probe"`
	// Discard deletes all of the tenant's vectors of connected models, so that they are computed again.
	Discard bool      `json:"discard,omitempty"`
	PutAt   time.Time `json:"put_at,omitzero"`
}

func setProbe(tx storage.Tx, a probeArgs) (none struct{}, err error) {
	if a.Discard {
		tx.DeleteRange(storage.Prefix(connectedPrefix(a.TenantID)))
		tx.Delete(connectedBytesKey(a.TenantID))
		tx.Set(modelKey(a.TenantID), []byte(a.Probe.Model))
	}

	return none, updateVectorState(tx, a.TenantID, func(state *vectorState) {
		state.Probe = a.Probe
		if a.Discard {
			state.Generation++
			state.DiscardedAt = tx.Now()
			state.PutAt = a.PutAt
		}
	})
}
