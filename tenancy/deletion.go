package tenancy

import (
	"cmp"
	"context"
	"encoding/json"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
)

// DeletionKeys is the prefix of the list of deleted tenants. Its entries stay for ever, so that no tenant gets the id of a former one.
const DeletionKeys = "tenant-deletions/"

// DeletionStatus says how far a tenant's deletion has come.
type DeletionStatus string

const (
	// DeletionEnding means that the tenant's runs are canceled, and some have not ended yet.
	DeletionEnding DeletionStatus = "ending_runs"
	// DeletionRemoving means that its data is gone, and what is left are entries in indexes of the whole cluster.
	DeletionRemoving DeletionStatus = "removing"
	// DeletionDone means that nothing is left but the Deletion itself, and what the platform's audit log says.
	DeletionDone DeletionStatus = "deleted"
)

// Deletion is a tenant that was deleted, or is being deleted.
type Deletion struct {
	TenantID    string         `json:"tenant_id"`
	Status      DeletionStatus `json:"status"`
	RequestedAt time.Time      `json:"requested_at"`
	// RemovedAt is when its data was deleted, and DeletedAt when nothing was left.
	RemovedAt *time.Time `json:"removed_at"`
	DeletedAt *time.Time `json:"deleted_at"`
	// AuditHead is the last record of its audit log, with which an export can be compared. It is nil until its data is deleted.
	AuditHead *AuditHead `json:"audit_head"`
	// Erase says that the deletion includes what the tenant's runs have left at its sellers in this cluster.
	Erase bool `json:"erase,omitempty"`
	// WaitsFor are the runs that have not ended, by where they are. It is found out for each reader, and not stored.
	WaitsFor []UnendedRuns `json:"waits_for,omitempty"`
	// WaitsForAuditUntil is set while only the copy of its audit log is waited for. It isn't stored either.
	WaitsForAuditUntil *time.Time `json:"waits_for_audit_until,omitempty"`
}

// UnendedRuns are runs that a tenant's deletion waits for.
type UnendedRuns struct {
	Runs int `json:"runs"`
	// Peer is the organisation that works on them, or has to be told how they ended; "" for this one. Until is when it isn't waited for any more.
	Peer  string     `json:"peer,omitempty"`
	Until *time.Time `json:"until,omitempty"`
}

// IsPendingDeletion reports whether a record of the store is a Deletion that has deleted no data yet.
func IsPendingDeletion(key string, value []byte) bool {
	d := DeletionIn(key, value)
	return d != nil && d.Status == DeletionEnding
}

// DeletionIn returns the Deletion that a record of the store holds, or nil.
func DeletionIn(key string, value []byte) *Deletion {
	var d Deletion
	if !strings.HasPrefix(key, DeletionKeys) || json.Unmarshal(value, &d) != nil {
		return nil
	}
	return &d
}

// DeletedRanges returns the ranges in which a Deleter removes keys of a tenant: the tenant's own, and
// all that lies outside of the tenants' prefixes.
func DeletedRanges(tenantID string) []storage.Range {
	tenants := storage.Prefix(TenantKey(""))
	return []storage.Range{{To: tenants.From}, storage.Prefix(TenantKey(tenantID) + "/"), {From: tenants.To}}
}

// DeletionSettles returns the time after which no request of a removed tenant writes any more.
func DeletionSettles(r storage.Reader, tenantID string) (time.Time, error) {
	d, err := readDeletion(r, tenantID)
	if err != nil || d == nil {
		return time.Time{}, err
	}
	return d.settledAt(), nil
}

func (d *Deletion) settledAt() time.Time {
	if d.RemovedAt == nil {
		return time.Time{}
	}
	return d.RemovedAt.Add(settled)
}

func readDeletion(r storage.Reader, tenantID string) (*Deletion, error) {
	return jsonkv.Find[Deletion](r, DeletionKeys+tenantID)
}

func (d *Deletion) write(tx storage.Tx) error {
	return jsonkv.Set(tx, DeletionKeys+d.TenantID, d)
}

// addErasure extends a deletion to the tenant's sellers. A deletion that was complete goes on.
func (d *Deletion) addErasure(tx storage.Tx, by By) error {
	if d.Erase {
		return nil
	}

	d.Erase = true
	if d.Status == DeletionDone {
		d.Status = DeletionRemoving
		d.DeletedAt = nil
		d.RemovedAt = cmp.Or(d.RemovedAt, new(tx.Now())) // a restored list of deletions may lack it
	}

	if err := d.write(tx); err != nil {
		return err
	}
	return by.In("").Audit(tx, "tenant.erase", "tenant/"+d.TenantID, nil)
}

// Deleting reports whether the tenant was deleted, or is being deleted, which can't be undone.
func Deleting(r storage.Reader, tenantID string) (bool, error) {
	d, err := readDeletion(r, tenantID)
	return d != nil, err
}

