package tenancy

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sort"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
)

// Table is one kind of record that each tenant has for itself, such as its agents. The records are stored as JSON at
// tenant/{tenant}/{Part}/{id}. Every method takes the tenant; the records of other tenants don't exist for it.
//
// Get, Put and Delete run within a command or a view. Records reads a table on behalf of clients. The zero value of an optional
// field means that there is none.
type Table[T any] struct {
	Part   string
	Noun   string // agent: the record in messages, its actions and its resource in the audit log
	Plural string // agents: the list in messages and cursors
	// ListedBy is the operation that lists the records. It is named to whoever asks for one that doesn't exist. Optional.
	ListedBy string
	// Max is the number of records that a tenant may have. Optional.
	Max int
	// ID returns a record's id, and Dates when it was created and changed, which Put sets. Dates is optional.
	ID    func(*T) string
	Dates func(*T) (created, updated *time.Time)
	// Prefix, in place of Part, makes it a table of the cluster: its records are stored at
	// {Prefix}{id}, and its methods ignore the tenant.
	Prefix string
	// DeleteAction replaces "delete" in the audit log's action. Optional.
	DeleteAction string
	// Upgrade converts a record that was read to its current form. Optional.
	Upgrade func(*T)

	managedBy func(*T) *string // set by DefineManage
	manage    storage.Call[manageArgs, struct{}]
	decoded   Decoded[*T]
}

// Key returns the key of a record. With an empty id, it is the prefix of all of a tenant's records.
func (t *Table[T]) Key(tenantID, recordID string) string {
	if t.Prefix != "" {
		return t.Prefix + recordID
	}
	return TenantKey(tenantID, t.Part, recordID)
}

// Declare declares a tenant's table as an exported kind; see DeclareExported.
func (t *Table[T]) Declare(reg *storage.Registry, member string, export func(Entry) (any, error)) {
	DeclareExported(reg, member, t.Key("{tenant}", "{id}"), export)
}

// name returns the noun as messages spell it.
func (t *Table[T]) name() string { return strings.ReplaceAll(t.Noun, "_", " ") }

// NotFound returns the error for a record that doesn't exist.
func (t *Table[T]) NotFound() error {
	if t.ListedBy == "" {
		return fault.New(fault.NotFound, "There is no such %s.", t.name())
	}
	return fault.New(fault.NotFound, "There is no such %s; see %s for a list.", t.name(), t.ListedBy)
}

// Get returns one of the tenant's records, or of builtins, which every tenant has; or fault.NotFound. The result is shared and must
// not be modified.
func (t *Table[T]) Get(r storage.Reader, tenantID, recordID string, builtins ...T) (*T, error) {
	for i := range builtins {
		if t.ID(&builtins[i]) == recordID {
			return &builtins[i], nil
		}
	}
	if !id.Valid(recordID) {
		return nil, t.NotFound()
	}
	key := t.Key(tenantID, recordID)
	raw, err := r.Get(key)
	if err != nil {
		return nil, fmt.Errorf("tenancy: failed to read %s: %w", t.Noun, err)
	}
	if raw == nil {
		return nil, t.NotFound()
	}
	return t.Decode(key, raw)
}

// Decode returns the record that is stored at key as raw. The result is shared and must not be modified.
func (t *Table[T]) Decode(key string, raw []byte) (*T, error) {
	return t.decoded.Get(key, raw, func(raw []byte) (*T, error) {
		v := new(T)
		if err := json.Unmarshal(raw, v); err != nil {
			return nil, fmt.Errorf("tenancy: failed to decode %s: %w", t.Noun, err)
		}
		if t.Upgrade != nil {
			t.Upgrade(v)
		}
		return v, nil
	})
}

// Each calls visit for the records of a tenant, or of the cluster, by id. The records are shared and must
// not be modified. A record that can't be read is skipped, because nothing can use that record.
func (t *Table[T]) Each(r storage.Reader, tenantID string, visit func(*T)) error {
	return r.Scan(storage.Prefix(t.Key(tenantID, "")), func(key string, raw []byte) bool {
		if v, err := t.Decode(strings.Clone(key), raw); err == nil {
			visit(v)
		}
		return true
	})
}

