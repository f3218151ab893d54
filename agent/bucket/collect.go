package bucket

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/storage/leader"
)

const (
	// batch is how many blobs one pass deletes, or one command releases.
	batch = 200
	// lateWrites is how long after Blob.WriteUntil an object may appear, through slow servers and clocks.
	lateWrites = 5 * time.Minute
)

// garbage is a released blob. Its objects are deleted at once. If a node may still be writing, they
// are deleted again when that is over; in between, the record names no tenant.
type garbage struct {
	Blob
	Due time.Time `json:"due"`
}

func (g *garbage) key() string {
	return fmt.Sprintf("%s%015d/%s", garbageKeys, g.Due.UnixMilli(), g.ID)
}

// pass is the leader's task: it keeps the heartbeat, and collects garbage if that is safe.
func (s *Service) pass(ctx context.Context) (wait time.Duration, err error) {
	var v *Settings
	var epoch string
	err = s.o.Store.View(ctx, storage.Read{Consistency: storage.Stale}, func(r storage.Snapshot) (err error) {
		if v, err = readSettings(r); v != nil {
			epoch, err = s.o.Epoch(r)
		}
		return err
	})
	if wait = leader.Idle; err != nil || v == nil {
		return wait, err
	}
	mayDelete, ownerErr := s.checkOwner(ctx, v, epoch)
	if mayDelete {
		wait, err = s.collect(ctx)
	}
	return min(wait, time.Until(s.heartbeats.next)), cmp.Or(ownerErr, err)
}

// collect deletes the objects of garbage that is due, unless a backup in progress may need them.
func (s *Service) collect(ctx context.Context) (wait time.Duration, err error) {
	var due []*garbage
	wait = leader.Idle
	err = s.o.Store.View(ctx, storage.Read{Consistency: storage.Stale}, func(r storage.Snapshot) error {
		held, err := oldestHold(r)
		if err != nil {
			return err
		}
		return scan(r, garbageKeys, func(g *garbage) bool {
			switch {
			case held != nil && !g.Due.Before(held.Since):
				wait = min(wait, time.Until(held.Until))
				return false
			case g.Due.After(time.Now()):
				wait = min(wait, time.Until(g.Due))
				return false
			case s.task.Ready(g.ID):
				due = append(due, g)
			}
			return len(due) < batch
		})
	})
	for some := range slices.Chunk(due, atOnce) { // each success wakes the task
		var wg sync.WaitGroup
		var failed atomic.Bool
		for _, g := range some {
			wg.Go(func() {
				if !s.task.Try(g.ID, func() error { return s.deleteObjects(ctx, g) }) {
					failed.Store(true)
				}
			})
		}
		if wg.Wait(); failed.Load() || s.heartbeats.due() {
			return time.Second, err
		}
	}
	return wait, err
}

func (s *Service) deleteObjects(ctx context.Context, g *garbage) error {
	for from := 0; from < g.pieces(); from += atOnce {
		err := concurrently(min(atOnce, g.pieces()-from), func(i int) error {
			return s.request(ctx, func(ctx context.Context, c *client) error { return c.Delete(ctx, g.object(from+i)) })
		})
		if err != nil {
			return err
		}
	}
	_, _, err := s.o.Commands.collected.Do(ctx, s.o.Store, "", *g)
	return err
}

func evalCollected(tx storage.Tx, g garbage) (none struct{}, err error) {
	if raw, err := tx.Get(g.key()); raw == nil {
		return none, err
	}
	tx.Delete(g.key())
	if last := g.WriteUntil.Add(lateWrites); g.Due.Before(last) {
		g.Due, g.TenantID, g.FileID = last, "", ""
		err = jsonkv.Set(tx, g.key(), g)
	}
	return none, err
}

// Purge releases the blobs of a tenant whose records are deleted, and reports whether all their
// objects are gone. It doesn't wait for the bucket.
func (s *Service) Purge(ctx context.Context, tenantID string) (done bool, err error) {
	for {
		var live, released *Blob
		err = s.o.Store.View(ctx, storage.Read{}, func(r storage.Snapshot) (err error) {
			if live, err = first(r, blobKey(tenantID, ""), owned); err == nil && live == nil {
				released, err = first(r, garbageKeys, func(b *Blob) bool { return b.TenantID == tenantID })
			}
			return err
		})
		if err != nil || live == nil {
			return err == nil && released == nil, err
		}
		if _, _, err = s.o.Commands.purge.Do(ctx, s.o.Store, "", tenantID); err != nil {
			return false, err
		}
	}
}

func evalPurge(tx storage.Tx, tenantID string) (none struct{}, err error) {
	var fileIDs []string
	err = scan(tx, blobKey(tenantID, ""), func(b *Blob) bool {
		fileIDs = append(fileIDs, b.FileID)
		return len(fileIDs) < batch
	})
	for i := 0; i < len(fileIDs) && err == nil; i++ {
		err = Release(tx, tenantID, fileIDs[i])
	}
	return none, err
}

// Usage counts what the bucket holds.
type Usage struct {
	Files             int   `json:"files"`
	Bytes             int64 `json:"bytes"`
	UnfinishedUploads int   `json:"unfinished_uploads"`
	PendingDeletions  int   `json:"pending_deletions"`
}

// ReadUsage counts the records of all blobs.
func ReadUsage(r storage.Reader) (u Usage, err error) {
	err = cmp.Or(scan(r, blobKeys, func(b *Blob) bool {
		if b.Complete {
			u.Files, u.Bytes = u.Files+1, u.Bytes+b.Bytes
		} else {
			u.UnfinishedUploads++
		}
		return true
	}), scan(r, garbageKeys, func(b *Blob) bool {
		if owned(b) {
			u.PendingDeletions++
		}
		return true
	}))
	return u, err
}
