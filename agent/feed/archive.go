package feed

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/nexixai/agentos/storage"
)

const (
	// scanBatch is how many stored runs the scan copies at a time.
	scanBatch = 200
	// verifyEvery is how often an idle leader checks that the archive still has what it was given.
	verifyEvery = 5 * time.Second
	// After a batch, the scan pauses for as long as the batch took. It pauses busyPause times as
	// long if runs have ended within busyFor.
	busyPause = 4
	busyFor   = 2 * time.Second
)

// Archive is a receiver that can be trusted with the only copy of runs.
type Archive interface {
	// Copy stores the runs of all entries as they are now, and returns the runs that it could not
	// store in full. It skips deleted runs. Copy takes at least one transaction. Each transaction
	// raises the checkpoint, and fails if it finds a lower checkpoint than its predecessor left.
	Copy(ctx context.Context, entries []Entry, checkpoint int64) (refused []Refusal, reached int64, err error)
	// Checkpoint returns the archive's checkpoint, or 0.
	Checkpoint(ctx context.Context) (int64, error)
	// PutCheckpoint raises the checkpoint of an archive that is new or has lost data.
	PutCheckpoint(ctx context.Context, checkpoint int64) error
	// Missing returns those of the runs that the archive lacks, with their EarlierRunID.
	Missing(ctx context.Context, runs []DeletedRun) ([]DeletedRun, error)
}

// Unverified reports whether a backfill is on or wanted by this node, but the node doesn't know that
// the archive has what the store says. That is so until the node as the leader has reached the
// archive, and during an outage.
func (s *Service) Unverified() bool {
	for _, d := range s.deliveries {
		if d.verified.Load() {
			return false
		}
		if d.target.Backfill {
			return true
		}
	}

	var b *Backfill
	err := s.o.Store.View(context.Background(), storage.Read{Consistency: storage.Stale}, func(r storage.Snapshot) (err error) {
		b, err = ReadBackfill(r)
		return err
	})
	return err != nil || b != nil
}

// configure stores this node's settings, and sets d.configured.
// It leaves a backfill and its content on, which only Service.forget ends.
func (d *delivery) configure(ctx context.Context) error {
	var stored registered
	err := d.o.Store.View(ctx, storage.Read{}, func(r storage.Snapshot) (err error) {
		stored, err = readReceiver(r, d.name)
		return err
	})
	if err != nil {
		return err
	}

	want := d.target.Settings
	if stored.Backfill && d.target.Archive != nil {
		want.Backfill = true
		want.Content = want.Content || stored.Content
	}
	if want != stored.Settings {
		if _, _, err := d.o.Commands.configure.Do(ctx, d.o.Store, "", configureArgs{d.name, want}); err != nil {
			return err
		}
	}

	d.configured = true
	d.backfills = want.Backfill
	return nil
}

// archive is deliver for a receiver with a backfill. It copies a batch of entries, and then a batch of the scan.
func (d *delivery) archive(ctx context.Context) (time.Duration, error) {
	var b *Backfill
	err := d.o.Store.View(ctx, storage.Read{}, func(r storage.Snapshot) (err error) {
		b, err = ReadBackfill(r)
		return err
	})
	if err != nil {
		return 0, err
	}
	if b == nil {
		d.configured = false
		return gather, nil
	}

	checkpoint, err := d.target.Archive.Checkpoint(ctx)
	d.verified.Store(err == nil && checkpoint >= b.Checkpoint)
	if err != nil {
		return 0, err
	}
	if checkpoint < b.Checkpoint {
		return 0, d.restart(ctx, b)
	}

	wait, err := d.copyEntries(ctx, b)
	if !b.Cursor.Done {
		err = cmp.Or(err, d.copyStored(ctx, b)) // a failing entry doesn't stall the scan
		wait = min(wait, time.Until(d.nextScan))
	}
	return min(wait, verifyEvery), cmp.Or(err, d.recheckMissing(ctx))
}

// restart begins the scan anew for an archive that is new or has lost data. The archive gets its
// checkpoint in the next pass, when the store no longer counts any run as copied. Retention deletes
// nothing then, so that pass also sees whether the archive has lost deleted runs.
func (d *delivery) restart(ctx context.Context, b *Backfill) error {
	if b.Cursor == (Cursor{}) {
		if err := d.findMissing(ctx); err != nil {
			return err
		}
		return d.target.Archive.PutCheckpoint(ctx, b.Checkpoint)
	}

	d.log.Info("copying all stored runs again, because the database lacks this cluster's latest checkpoint")
	_, _, err := d.o.Commands.restart.Do(ctx, d.o.Store, "", b.Checkpoint)
	return err
}

// copyEntries copies the oldest entries, and returns how long there will be nothing to do.
func (d *delivery) copyEntries(ctx context.Context, b *Backfill) (time.Duration, error) {
	entries, wait, err := d.due(ctx, maxBatch)
	if err != nil || len(entries) == 0 {
		return wait, err
	}
	d.lastEntry = time.Now()

	err = d.copyBatch(ctx, b, entries, copiedArgs{Keys: keysOf(entries)})
	if len(entries) == maxBatch {
		return 0, err
	}
	return gather, err
}

// copyStored copies the next batch of the scan, unless the scan is pausing.
func (d *delivery) copyStored(ctx context.Context, b *Backfill) error {
	began := time.Now()
	if began.Before(d.nextScan) {
		return nil
	}

	var entries []Entry
	var next Cursor
	err := d.o.Store.View(ctx, storage.Read{}, func(r storage.Snapshot) (err error) {
		entries, next, err = d.o.Scan(r, b.Cursor, scanBatch)
		return err
	})
	if err != nil {
		return fmt.Errorf("failed to list stored runs: %w", err)
	}
	if err := d.copyBatch(ctx, b, entries, copiedArgs{Cursor: &next, Scanned: len(entries)}); err != nil {
		return err
	}

	pause := time.Since(began)
	if began.Sub(d.lastEntry) < busyFor {
		pause *= busyPause
	}
	d.nextScan = time.Now().Add(pause)
	return nil
}

// copyBatch gives entries to the archive, and then records its new checkpoint in the store and in b.
func (d *delivery) copyBatch(ctx context.Context, b *Backfill, entries []Entry, batch copiedArgs) (err error) {
	batch.Refused, batch.Reached, err = d.target.Archive.Copy(ctx, entries, b.Checkpoint)
	if err != nil {
		return err
	}

	batch.Checkpoint = b.Checkpoint
	if _, _, err := d.o.Commands.copied.Do(ctx, d.o.Store, "", batch); err != nil {
		return err
	}
	b.Checkpoint = batch.Reached
	d.delivered.Add(int64(len(entries) - len(batch.Refused)))
	return nil
}
