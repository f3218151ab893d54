package tenancy

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
)

// DeleterOptions configures a Deleter. Store, Commands and EndRuns are required.
type DeleterOptions struct {
	Store    storage.Store
	Commands *Commands
	// EndRuns asks the runs of a tenant to end whose deletion began at since, and returns how many it still has to wait for.
	EndRuns func(ctx context.Context, tenantID string, since time.Time) (left int, err error)
	// AwaitsAudit, if set, reports whether a copy outside of the cluster still lacks a tenant's audit
	// log up to a record. The deletion waits for it, at most MaxAuditWait.
	AwaitsAudit func(tenantID string, sequence uint64) bool
	// Purge, if set, begins to delete what a removed tenant has outside of the store, and reports
	// whether all of it is gone. The deletion waits for that.
	Purge func(ctx context.Context, tenantID string) (done bool, err error)
	// Erase, if set, continues to erase what a removed tenant has left at its sellers, and reports
	// whether all of it is gone. A deletion with an erasure waits for that.
	Erase  func(ctx context.Context, tenantID string) (done bool, err error)
	Logger *zap.Logger
}

// MaxAuditWait is how long a copy of the audit log can hold up a tenant's deletion.
const MaxAuditWait = 7 * 24 * time.Hour

// Deleter deletes tenants while its node is the leader. It goes on where a former leader has stopped.
type Deleter struct {
	o    DeleterOptions
	task *leader.Task
}

// NewDeleter returns a Deleter, and registers it to run while this node leads. The store must not have been started.
func NewDeleter(o DeleterOptions) *Deleter {
	o.Logger = cmp.Or(o.Logger, zap.NewNop())
	d := &Deleter{o: o}
	d.task = leader.Start(leader.Options{Store: o.Store, Name: "tenant_deletion", Pass: d.pass, Watch: []string{DeletionKeys}, Logger: o.Logger})
	return d
}

// Close stops watching the store. Deleting ends with the node's leadership, or with the store.
func (d *Deleter) Close() { d.task.Close() }

const (
	// settled is how long after a tenant's data was deleted nobody writes any more what belonged to a request that had begun before.
	settled = 10 * time.Second
	// onePiece is how many entries one command deletes.
	onePiece = 500
	// onePass is how many entries are held in memory.
	onePass = 100_000
)

// pass takes each deletion one step further.
func (d *Deleter) pass(ctx context.Context) (wait time.Duration, err error) {
	var all []Deletion
	err = d.o.Store.View(ctx, storage.Read{Consistency: storage.Stale}, func(s storage.Snapshot) error {
		return s.Scan(storage.Prefix(DeletionKeys), func(_ string, value []byte) bool {
			var one Deletion
			if json.Unmarshal(value, &one) == nil && one.Status != DeletionDone {
				all = append(all, one)
			}
			return true
		})
	})
	wait = leader.Idle
	for i := range all {
		if d.task.Try(all[i].TenantID, func() error { return d.step(ctx, &all[i]) }) {
			wait = time.Second
		}
	}
	return wait, err
}

func (d *Deleter) step(ctx context.Context, one *Deletion) error {
	if one.Status == DeletionEnding {
		if left, err := d.o.EndRuns(ctx, one.TenantID, one.RequestedAt); err != nil || left > 0 {
			return err
		}
		if waits, err := d.awaitsAudit(ctx, one); err != nil || waits {
			return err
		}
		removed, _, err := d.o.Commands.removeTenant.Do(ctx, d.o.Store, "", one.TenantID)
		if err != nil || removed == nil {
			return err
		}
		d.o.Logger.Info("tenant deleted", zap.String("tenant_id", one.TenantID))
		one = removed
	}
	entries, err := d.entries(ctx, one.TenantID)
	if err != nil {
		return err
	}
	for piece := range slices.Chunk(entries, onePiece) {
		if _, _, err := d.o.Commands.removeEntries.Do(ctx, d.o.Store, "", removeEntries{TenantID: one.TenantID, Keys: piece}); err != nil {
			return err
		}
	}
	if done, err := d.removeElsewhere(ctx, one); err != nil || !done {
		return err
	}
	if len(entries) > 0 || one.RemovedAt == nil || time.Since(*one.RemovedAt) < settled {
		return nil
	}
	_, _, err = d.o.Commands.removeEntries.Do(ctx, d.o.Store, "", removeEntries{TenantID: one.TenantID, Erased: one.Erase})
	return err
}

// removeElsewhere continues Purge and Erase, neither of which waits for the other.
func (d *Deleter) removeElsewhere(ctx context.Context, one *Deletion) (done bool, err error) {
	done = true
	if d.o.Purge != nil {
		done, err = d.o.Purge(ctx, one.TenantID)
	}
	if !one.Erase || d.o.Erase == nil {
		return done, err
	}

	erased, failed := d.o.Erase(ctx, one.TenantID)
	return done && erased, cmp.Or(err, failed)
}

func (d *Deleter) awaitsAudit(ctx context.Context, one *Deletion) (bool, error) {
	if d.o.AwaitsAudit == nil || time.Since(one.RequestedAt) > MaxAuditWait {
		return false, nil
	}
	var head AuditHead
	err := d.o.Store.View(ctx, storage.Read{}, func(s storage.Snapshot) (err error) {
		head, err = ReadAuditHead(s, one.TenantID)
		return err
	})
	return err == nil && d.o.AwaitsAudit(one.TenantID, head.Sequence), err
}

// entries returns the keys that a removed tenant still has.
func (d *Deleter) entries(ctx context.Context, tenantID string) (keys []string, err error) {
	err = d.o.Store.View(ctx, storage.Read{Consistency: storage.Stale}, func(s storage.Snapshot) error {
		add := func(key string) bool {
			keys = append(keys, strings.Clone(key))
			return len(keys) < onePass
		}
		err := s.Scan(storage.Prefix(TenantKey(tenantID)+"/"), func(key string, _ []byte) bool { return add(key) })
		for _, k := range storage.Declared[kind](d.o.Commands.registry) {
			if err != nil || !k.deletedByKey() {
				continue
			}
			err = s.Scan(storage.Prefix(k.prefix(tenantID)), func(key string, value []byte) bool {
				return !k.belongsTo(tenantID, key, value) || add(key)
			})
		}
		return err
	})
	return keys, err
}
