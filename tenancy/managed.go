package tenancy

import (
	"cmp"
	"context"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
)

// A record may belong to a set, which "agentos apply" keeps equal to its files. A put that names no
// set keeps the stored one, so that an edit by hand doesn't take the record out of its set.

// Unmanaged is the value of managed_by that takes a record out of its set. It isn't stored.
const Unmanaged = "none"

// ManagedByAfterPut returns the set of a record that had the set stored, after a put with sent.
func ManagedByAfterPut(stored, sent string) string {
	if sent == Unmanaged {
		return ""
	}
	return cmp.Or(sent, stored)
}

// keepManagedBy gives v the set that it has once it replaces former, which may be nil.
func (t *Table[T]) keepManagedBy(former, v *T) {
	if t.managedBy == nil {
		return
	}
	stored := ""
	if former != nil {
		stored = *t.managedBy(former)
	}
	*t.managedBy(v) = ManagedByAfterPut(stored, *t.managedBy(v))
}

type manageArgs struct {
	By  By     `json:"by"`
	ID  string `json:"id"`
	Set string `json:"set"`
}

// DefineManage registers the command behind Records.Manage. managedBy returns the field that
// names a record's set.
func (t *Table[T]) DefineManage(reg *storage.Registry, managedBy func(*T) *string) {
	t.managedBy = managedBy
	t.manage = storage.Define(reg, t.Noun+".manage", func(tx storage.Tx, a manageArgs) (none struct{}, err error) {
		former, err := t.Get(tx, a.By.TenantID, a.ID)
		if err != nil {
			return none, a.By.missing(t.name(), err)
		}
		v := *former
		*managedBy(&v) = a.Set
		_, err = t.Put(tx, a.By, &v, map[string]any{"managed_by": a.Set})
		return none, err
	})
}

// missing returns the conflict of a conditional change whose record is gone, or else err.
func (b By) missing(noun string, err error) error {
	if conflict := b.Unchanged(noun, false, time.Time{}); conflict != nil && fault.Is(err, fault.NotFound) {
		return conflict
	}
	return err
}

// CheckManagedBy validates the managed_by of a record that is about to be put. field locates it in
// the request.
func CheckManagedBy(field, set string) error {
	if set != "" && !id.Valid(set) {
		return fault.Invalid(field, "managed_by must be 1 to %d characters of [A-Za-z0-9._-].", id.MaxLen)
	}
	return nil
}

// Manage moves a record to another set, and changes nothing else. set is neither "" nor invalid.
func (r *Records[T]) Manage(ctx context.Context, by Actor, recordID, set string) (index uint64, err error) {
	_, index, err = r.Table.manage.Do(ctx, r.Store, id.New(id.Command), manageArgs{By: by.ForTenant(), ID: recordID, Set: set})
	return index, err
}

// Manage is Records.Manage.
func (v View[T, P]) Manage(ctx context.Context, by Actor, recordID, set string) (index uint64, err error) {
	return v.records.Manage(ctx, by, recordID, set)
}
