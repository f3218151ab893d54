package bucket

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/drill"
)

const (
	// batch is how many blobs one pass deletes, or one command releases.
	batch = 200
	// lateWrites is how long after Blob.WriteUntil an object may appear, through slow servers and clocks.
	lateWrites = 5 * time.Minute
	// collectTime is how long removals may begin after a check of the markers.
	collectTime = 5 * time.Second
)

// garbage is a released blob without its key. If a node may still be writing when its objects are
// removed, they are removed again when that is over; in between, the record isn't pending.
type garbage struct {
	Blob
	// Due is the time of the release, or else of the second removal.
	Due time.Time `json:"due"`
	// Uptime is ownership.Uptime at the release.
	Uptime time.Duration `json:"uptime,omitempty"`
	// Erased says that the blob had its own key. No tenant waits for it, so it names none.
	Erased bool `json:"erased,omitempty"`
}

func (g *garbage) pending() bool { return g.Erased || g.TenantID != "" }

func (g *garbage) key() string {
	return fmt.Sprintf("%s%015d/%s", garbageKeys, g.Due.UnixMilli(), g.ID)
}

// collect removes a batch of the garbage that is due, and reports whether there may be more. It calls
// try for each blob, concurrently. The caller must just have checked the markers.
func (s *Service) collect(
	ctx context.Context, try func(blobID string, remove func() error) bool, isDue func(*garbage) bool,
) (more bool, err error) {
	var due []*garbage
	err = s.o.Store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		return scan(r, garbageKeys, func(g *garbage) bool {
			if isDue(g) {
				due = append(due, g)
			}
			return len(due) < batch
		})
	})
	began := time.Now()
	for some := range slices.Chunk(due, atOnce) {
		var wg sync.WaitGroup
		var failed atomic.Bool
		for _, g := range some {
			wg.Go(func() {
				if !try(g.ID, func() error { return s.deleteObjects(ctx, g) }) {
					failed.Store(true)
				}
			})
		}
		if wg.Wait(); failed.Load() || time.Since(began) > collectTime {
			return true, err
		}
	}
	return len(due) == batch, err
}

// Prune removes the objects of some files that were deleted at least olderThan ago, regardless of
// the grace period. It reports whether there may be more.
func (s *Service) Prune(ctx context.Context, by tenancy.Actor, olderThan time.Duration) (more bool, err error) {
	err = s.o.Store.View(ctx, storage.Read{Consistency: storage.Linearizable}, func(r storage.Snapshot) error {
		_, err := Get(r)
		return cmp.Or(err, RequireWritable(r))
	})
	if err != nil {
		return false, err
	}
	if v, _, err := s.checkOwner(ctx, checkOnly); err != nil {
		return false, errPrune(err)
	} else if v.Suspended {
		return false, errSuspended()
	}
	until, _, err := s.o.Commands.prune.Do(ctx, s.o.Store, id.New(id.Command), pruneArgs{by.ForPlatform(), olderThan})
	if err != nil {
		return false, err
	}
	failures := make(chan error, atOnce)
	more, err = s.collect(ctx, func(_ string, remove func() error) bool {
		err := remove()
		if err != nil {
			failures <- err
		}
		return err == nil
	}, func(g *garbage) bool { return g.pending() && (olderThan == 0 || g.Due.Before(until)) })
	if len(failures) > 0 {
		return false, errPrune(<-failures)
	}
	return more, err
}

func errPrune(err error) error {
	return fault.New(fault.Unavailable, "Failed to prune the file bucket: %v", err).With("service", serviceName)
}

type pruneArgs struct {
	By        tenancy.By    `json:"by"`
	OlderThan time.Duration `json:"older_than"`
}

// evalPrune audits a call of Prune, and returns its cutoff by the leader's clock.
func evalPrune(tx storage.Tx, a pruneArgs) (until time.Time, err error) {
	details := map[string]any{"older_than_seconds": int64(a.OlderThan.Seconds())}
	return tx.Now().Add(-a.OlderThan), a.By.Audit(tx, "file_bucket.prune", "file_bucket/"+settingsID, details)
}

func (s *Service) deleteObjects(ctx context.Context, g *garbage) error {
	err := g.eachPiece(func(n int) error {
		return s.request(ctx, func(ctx context.Context, c *client) error { return c.Delete(ctx, g.object(n)) })
	})
	if err == nil {
		_, _, err = s.o.Commands.collected.Do(ctx, s.o.Store, "", *g)
	}
	return err
}

func evalCollected(tx storage.Tx, g garbage) (none struct{}, err error) {
	if raw, err := tx.Get(g.key()); raw == nil {
		return none, err
	}
	tx.Delete(g.key())
	if last := g.WriteUntil.Add(lateWrites); g.pending() && tx.Now().Before(last) {
		g.Due, g.TenantID, g.FileID, g.Erased = last, "", "", false
		err = jsonkv.Set(tx, g.key(), g)
	}
	return none, err
}

// Purge releases the blobs of a tenant whose records are deleted, and reports whether all are
// erased. Those without a key aren't until the task has removed their objects, so the leader must
// repeat the call. It doesn't wait for the bucket.
func (s *Service) Purge(ctx context.Context, tenantID string) (done bool, err error) {
	for {
		var live, released *Blob
		err = s.o.Store.View(ctx, storage.Read{}, func(r storage.Snapshot) (err error) {
			if live, err = first(r, blobKey(tenantID, ""), anyBlob); err != nil || live != nil {
				return err
			}
			readOnly, err := drill.Active(r)
			if err == nil && !readOnly {
				released, err = first(r, garbageKeys, func(b *Blob) bool { return b.TenantID == tenantID })
			}
			return err
		})
		if released == nil {
			s.purging.Delete(tenantID)
		} else {
			s.collecting.Store(true)
			if _, known := s.purging.Swap(tenantID, true); !known {
				s.task.Wake()
			}
		}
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
	Removal
}

// Removal describes the objects that wait for their removal.
type Removal struct {
	PendingDeletions int   `json:"pending_deletions"`
	ReclaimableBytes int64 `json:"reclaimable_bytes"`
	Suspended        bool  `json:"removal_suspended"`
}

// ReadRemoval counts the records of all garbage.
func ReadRemoval(r storage.Reader) (v Removal, err error) {
	o, err := readOwnership(r)
	v.Suspended = o.Suspended
	err = cmp.Or(err, scan(r, garbageKeys, func(g *garbage) bool {
		if g.pending() {
			v.PendingDeletions, v.ReclaimableBytes = v.PendingDeletions+1, v.ReclaimableBytes+g.Bytes
		}
		return true
	}))
	return v, err
}

// ReadUsage counts the records of all blobs.
func ReadUsage(r storage.Reader) (u Usage, err error) {
	u.Removal, err = ReadRemoval(r)
	err = cmp.Or(err, scan(r, blobKeys, func(b *Blob) bool {
		if b.Complete {
			u.Files, u.Bytes = u.Files+1, u.Bytes+b.Bytes
		} else {
			u.UnfinishedUploads++
		}
		return true
	}))
	return u, err
}