// Put stores v in the caller's tenant, with its dates, and reports whether it is new. details belong to the audit record.
func (t *Table[T]) Put(tx storage.Tx, by By, v *T, details map[string]any) (created bool, err error) {
	if t.Prefix == "" {
		if _, err := GetTenant(tx, by.TenantID); err != nil {
			return false, err
		}
	}
	former, err := t.Get(tx, by.TenantID, t.ID(v))
	if created = fault.Is(err, fault.NotFound); created || err == nil {
		err = t.unchanged(by, former)
	}
	if created && err == nil {
		err = t.checkSpace(tx, by.TenantID)
	}
	if err != nil {
		return false, err
	}
	t.keepManagedBy(former, v)
	if t.Dates != nil {
		since, updated := t.Dates(v)
		*since, *updated = tx.Now(), tx.Now()
		if !created {
			before, _ := t.Dates(former)
			*since = *before
		}
	}
	if err := t.Set(tx, by.TenantID, v); err != nil {
		return false, err
	}
	return created, t.record(tx, by, "put", t.ID(v), details)
}

// Set stores v as it is, without checks, new dates or an audit record.
func (t *Table[T]) Set(tx storage.Tx, tenantID string, v *T) error {
	return jsonkv.Set(tx, t.Key(tenantID, t.ID(v)), v)
}

// unchanged is By.Unchanged for a record, which is nil if there is none.
func (t *Table[T]) unchanged(by By, v *T) error {
	var last time.Time
	if v != nil && t.Dates != nil {
		_, updated := t.Dates(v)
		last = *updated
	}
	return by.Unchanged(t.name(), v != nil, last)
}

// checkSpace returns an error if the tenant has as many records as it may.
func (t *Table[T]) checkSpace(tx storage.Tx, tenantID string) error {
	if t.Max == 0 {
		return nil
	}
	n := 0
	err := tx.Scan(storage.Prefix(t.Key(tenantID, "")), func(string, []byte) bool { n++; return n < t.Max })
	if err == nil && n >= t.Max {
		owner := "tenant"
		if t.Prefix != "" {
			owner = "cluster"
		}
		err = fault.New(fault.Conflict, "The %s has reached its limit of %d %s; delete one first.", owner, n, t.Plural)
	}
	return err
}

// Delete removes one of the caller's records, or returns fault.NotFound.
func (t *Table[T]) Delete(tx storage.Tx, by By, recordID string) error {
	if err := t.CheckDelete(tx, by, recordID); err != nil {
		return err
	}
	tx.Delete(t.Key(by.TenantID, recordID))
	return t.record(tx, by, cmp.Or(t.DeleteAction, "delete"), recordID, nil)
}

// CheckDelete returns the error that Delete would return.
func (t *Table[T]) CheckDelete(tx storage.Tx, by By, recordID string) error {
	if !id.Valid(recordID) {
		return t.NotFound()
	}
	key := t.Key(by.TenantID, recordID)
	raw, err := tx.Get(key)
	if err != nil {
		return err
	} else if raw == nil {
		return t.NotFound()
	}
	if by.Editions == "" { // a record that can't be read any more can still be deleted
		return nil
	}
	v, err := t.Decode(key, raw)
	if err != nil {
		return err
	}
	return t.unchanged(by, v)
}

func (t *Table[T]) record(tx storage.Tx, by By, act, recordID string, details map[string]any) error {
	return by.Audit(tx, t.Noun+"."+act, t.Noun+"/"+recordID, details)
}

// Records reads a Table in a store.
type Records[T any] struct {
	Table *Table[T]
	Store storage.Store
	Log   *zap.Logger
}

// Get is Table.Get with the consistency that read asks for. The result is the caller's own, except for what it refers to.
func (r *Records[T]) Get(ctx context.Context, read storage.Read, tenantID, recordID string, builtins ...T) (v *T, index uint64, err error) {
	err = storage.Find(ctx, r.Store, read, func(s storage.Snapshot) error {
		index = s.Index()
		shared, err := r.Table.Get(s, tenantID, recordID, builtins...)
		if err == nil {
			v = new(*shared)
		}
		return err
	})
	return v, index, err
}

