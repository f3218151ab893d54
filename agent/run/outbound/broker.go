package outbound

import (
	"cmp"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// brokering returns Forward.Brokering, which is empty for a run of this organisation and for one that
// has ended.
func brokering(r storage.Reader, st *state.State, a *run.Assignment) (b run.Brokering, err error) {
	if a.Origin == "" || st.Status.Final() {
		return b, nil
	}
	_, in, err := st.InboundRoot(r)
	if err != nil || in == nil { // an orphan, which is being canceled, gets nobody's memory
		return run.Brokering{FirstOrigin: a.RunID}, err
	}
	tenant, err := tenancy.GetTenant(r, st.TenantID)
	if err != nil {
		return b, err
	}
	// A grant without an offer denies memory by leaving its scopes out. An offer's grant has only those
	// that the local agents need.
	allowed := in.PrivateMemory || a.Auth.Has(tenancy.MemoryRead) && a.Auth.Has(tenancy.MemoryWrite)
	return run.Brokering{
		FirstOrigin:    FirstOrigin(tenant, in.PseudonymKey, in.Name(), in.FirstOriginName()),
		SeparateMemory: allowed && (len(in.Via) == 0 || in.SeparateMemory),
		AddedScopes:    in.AddedScopes,
	}, nil
}

// FirstOrigin returns the opaque name under which a broker passes on the work of an origin. earlier
// is the name that came with that work, if the origin is a broker too. key is that of a pseudonymous
// origin, or "".
func FirstOrigin(broker *tenancy.Tenant, key, origin, earlier string) string {
	return run.Hash(cmp.Or(key, pseudonymKey(broker)), origin, earlier)[:run.FirstOriginLen]
}
