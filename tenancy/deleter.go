package tenancy

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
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

	// Only passes use these.
	pending   map[string]*pendingDeletion // by tenant
	scanAgain time.Time                   // when the indexes may be searched again
}

// pendingDeletion is a deletion that is not complete.
type pendingDeletion struct {
	Deletion
	// scanned is when the indexes were last searched for its entries; zero if they have to be searched.
	scanned time.Time
}

// NewDeleter returns a Deleter, and registers it to run while this node leads. The store must not have been started.
func NewDeleter(o DeleterOptions) *Deleter {
	o.Logger = cmp.Or(o.Logger, zap.NewNop())
	d := &Deleter{o: o}
	d.task = leader.Start(leader.Options{Store: o.Store, Name: "tenant_deletion", Pass: d.pass, Track: DeletionKeys, Logger: o.Logger})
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
	// scanRestFactor is the ratio of the pause after a search of the indexes to its duration.
	scanRestFactor = 4
)

// pass takes each deletion one step further. One search of the cluster's indexes serves them all.
func (d *Deleter) pass(ctx context.Context) (wait time.Duration, err error) {
	reset := func() { d.pending = map[string]*pendingDeletion{} }
	if err := d.task.Changed(ctx, reset, d.noteChange); err != nil {
		return 0, err
	}

	var searched []string
	steps := map[string]progress{}
	for _, tenantID := range slices.Sorted(maps.Keys(d.pending)) {
		if !d.task.Ready(tenantID) {
			continue
		}

		one := d.pending[tenantID]
		steps[tenantID] = d.step(ctx, one)
		if one.needsSearch(steps[tenantID].doneElsewhere) {
			searched = append(searched, tenantID)
		}
	}

	found, err := d.searchIndexes(ctx, searched)
	if err != nil {
		return 0, err
	}

	wait = leader.Idle
	for tenantID, step := range steps {
		finish := func() error {
			return cmp.Or(d.removeEntries(ctx, d.pending[tenantID], found, step.doneElsewhere), step.err)
		}
		if d.task.Try(tenantID, finish) {
			wait = time.Second
		}
	}
	return wait, nil
}

func (d *Deleter) noteChange(tenantID string, value []byte) {
	var one Deletion
	if json.Unmarshal(value, &one) != nil || one.Status == DeletionDone {
		delete(d.pending, tenantID)
		return
	}

	if d.pending[tenantID] == nil {
		d.pending[tenantID] = new(pendingDeletion)
	}
	d.pending[tenantID].Deletion = one
}

// progress is the result of a step.
type progress struct {
	// doneElsewhere says that nothing is left outside of the store and at the tenant's sellers.
	doneElsewhere bool
	err           error
}

// step does all that a deletion needs next, except for removing its entries from the indexes.
func (d *Deleter) step(ctx context.Context, one *pendingDeletion) progress {
	if one.Status == DeletionEnding {
		one.scanned = time.Time{}
		if err := d.removeTenant(ctx, &one.Deletion); err != nil || one.Status == DeletionEnding {
			return progress{err: err}
		}
	}

	done, err := d.removeElsewhere(ctx, &one.Deletion)
	return progress{done && err == nil, err}
}

// removeTenant deletes the tenant's own data once nothing has to be waited for, and updates one.
func (d *Deleter) removeTenant(ctx context.Context, one *Deletion) error {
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
	*one = *removed
	return nil
}

// needsSearch reports whether the indexes have to be searched for the tenant's entries: after its
// removal, when nobody writes any more, and as the last check.
func (p *pendingDeletion) needsSearch(doneElsewhere bool) bool {
	if p.Status != DeletionRemoving {
		return false
	}
	if p.scanned.IsZero() {
		return true
	}

	settled := p.settledAt()
	if time.Now().Before(settled) {
		return false
	}
	return doneElsewhere || p.scanned.Before(settled)
}

// removeEntries deletes what a search has found of a tenant, and completes a deletion that has left nothing.
func (d *Deleter) removeEntries(ctx context.Context, one *pendingDeletion, found indexEntries, doneElsewhere bool) error {
	entries, searched := found.keys[one.TenantID]
	if !searched {
		return nil
	}

	one.scanned = time.Time{}
	for piece := range slices.Chunk(entries, onePiece) {
		if _, _, err := d.o.Commands.removeEntries.Do(ctx, d.o.Store, "", removeEntries{TenantID: one.TenantID, Keys: piece}); err != nil {
			return err
		}
	}
	if found.omitted[one.TenantID] {
		return nil
	}
	one.scanned = found.began

	final := doneElsewhere && one.RemovedAt != nil && !found.began.Before(one.settledAt())
	if !final || len(entries) > 0 {
		return nil
	}
	_, _, err := d.o.Commands.removeEntries.Do(ctx, d.o.Store, "", removeEntries{TenantID: one.TenantID, Erased: one.Erase})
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