// notDeleted returns an error if there was a tenant of this id, or if it is being deleted.
func notDeleted(r storage.Reader, tenantID string) error {
	d, err := readDeletion(r, tenantID)
	if err == nil && d != nil {
		err = fault.New(fault.Conflict,
			"The tenant %s was deleted on %s. A deleted tenant can't be restored, and its id can't be reused.",
			tenantID, d.RequestedAt.Format(time.DateOnly)).With("tenant_id", tenantID)
	}
	return err
}

// NotDeleting returns an error unless the tenant exists and nobody has begun to delete it.
func NotDeleting(r storage.Reader, tenantID string) error {
	d, err := readDeletion(r, tenantID)
	if err != nil {
		return err
	}
	if d != nil {
		return fault.New(fault.Conflict,
			"The data of tenant %s is no longer available: the tenant has been deleted or is being deleted.",
			tenantID).With("tenant_id", tenantID)
	}
	_, err = GetTenant(r, tenantID)
	return err
}

type deleteTenant struct {
	By       actor  `json:"by"`
	TenantID string `json:"tenant_id"`
}

// evalDeleteTenant begins to delete a disabled tenant. Repeating it is harmless.
func evalDeleteTenant(tx storage.Tx, c deleteTenant) (*Deletion, error) {
	if d, err := readDeletion(tx, c.TenantID); err != nil || d != nil {
		return d, err
	}
	t, err := GetTenant(tx, c.TenantID)
	if err != nil {
		return nil, err
	}
	if t.Status != Disabled {
		return nil, fault.New(fault.Conflict,
			"The tenant must be disabled before it can be deleted. Disable it, and export any data that you want to keep.").With("status", string(t.Status))
	}
	if err := c.By.Unchanged("tenant", true, t.UpdatedAt); err != nil {
		return nil, err
	}
	d := &Deletion{TenantID: c.TenantID, Status: DeletionEnding, RequestedAt: tx.Now()}
	if err := d.write(tx); err != nil {
		return nil, err
	}
	return d, c.By.In("").Audit(tx, "tenant.delete", "tenant/"+c.TenantID, nil)
}

// evalEraseTenant is evalDeleteTenant with an erasure, which it also adds to an earlier deletion.
func evalEraseTenant(tx storage.Tx, c deleteTenant) (*Deletion, error) {
	d, err := evalDeleteTenant(tx, c)
	if err != nil {
		return nil, err
	}
	return d, d.addErasure(tx, c.By.By)
}

// evalRemoveTenant deletes everything that only the tenant has. The platform's audit log keeps the end of the tenant's.
func evalRemoveTenant(tx storage.Tx, tenantID string) (*Deletion, error) {
	d, err := readDeletion(tx, tenantID)
	if err != nil || d == nil || d.Status != DeletionEnding {
		return d, err
	}
	head, err := ReadAuditHead(tx, tenantID)
	if err != nil {
		return nil, err
	}
	tx.DeleteRange(storage.Prefix(TenantKey(tenantID) + "/"))
	tx.Delete(tenantKeys + tenantID)
	d.Status, d.RemovedAt, d.AuditHead = DeletionRemoving, new(tx.Now()), &head
	if err := d.write(tx); err != nil {
		return nil, err
	}
	by := By{Principal: NodePrincipal}
	return d, by.Audit(tx, "tenant.removed", "tenant/"+tenantID, map[string]any{"sequence": head.Sequence, "hash": head.Hash})
}

type removeEntries struct {
	TenantID string `json:"tenant_id"`
	// Keys are entries of a removed tenant in indexes. If there are none any more, the deletion is complete.
	Keys []string `json:"keys"`
	// Erased says that an erasure has found nothing. It may have been requested after the sender's read.
	Erased bool `json:"erased,omitempty"`
}

func evalRemoveEntries(tx storage.Tx, c removeEntries) (struct{}, error) {
	d, err := readDeletion(tx, c.TenantID)
	if err != nil || d == nil || d.Status != DeletionRemoving {
		return struct{}{}, err
	}
	for _, key := range c.Keys {
		tx.Delete(key)
	}
	erasing := d.Erase && !c.Erased
	if len(c.Keys) > 0 || erasing {
		return struct{}{}, nil
	}
	d.Status, d.DeletedAt = DeletionDone, new(tx.Now())
	return struct{}{}, d.write(tx)
}

// evalDeleteAgain deletes tenants that a restored backup has brought back.
func evalDeleteAgain(tx storage.Tx, all []Deletion) (int, error) {
	n := 0
	for _, d := range all {
		d.WaitsFor, d.WaitsForAuditUntil = nil, nil
		known, err := readDeletion(tx, d.TenantID)
		if err != nil {
			return n, err
		}

		if known != nil && d.Erase { // the backup may be from between the deletion and the erasure
			if err := known.addErasure(tx, By{Principal: NodePrincipal}); err != nil {
				return n, err
			}
		}
		if known != nil {
			d.Erase = known.Erase
		}

		t, err := GetTenant(tx, d.TenantID)
		switch {
		case fault.Is(err, fault.NotFound):
			if known != nil {
				continue
			}
		case err != nil:
			return n, err
		default:
			n++
			t.Status = Disabled
			if err := putTenant(tx, t); err != nil {
				return n, err
			}
			d.Status, d.RemovedAt, d.DeletedAt, d.AuditHead = DeletionEnding, nil, nil, nil
			if err := (By{Principal: NodePrincipal}).Audit(tx, "tenant.delete", "tenant/"+d.TenantID, map[string]any{"reason": "it was deleted before the backup was restored"}); err != nil {
				return n, err
			}
		}
		if err := d.write(tx); err != nil {
			return n, err
		}
	}
	return n, nil
}

