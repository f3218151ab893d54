package memory

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"strings"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// The name of a private namespace is a hash, which doesn't say whose it is. So the namespaces of
// local buyers are listed under memory_buyers/{buyer}/{first origin}/{namespace}.

const putAction = "memory.put"

// BuyerPrefix returns the prefix of the keys that list the private namespaces which a buyer covers.
// The value of each key is the namespace.
func BuyerPrefix(tenantID string, b tenancy.LocalBuyer) string {
	if b.FirstOrigin == "" {
		return tenancy.TenantKey(tenantID, "memory_buyers", b.TenantID, "")
	}
	return tenancy.TenantKey(tenantID, "memory_buyers", b.TenantID, b.FirstOrigin, "")
}

// ExportedBuyers names the lines of an export that list the namespaces of local buyers.
const ExportedBuyers = "customer_memory"

// namespacesPerLine bounds a line of ExportedBuyers.
const namespacesPerLine = 1000

// BuyerNamespaces is a line of ExportedBuyers.
type BuyerNamespaces struct {
	Namespaces []string `json:"namespaces"`
}

// ExportBuyers returns the exporter of ExportedBuyers. It writes a line even for an empty list, which
// tells its export from that of a release without the list.
func ExportBuyers(store storage.Store) tenancy.Exporter {
	return func(ctx context.Context, read storage.Read, tenantID string, emit func(any) error) error {
		span := storage.Prefix(tenancy.TenantKey(tenantID, "memory_buyers", ""))
		for {
			line := BuyerNamespaces{Namespaces: []string{}}
			err := store.View(ctx, read, func(s storage.Snapshot) error {
				return s.Scan(span, func(key string, namespace []byte) bool {
					line.Namespaces = append(line.Namespaces, string(namespace))
					span.From = key + "\x00"
					return len(line.Namespaces) < namespacesPerLine
				})
			})
			if err == nil {
				err = emit(line)
			}
			if err != nil || len(line.Namespaces) < namespacesPerLine {
				return err
			}
		}
	}
}

// recordPut audits a write, and lists a private namespace under its buyer.
func (a *putArgs) recordPut(tx storage.Tx) error {
	if !a.Buyer.IsZero() {
		listed := a.Buyer
		listed.FirstOrigin = cmp.Or(listed.FirstOrigin, "-")
		tx.Set(BuyerPrefix(a.TenantID, listed)+a.Namespace, []byte(a.Namespace))
	}

	key := a.Key
	if a.HideKey {
		key = "*"
	}
	return a.Audit(tx, putAction, "memory/"+a.Namespace+"/"+key, nil)
}

// WrittenBy returns the namespace that a stored audit record names, if it records a write by a
// principal of the trust domain. Otherwise it returns "".
func WrittenBy(auditRecord []byte, domain string) (namespace string) {
	var r tenancy.AuditRecord
	if !bytes.Contains(auditRecord, []byte(`"memory.`)) || json.Unmarshal(auditRecord, &r) != nil {
		return ""
	}

	writes := r.Action == putAction || r.Action == batchAction
	if !writes || r.Outcome != "ok" || !strings.HasSuffix(r.Principal, "@"+domain) {
		return ""
	}

	namespace, _, _ = strings.Cut(strings.TrimPrefix(r.Resource, "memory/"), "/")
	return namespace
}

// Keys returns the store keys of the values in a namespace.
func Keys(tenantID, namespace string) storage.Range {
	return storage.Prefix(itemKey(tenantID, namespace, ""))
}

// HasValues reports whether a namespace is not empty.
func HasValues(r storage.Reader, tenantID, namespace string) (found bool, err error) {
	err = r.Scan(Keys(tenantID, namespace), func(string, []byte) bool {
		found = true
		return false
	})
	return found, err
}
