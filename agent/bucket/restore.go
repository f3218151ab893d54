package bucket

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/backup"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/safehttp"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/storage/replica"
)

// RestoreOptions configure a Restorer. Seal is required, and ClusterID with Into.
type RestoreOptions struct {
	ClusterID string
	Seal      backup.Sealer
	Outbound  safehttp.Policy
	// Into becomes the new cluster's bucket, and receives the files. If it is nil, the store does.
	Into *backup.S3
	// Verify only reads the files.
	Verify bool
	// OpenFile opens the copy of a blob if the backup is incremental, and is nil otherwise.
	OpenFile func(ctx context.Context, blobID string) (io.ReadCloser, error)
	// AllowIncomplete reads the files that the backup lacks from the old cluster's bucket, and gives
	// up those that aren't there.
	AllowIncomplete bool
	// Progress, unless nil, is told how many bytes of files are done.
	Progress func(done, total int64)
	// Objects, if set, replaces all servers.
	Objects Objects
}

// A Restorer gives a restored state the files of its backup. It never writes to the old cluster's folder.
type Restorer struct {
	// Missing describes the files that Apply found nowhere, or is nil.
	Missing *backup.Missing

	o        RestoreOptions
	service  *Service // without a store
	settings *Settings
	into     *client
	written  []*Blob // to into

	tx    storage.Tx
	key   PieceKey
	count func([]content)
}

// NewRestorer checks that the new bucket, if any, works. The Restorer must be closed.
func NewRestorer(ctx context.Context, o RestoreOptions) (r *Restorer, err error) {
	r = &Restorer{o: o}
	r.service = &Service{o: Options{ClusterID: o.ClusterID, Seal: o.Seal, Outbound: o.Outbound, Objects: o.Objects}}
	if o.Into != nil {
		if r.settings, err = r.service.prepare(ctx, *o.Into, nil); err == nil {
			r.into, err = r.service.connect(ctx, r.settings)
		}
	}
	return r, err
}

// Close releases the new bucket. If the restore has failed, it first deletes what it has written there.
func (r *Restorer) Close(ctx context.Context, failed bool) error {
	if r.into == nil {
		return nil
	}
	defer r.into.Close()
	for i := 0; failed && i < len(r.written); i++ {
		b := r.written[i]
		if err := b.eachPiece(func(n int) error { return r.into.Delete(ctx, b.object(n)) }); err != nil {
			return fmt.Errorf("failed to clean up after the restore (delete the folder %s from the file bucket manually): %w",
				r.settings.Folder, err)
		}
	}
	return nil
}

// Apply restores the blobs of a state. It returns those that it has given up, whose files the caller
// must delete, or a *backup.IncompleteError.
func (r *Restorer) Apply(ctx context.Context, tx storage.Tx, patches replica.Values, key PieceKey) ([]*Blob, error) {
	old, err := readSettings(tx)
	if err != nil {
		return nil, err
	}
	blobs, err := completeBlobs(tx)
	if err = cmp.Or(err, r.replaceSettings(tx)); err != nil {
		return nil, err
	}
	r.tx, r.key, r.count = tx, key, countBytes(blobs, r.o.Progress)
	left, summary, err := r.fromPatches(ctx, blobs, patches)
	if err == nil && r.o.OpenFile != nil {
		left, err = r.restoreEach(ctx, left, r.readCopies)
	}
	if err != nil {
		return nil, err
	}
	if summary.Missing == nil && len(left) <= summary.Deleted {
		r.Missing = nil
		return left, nil
	}
	if r.o.AllowIncomplete {
		return r.fromBucket(ctx, old, left)
	}
	if r.Missing != nil && summary.Missing != nil && len(left) <= summary.Missing.Count+summary.Deleted {
		r.Missing.Reason = summary.Missing.Reason
	}
	if r.Missing != nil && !r.o.Verify {
		return nil, &backup.IncompleteError{Missing: r.Missing}
	}
	return nil, nil
}

// replaceSettings detaches the state from the old bucket, and sets the new one.
func (r *Restorer) replaceSettings(tx storage.Tx) error {
	tx.DeleteRange(storage.Prefix(allKeys))
	if r.settings == nil {
		return nil
	}
	r.settings.CreatedAt, r.settings.UpdatedAt = tx.Now(), tx.Now()
	return jsonkv.Set(tx, settingsKeys+settingsID, r.settings)
}

