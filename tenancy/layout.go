package tenancy

import (
	"strconv"
	"strings"
	"time"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
)

// The layout of the store. All data of a tenant is under "tenant/{tenant_id}/". Beside it are the list of tenants, the index of
// key hashes, and the index of due entries, each of which names its tenant.
const (
	tenantKeys    = "tenants/"  // tenants/{tenant_id}: the tenant's own record
	hashKeys      = "key/"      // key/{hash of the secret}: a credential
	platformChain = "platform/" // platform/audit/…
	dueKeys       = "due/"      // due/{kind}/{unix second}/{tenant_id}/{what}
)

// IdentityKeys returns the prefixes under which something changes whenever an API key or a tenant does.
func IdentityKeys() []string { return []string{hashKeys, tenantKeys} }

// TenantKey returns the key of a record that belongs to a tenant: tenant/{tenantID}/{part}/{part}….
func TenantKey(tenantID string, parts ...string) string {
	n := len("tenant/") + len(tenantID)
	for _, p := range parts {
		n += 1 + len(p)
	}
	var b strings.Builder
	b.Grow(n)
	b.WriteString("tenant/")
	b.WriteString(tenantID)
	for _, p := range parts {
		b.WriteByte('/')
		b.WriteString(p)
	}
	return b.String()
}

// DueKey returns the due index key of something in a tenant that ends at t. Keys of one kind sort by time.
func DueKey(kind string, t time.Time, tenantID, what string) string {
	ms := t.Add(time.Second - 1).UnixMilli() // the first whole second at or after t, so that nothing ends early
	return dueIndex(kind).Key(ms, tenantID, what)
}

func dueIndex(kind string) leader.Index {
	return leader.Index{Prefix: dueKeys + kind + "/", Seconds: true}
}

// appendPadded appends n in decimal, padded with zeros to at least width digits.
func appendPadded(b []byte, n uint64, width int) []byte {
	var digits [20]byte
	d := strconv.AppendUint(digits[:0], n, 10)
	for i := len(d); i < width; i++ {
		b = append(b, '0')
	}
	return append(b, d...)
}

// declareKinds declares the keys of this package, and those of the store's saved responses.
func declareKinds(reg *storage.Registry) {
	DeclareExported(reg, "tenant", tenantKeys+"{tenant}", ExportJSON(Whole[Tenant]))
	DeclareExported(reg, "key", "tenant/{tenant}/keys/{key}", ExportJSON(func(k *Key) *Key { k.complete(); return k }))
	DeclareExported(reg, "audit_head", "tenant/{tenant}/audit/head", func(e Entry) (any, error) {
		return ReadAuditHead(e.Reader, e.TenantID)
	})
	DeclareExported(reg, "audit_record", "tenant/{tenant}/audit/{sequence}", ExportJSON(Whole[AuditRecord]))
	Secret.Declare(reg, hashKeys+"{hash}")
	Derived.Declare(reg,
		"tenant/{tenant}/idempotency/{hash}",
		"tenant/{tenant}/budget_resumed/{window}",
		dueKeys+"{kind}/{second}/{tenant}/{what}",
		RetentionKeys+"{tenant}",
		RunLinkKey("{tenant}", "{run}", "{kind}", "{id}"),
	)
	Transient.Declare(reg, "cmd/id/{command...}", "cmd/exp/{second}/{command...}")
	Platform.Declare(reg, DeletionKeys+"{tenant}", platformChain+"audit/{sequence}", bootstrapKey)
}

func keyPlace(tenantID, keyID string) string { return TenantKey(tenantID, "keys", keyID) }
