package tenancy

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"

	"github.com/nexixai/agentos/storage"
)

// A kind is one family of keys in the store. Each package declares its kinds when it defines its
// commands; the export and the deletion of a tenant follow from these declarations.
type kind struct {
	// pattern describes the keys. Between slashes, {name} stands for one part, {name...} for the
	// rest of the key, and {tenant} for the id of the tenant that the record belongs to.
	pattern string
	class   Class
	member  string // the name of an exported record's line
	export  func(Entry) (any, error)
}

// Class says what the export and the deletion of a tenant do with a kind of record.
type Class int

// Records of the classes Derived and Secret whose keys don't name their tenant have it in their
// JSON value, as tenant_id.
const (
	exportedClass Class = iota
	// Derived records are indexes, counters and working state. They are deleted, and not exported.
	Derived
	// Secret records are deleted, and never exported.
	Secret
	// Transient records name a tenant, but their own package removes them once it has processed them.
	Transient
	// Platform records belong to no tenant, and outlast any that they name.
	Platform
)

// Declare adds kinds of this class to reg, one for each key pattern, such as
// "tenant/{tenant}/tool-names/{name}". A final {name...} matches any number of parts.
func (c Class) Declare(reg *storage.Registry, patterns ...string) {
	for _, pattern := range patterns {
		reg.Declare(kind{pattern: pattern, class: c})
	}
}

// Entry is a stored record that is being exported. It is valid only during the call.
type Entry struct {
	// Reader is the snapshot that holds the record.
	Reader   storage.Reader
	TenantID string
	// Parts are the values of the pattern's placeholders, except for {tenant}.
	Parts []string
	Value []byte
}

// DeclareExported adds a kind that is exported and deleted with its tenant. export returns a record
// as the API shows it, without secrets, or nil to leave it out; member names its line. If export is
// nil, one of Options.Exporters writes the kind, which must share its prefix with no other.
func DeclareExported(reg *storage.Registry, member, pattern string, export func(Entry) (any, error)) {
	reg.Declare(kind{pattern: pattern, class: exportedClass, member: member, export: export})
}

// Lines is the result of an export function for a record that is shown as several lines.
type Lines []json.RawMessage

// ExportJSON returns the export function of records that are stored as JSON. shown may modify its
// argument.
func ExportJSON[T, S any](shown func(*T) S) func(Entry) (any, error) {
	return func(e Entry) (any, error) {
		v := new(T)
		if err := json.Unmarshal(e.Value, v); err != nil {
			return nil, err
		}
		return shown(v), nil
	}
}

// Whole is the argument of ExportJSON for records that are shown in full.
func Whole[T any](v *T) *T { return v }

// match reports whether key is of this kind, and returns the values of the placeholders.
func (k *kind) match(key string) (tenantID string, parts []string, ok bool) {
	more := true
	for want := range strings.SplitSeq(k.pattern, "/") {
		if !more {
			return "", nil, false
		}
		if strings.HasSuffix(want, "...}") {
			return tenantID, append(parts, key), true
		}
		var part string
		switch part, key, more = strings.Cut(key, "/"); {
		case want == "{tenant}":
			tenantID = part
		case strings.HasPrefix(want, "{"):
			parts = append(parts, part)
		case part != want:
			return "", nil, false
		}
	}
	return tenantID, parts, !more
}

// prefix returns the longest prefix that all of a tenant's keys of this kind share.
func (k *kind) prefix(tenantID string) string {
	prefix, _, _ := strings.Cut(strings.Replace(k.pattern, "{tenant}", tenantID, 1), "{")
	return prefix
}

// deletedByKey reports whether a tenant's deletion has to search for its records of this kind,
// because they lie outside of the tenant's own prefix.
func (k *kind) deletedByKey() bool {
	return k.class != Transient && k.class != Platform && !strings.HasPrefix(k.pattern, "tenant/")
}

// belongsTo reports whether a record is of this kind and belongs to the tenant.
func (k *kind) belongsTo(tenantID, key string, value []byte) bool {
	return k.ownerAmong([]string{tenantID}, key, value) != ""
}

// ownerAmong returns the one of some tenants that a record belongs to, if it is of this kind, or "".
func (k *kind) ownerAmong(tenantIDs []string, key string, value []byte) string {
	inKey := strings.Contains(k.pattern, "{tenant}")
	named := func(tenantID string) bool {
		if inKey {
			return strings.Contains(key, tenantID)
		}
		return bytes.Contains(value, []byte(tenantID))
	}
	if !slices.ContainsFunc(tenantIDs, named) {
		return ""
	}

	owner, _, ok := k.match(key)
	if ok && !inKey {
		var v struct {
			TenantID string `json:"tenant_id"`
		}
		ok = json.Unmarshal(value, &v) == nil
		owner = v.TenantID
	}
	if !ok || !slices.Contains(tenantIDs, owner) {
		return ""
	}
	return owner
}

// Unclaimed returns the keys in r that match no kind declared in reg. Tests call it, because export
// and deletion would miss such keys.
func Unclaimed(reg *storage.Registry, r storage.Reader) (keys []string, err error) {
	kinds := storage.Declared[kind](reg)
	err = r.Scan(storage.Range{}, func(key string, _ []byte) bool {
		if !slices.ContainsFunc(kinds, func(k kind) bool { _, _, ok := k.match(key); return ok }) {
			keys = append(keys, strings.Clone(key))
		}
		return true
	})
	return keys, err
}