// fromPatches restores the blobs that the backup embeds, in their order, and returns the others.
func (r *Restorer) fromPatches(
	ctx context.Context, blobs []*Blob, patches replica.Values,
) (left []*Blob, summary backup.Summary, err error) {
	var readErr error
	next, stop := iter.Pull2(func(yield func(string, []byte) bool) {
		readErr = patches(func(key string, value []byte) error {
			if key == backup.SummaryKey {
				return summary.Decode(value)
			} else if !strings.HasPrefix(key, allKeys) && !yield(key, value) {
				return context.Canceled
			}
			return nil
		})
	})
	defer stop()
	key, value, more := next()
	left, err = r.restoreEach(ctx, blobs, func(_ context.Context, batch []content) error {
		for i := range batch {
			c := &batch[i]
			for more && len(c.data) < c.pieces() && key == r.key(c.TenantID, c.FileID, len(c.data)) {
				c.data = append(c.data, value)
				key, value, more = next()
			}
			if len(c.data) < c.pieces() {
				c.err = errors.New("the file's content is missing from the backup")
			}
		}
		return readErr
	})
	if err = cmp.Or(err, readErr); err == nil && more {
		err = fmt.Errorf("%w: the backup contains data for an unknown file", replica.ErrBackup)
	}
	return left, summary, err
}

// readCopies reads a batch from the FileStore of an incremental backup. An outage is an error: the
// files must not be given up for it.
func (r *Restorer) readCopies(ctx context.Context, batch []content) error {
	return concurrently(len(batch), func(i int) error {
		c := &batch[i]
		f, err := r.o.OpenFile(ctx, c.ID)
		if err == nil {
			defer f.Close()
			var encoded []byte
			if encoded, err = io.ReadAll(io.LimitReader(f, c.maxEncoded()+1)); err == nil {
				err = c.decode(r.o.Seal, encoded)
			}
		}
		switch {
		case errors.Is(err, fs.ErrNotExist):
			c.err = fmt.Errorf("file agentos-%s not found in the .files folder next to the backup", c.ID)
		case isLost(err):
			c.err = fmt.Errorf("file agentos-%s in the backup's .files folder is damaged; "+
				"delete it, and the next backup copies it again", c.ID)
		default:
			return err
		}
		return nil
	})
}

// fromBucket restores blobs from the old cluster's bucket, which may have returned since the backup.
func (r *Restorer) fromBucket(ctx context.Context, old *Settings, blobs []*Blob) ([]*Blob, error) {
	if len(blobs) == 0 || old == nil {
		return blobs, nil
	}
	c, err := r.service.connect(ctx, old)
	if err == nil {
		defer c.Close()
	}
	from := newFetcher(func(context.Context) (*client, error) { return c, err }, blobs, time.Time{})
	probing, cancel := context.WithTimeout(backup.Background(ctx), requestTime)
	defer cancel()
	from.outage = from.probe(probing)
	return r.restoreEach(ctx, blobs, func(ctx context.Context, batch []content) error {
		from.fetch(ctx, batch)
		return nil
	})
}

// restoreEach stores the blobs that read supplies. It returns the others, and describes them in Missing.
func (r *Restorer) restoreEach(
	ctx context.Context, blobs []*Blob, read func(context.Context, []content) error,
) (left []*Blob, err error) {
	r.Missing = nil
	for batch := range batches(blobs) {
		if err := cmp.Or(read(ctx, batch), ctx.Err()); err != nil {
			return nil, err
		}
		for _, c := range batch {
			if c.err != nil {
				left, r.Missing = append(left, c.Blob), addMissing(r.Missing, c.Blob, c.err)
			}
		}
		batch = slices.DeleteFunc(batch, func(c content) bool { return c.err != nil })
		if err := r.store(ctx, batch); err != nil {
			return nil, err
		}
		r.count(batch)
	}
	return left, nil
}

func (r *Restorer) store(ctx context.Context, batch []content) (err error) {
	for _, c := range batch {
		if r.into != nil {
			r.written = append(r.written, c.Blob)
			err = cmp.Or(err, jsonkv.Set(r.tx, blobKey(c.TenantID, c.FileID), c.Blob))
		} else if !r.o.Verify {
			for n, piece := range c.data {
				r.tx.Set(r.key(c.TenantID, c.FileID, n), piece)
			}
		}
	}
	if err != nil || r.into == nil {
		return err
	}
	return concurrently(len(batch), func(i int) error {
		c := &batch[i]
		return c.eachPiece(func(n int) error {
			sealed, err := c.seal(r.o.Seal, n, c.data[n])
			if err == nil {
				err = r.into.Put(backup.Background(ctx), c.object(n), sealed)
			}
			if err != nil {
				return fault.New(fault.Unavailable, "Failed to write to the file bucket: %v", err)
			}
			return nil
		})
	})
}