// List returns one page of the tenant's records and builtins, sorted by id. next is the cursor of the next page, or "" at the end. A
// record that can't be read is named in the log, and doesn't hide the others. What the records refer to is shared and must not be
// modified.
func (r *Records[T]) List(ctx context.Context, read storage.Read, tenantID, cursor string, limit int, builtins ...T) (list []T, next string, index uint64, err error) {
	t := r.Table
	if limit, err = PageLimit(limit); err != nil {
		return nil, "", 0, err
	}
	after, err := ParseCursor(cursor, tenantID, t.Plural, "")
	if err != nil {
		return nil, "", 0, err
	}
	err = r.Store.View(ctx, read, func(s storage.Snapshot) (err error) {
		index = s.Index()
		list, next, err = SizedPage(s, t.Key(tenantID, ""), after, limit, func(recordID string, raw []byte) (T, bool) {
			return r.Readable(t.Key(tenantID, recordID), raw)
		})
		return err
	})
	if err != nil {
		return nil, "", index, err
	}
	if list == nil {
		list = []T{}
	}
	for _, v := range builtins {
		name := t.ID(&v)
		onLaterPage := next != "" && name > next
		if name > after && !onLaterPage {
			list = slices.Insert(list, sort.Search(len(list), func(i int) bool { return t.ID(&list[i]) > name }), v)
		}
	}
	if len(list) > limit {
		list = list[:limit]
		next = t.ID(&list[limit-1])
	}
	return list, Cursor(tenantID, t.Plural, "", next), index, nil
}

// All returns the records of a table of the cluster, sorted by id. Like List, it skips unreadable ones.
func (r *Records[T]) All(ctx context.Context, read storage.Read) (all []T, index uint64, err error) {
	all = []T{}
	err = r.Store.View(ctx, read, func(s storage.Snapshot) error {
		index = s.Index()
		return s.Scan(storage.Prefix(r.Table.Prefix), func(key string, raw []byte) bool {
			if v, ok := r.Readable(key, raw); ok {
				all = append(all, v)
			}
			return true
		})
	})
	return all, index, err
}

// Readable decodes a record, or logs why it can't be read.
func (r *Records[T]) Readable(key string, raw []byte) (v T, ok bool) {
	shared, err := r.Table.Decode(key, raw)
	if err != nil {
		r.Log.Error("skipped unreadable record while listing resources", zap.String("key", key), zap.Error(err))
		return v, false
	}
	return *shared, true
}

// View supplies Get and List to a service whose records of type T hold more than clients see: a P.
type View[T, P any] struct {
	records *Records[T]
	part    func(*T) *P
}

// NewView returns a View that shows what part returns for each record.
func NewView[T, P any](records *Records[T], part func(*T) *P) View[T, P] {
	return View[T, P]{records: records, part: part}
}

// Get returns one of the tenant's records, or fault.NotFound.
func (v View[T, P]) Get(ctx context.Context, read storage.Read, tenantID, recordID string) (*P, uint64, error) {
	record, index, err := v.records.Get(ctx, read, tenantID, recordID)
	if err != nil {
		return nil, index, err
	}
	return v.part(record), index, nil
}

// List returns one page of the tenant's records: see Records.List.
func (v View[T, P]) List(ctx context.Context, read storage.Read, tenantID, cursor string, limit int) (list []P, next string, index uint64, err error) {
	all, next, index, err := v.records.List(ctx, read, tenantID, cursor, limit)
	list = make([]P, len(all))
	for i := range all {
		list[i] = *v.part(&all[i])
	}
	return list, next, index, err
}

// Decoded caches values that were decoded from records of the store, and decodes a record again only if its bytes have changed. It is
// therefore right for any state of the store. The values are shared and must not be modified. The zero value is ready for use.
type Decoded[V any] struct {
	mu    sync.Mutex
	known map[string]decoded[V]
	size  int // of all raw, in bytes
}

type decoded[V any] struct {
	raw   []byte
	value V
}

// maxDecoded limits the size of the records behind one cache. It is counted in bytes, because some records are long.
const maxDecoded = 16 << 20

// Get returns the value of the record raw, which is stored at key. decode must not keep raw.
func (d *Decoded[V]) Get(key string, raw []byte, decode func([]byte) (V, error)) (V, error) {
	d.mu.Lock()
	known, ok := d.known[key]
	d.mu.Unlock()
	if ok && bytes.Equal(known.raw, raw) {
		return known.value, nil
	}
	v, err := decode(raw)
	if err != nil {
		return v, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.size += len(raw) - len(d.known[key].raw); d.size > maxDecoded || d.known == nil {
		d.known, d.size = make(map[string]decoded[V]), len(raw)
	}
	d.known[key] = decoded[V]{bytes.Clone(raw), v}
	return v, nil
}