// DeleteTenant begins to delete a disabled tenant with everything that it has. Only a platform admin may do so, and not with a key of that tenant.
func (d *Directory) DeleteTenant(ctx context.Context, by Actor, tenantID string) (*Deletion, uint64, error) {
	return d.beginDeletion(ctx, by, tenantID, d.cmds.deleteTenant)
}

// EraseTenant is DeleteTenant, and also erases what the tenant's runs have left at its sellers in this
// cluster. The tenant may have been deleted before.
func (d *Directory) EraseTenant(ctx context.Context, by Actor, tenantID string) (*Deletion, uint64, error) {
	return d.beginDeletion(ctx, by, tenantID, d.cmds.eraseTenant)
}

func (d *Directory) beginDeletion(
	ctx context.Context, by Actor, tenantID string, command storage.Call[deleteTenant, *Deletion],
) (*Deletion, uint64, error) {
	if err := by.Auth.platformFor(tenantID); err != nil {
		return nil, 0, err
	}
	if by.Auth.HomeTenantID == tenantID {
		return nil, 0, fault.New(fault.Conflict,
			"You can't delete your own tenant; authenticate as a platform administrator who belongs to another tenant.")
	}
	a, err := by.act("tenant.delete", tenantID)
	if err != nil {
		return nil, 0, err
	}
	return command.Do(ctx, d.store, id.New(id.Command), deleteTenant{By: a, TenantID: tenantID})
}

type exported struct {
	By       actor  `json:"by"`
	TenantID string `json:"tenant_id"`
}

// evalExported records an export in the tenant's audit log, whose data it is, and in the platform's, whose admin has asked.
func evalExported(tx storage.Tx, c exported) (struct{}, error) {
	if _, err := GetTenant(tx, c.TenantID); err != nil {
		return struct{}{}, err
	}
	if err := c.By.In(c.TenantID).Audit(tx, "tenant.export", "tenant/"+c.TenantID, nil); err != nil {
		return struct{}{}, err
	}
	return struct{}{}, c.By.In("").Audit(tx, "tenant.export", "tenant/"+c.TenantID, nil)
}

// RecordExport records that a tenant's data is about to be read as a whole. Only a platform admin may do so.
func (d *Directory) RecordExport(ctx context.Context, by Actor, tenantID string) (uint64, error) {
	if err := by.Auth.platformFor(tenantID); err != nil {
		return 0, err
	}
	a, err := by.act("tenant.export", tenantID)
	if err != nil {
		return 0, err
	}
	_, index, err := d.cmds.exported.Do(ctx, d.store, id.New(id.Command), exported{By: a, TenantID: tenantID})
	return index, err
}

// DeleteAgain deletes tenants that were deleted before, but are in a restored backup. It returns how many there were. Until their data is gone
// they are disabled.
func (d *Directory) DeleteAgain(ctx context.Context, all []Deletion) (int, error) {
	n, _, err := d.cmds.deleteAgain.Do(ctx, d.store, "", all)
	return n, err
}

// Deleted reports whether the tenant was deleted, or is being deleted, according to this node's copy of the store.
func (d *Directory) Deleted(ctx context.Context, tenantID string) (yes bool, err error) {
	err = d.store.View(ctx, storage.Read{Consistency: storage.Stale}, func(s storage.Snapshot) (err error) {
		yes, err = Deleting(s, tenantID)
		return err
	})
	return yes, err
}

// ListDeletions returns one page of the tenants that were deleted: see Records.List. The caller must check that the request comes from a platform admin.
func (d *Directory) ListDeletions(ctx context.Context, r storage.Read, cursor string, limit int) (list []Deletion, next string, index uint64, err error) {
	list, next, index, err = d.deletions.List(ctx, r, "", cursor, limit)
	if err != nil || d.unended == nil {
		return list, next, index, err
	}
	err = d.store.View(ctx, storage.Read{Consistency: storage.Stale}, func(s storage.Snapshot) (err error) {
		for i := range list {
			if one := &list[i]; one.Status == DeletionEnding && err == nil {
				one.WaitsFor, err = d.unended(s, one.TenantID, one.RequestedAt)
				until := one.RequestedAt.Add(MaxAuditWait)
				if d.auditCopied && len(one.WaitsFor) == 0 && d.now().Before(until) {
					one.WaitsForAuditUntil = &until
				}
			}
		}
		return err
	})
	return list, next, index, err
}
