package tenancy

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
)

// Index is an index outside the tenants' own keys that has entries of all tenants.
type Index struct {
	Prefix string
	// Part is which part of a key, counted from 0 after the prefix, is the tenant. InValue means that the value has it, as tenant_id in JSON.
	Part int
}

// InValue is the Index.Part of an index whose keys don't name the tenant.
const InValue = -1

// entryOf reports whether an entry belongs to the tenant.
func (x Index) entryOf(tenantID, key string, value []byte) bool {
	if x.Part == InValue {
		var v struct {
			TenantID string `json:"tenant_id"`
		}
		return strings.Contains(string(value), tenantID) && json.Unmarshal(value, &v) == nil && v.TenantID == tenantID
	}
	part := strings.SplitN(key[len(x.Prefix):], "/", x.Part+2)
	return len(part) > x.Part && part[x.Part] == tenantID
}

// ownIndexes are those of this package.
var ownIndexes = []Index{{hashKeys, InValue}, {dueKeys, 2}, {RetentionKeys, 0}}

// DeleterOptions configures a Deleter. Store, Commands and EndRuns are required.
type DeleterOptions struct {
	Store    storage.Store
	Commands *Commands
	// EndRuns asks the runs of a tenant to end whose deletion began at since, and returns how many it still has to wait for.
	EndRuns func(ctx context.Context, tenantID string, since time.Time) (left int, err error)
	// Indexes are those of other packages.
	Indexes []Index
	Logger  *zap.Logger
}

// Deleter deletes tenants while its node is the leader. It goes on where a former leader has stopped.
type Deleter struct {
	o    DeleterOptions
	task *leader.Task
}

// NewDeleter returns a Deleter, and registers it to run while this node leads. The store must not have been started.
func NewDeleter(o DeleterOptions) *Deleter {
	if o.Logger == nil {
		o.Logger = zap.NewNop()
	}
	o.Indexes = slices.Concat(ownIndexes, o.Indexes)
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
	if len(entries) > 0 || one.RemovedAt == nil || time.Since(*one.RemovedAt) < settled {
		return nil
	}
	_, _, err = d.o.Commands.removeEntries.Do(ctx, d.o.Store, "", removeEntries{TenantID: one.TenantID})
	return err
}

// entries returns the keys that a removed tenant still has.
func (d *Deleter) entries(ctx context.Context, tenantID string) (keys []string, err error) {
	err = d.o.Store.View(ctx, storage.Read{Consistency: storage.Stale}, func(s storage.Snapshot) error {
		add := func(key string) bool {
			keys = append(keys, strings.Clone(key))
			return len(keys) < onePass
		}
		err := s.Scan(storage.Prefix(TenantKey(tenantID)+"/"), func(key string, _ []byte) bool { return add(key) })
		for _, x := range d.o.Indexes {
			if err != nil {
				break
			}
			err = s.Scan(storage.Prefix(x.Prefix), func(key string, value []byte) bool {
				return !x.entryOf(tenantID, key, value) || add(key)
			})
		}
		return err
	})
	return keys, err
}
