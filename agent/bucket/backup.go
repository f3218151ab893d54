package bucket

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"slices"
	"strings"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/backup"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/replica"
)

const (
	// blobsPerPatch limits a patch to 1 GiB.
	blobsPerPatch = 64
	// A backup's size is fixed before its files are read, so its summary is padded to summaryBytes.
	// That has room for the names of summaryFiles files.
	summaryBytes = 16 << 10
	summaryFiles = 20
)

// PieceKey returns the key under which the store itself keeps a piece of a file.
type PieceKey func(tenantID, fileID string, n int) string

// Backup returns the backup that open makes, with all blobs that can be read: in its patches, or in
// the request's FileStore. It can be read until ctx ends.
func (s *Service) Backup(
	ctx context.Context, request backup.Request, key PieceKey, open func(replica.Patcher) (*replica.Backup, error),
) (*replica.Backup, error) {
	ctx, cancel := context.WithCancel(ctx)
	w := &backupWriter{s: s, request: request, key: key}
	b, err := open(func(r storage.Reader) ([]replica.Patch, error) { return w.patches(ctx, r) })
	if err != nil {
		cancel()
		return nil, err
	}
	b.ReadCloser = cancelingStream{b.ReadCloser, cancel}
	if w.from != nil {
		b.Readable = new(summaryPatch(w.repeatSummary)) // "backup --out" has no key, and names missing files
	}
	return b, nil
}

// A cancelingStream ends the requests to the bucket when it is closed.
type cancelingStream struct {
	io.ReadCloser
	cancel func()
}

// Close implements io.Closer.
func (c cancelingStream) Close() error {
	c.cancel()
	return c.ReadCloser.Close()
}

// A backupWriter adds the blobs of one state to one backup.
type backupWriter struct {
	s       *Service
	request backup.Request
	key     PieceKey
	from    *fetcher
	summary backup.Summary
	// encodedSummary is what writeSummary has written.
	encodedSummary []byte
}

func completeBlobs(r storage.Reader) (blobs []*Blob, err error) {
	err = scan(r, blobKeys, func(b *Blob) bool {
		if b.Complete {
			blobs = append(blobs, b)
		}
		return true
	})
	return blobs, err
}

func (w *backupWriter) patches(ctx context.Context, r storage.Reader) (patches []replica.Patch, err error) {
	if on, err := Enabled(r); !on {
		return nil, err
	}
	blobs, err := completeBlobs(r)
	if err != nil {
		return nil, err
	}
	w.from = newFetcher(w.s.currentClient, blobs, w.request.Deadline)
	if w.request.Files != nil {
		err = w.copyFiles(ctx, blobs)
	} else {
		patches, err = w.embedFiles(ctx, blobs)
	}
	return append(patches, summaryPatch(w.writeSummary)), err
}

func summaryPatch(values replica.Values) replica.Patch {
	keys := func(yield func(string, int) bool) { yield(backup.SummaryKey, summaryBytes) }
	return replica.Patch{Keys: keys, Values: values}
}

// embedFiles returns the patches of a self-contained backup. It looks for an outage first, because the
// stream can neither shrink later nor tell a client why it breaks off.
func (w *backupWriter) embedFiles(ctx context.Context, blobs []*Blob) (patches []replica.Patch, err error) {
	probing, cancel := backup.Background(ctx), func() {}
	if w.request.Incomplete == nil {
		probing = ctx
	} else if w.request.Deadline.IsZero() { // a client is waiting
		probing, cancel = context.WithTimeout(probing, requestTime)
	}
	defer cancel()
	outage := w.from.probe(probing)
	if outage == nil {
		for some := range slices.Chunk(blobs, blobsPerPatch) {
			patches = append(patches, w.patch(ctx, some))
		}
		return patches, nil
	}
	for _, b := range blobs {
		w.omit(ctx, b, outage)
	}
	return nil, cmp.Or(ctx.Err(), w.refusal())
}

// patch embeds blobs. One that can't be read is replaced by padding, under a key that restores ignore.
func (w *backupWriter) patch(ctx context.Context, blobs []*Blob) replica.Patch {
	keys := func(yield func(string, int) bool) {
		for _, p := range piecesOf(blobs) {
			if !yield(w.key(p.TenantID, p.FileID, p.n), p.size()) {
				return
			}
		}
	}
	return replica.Patch{Keys: keys, Values: func(emit func(string, []byte) error) error {
		return w.eachBatch(ctx, blobs, func(batch []content) (err error) {
			for _, c := range batch {
				for n := 0; n < c.pieces() && err == nil; n++ {
					if key := w.key(c.TenantID, c.FileID, n); c.err == nil {
						err = emit(key, c.data[n])
					} else {
						err = emit(allKeys+strings.Repeat("-", len(key)-len(allKeys)), make([]byte, pieceOf{c.Blob, n}.size()))
					}
				}
			}
			return err
		})
	}}
}

// copyFiles stores the blobs that an incremental target doesn't have yet.
func (w *backupWriter) copyFiles(ctx context.Context, blobs []*Blob) error {
	blobs = slices.DeleteFunc(blobs, func(b *Blob) bool { return w.request.Files.Use(b.ID) })
	count := countBytes(blobs, w.request.Progress)
	return w.eachBatch(ctx, blobs, func(batch []content) error {
		defer count(batch)
		return concurrently(len(batch), func(i int) error {
			if batch[i].err != nil {
				return nil
			}
			encoded, err := batch[i].encode(w.s.o.Seal)
			if err != nil {
				return err
			}
			return w.request.Files.Put(ctx, batch[i].ID, encoded)
		})
	})
}

// eachBatch reads blobs, and records those that it can't.
func (w *backupWriter) eachBatch(ctx context.Context, blobs []*Blob, visit func([]content) error) error {
	for batch := range batches(blobs) {
		if w.from.fetch(ctx, batch); ctx.Err() != nil {
			return context.Cause(ctx)
		}
		for _, c := range batch {
			if c.err != nil {
				w.omit(ctx, c.Blob, c.err)
			}
		}
		if err := visit(batch); err != nil {
			return err
		}
	}
	return nil
}

// omit records that the backup lacks a blob. That is no loss if its file has been deleted meanwhile.
func (w *backupWriter) omit(ctx context.Context, b *Blob, cause error) {
	if isLost(cause) {
		if now, err := w.s.current(ctx, storage.Read{Consistency: storage.Linearizable}, b); err == nil && now == nil {
			w.summary.Deleted++
			return
		}
	}
	w.summary.Missing = addMissing(w.summary.Missing, b, cause)
}

// refusal returns an error if the backup lacks files, and the request doesn't allow that.
func (w *backupWriter) refusal() error {
	if w.summary.Missing == nil || w.request.Incomplete != nil {
		return nil
	}
	return fault.New(fault.Unavailable,
		"Failed to read files from the file bucket: %s. Set allow_incomplete to create the backup without these files.",
		w.summary.Missing).With("service", serviceName)
}

func (w *backupWriter) writeSummary(emit func(string, []byte) error) error {
	summary := w.summary
	if m := summary.Missing; m != nil {
		w.s.o.Logger.Error("failed to read files from the file bucket during backup", zap.Int("count", m.Count),
			zap.Strings("files", m.Files[:min(m.Count, maxNamed)]), zap.String("reason", m.Reason))
		if err := w.refusal(); err != nil {
			return err
		}
		if err := w.request.Incomplete(m); err != nil {
			return err
		}
		summary.Missing = new(*m)
		summary.Missing.Files = m.Files[:min(m.Count, summaryFiles)]
	}
	raw, err := json.Marshal(summary)
	if err != nil {
		return err
	}
	w.encodedSummary = append(raw, bytes.Repeat([]byte(" "), max(0, summaryBytes-len(raw)))...)
	return w.repeatSummary(emit)
}

func (w *backupWriter) repeatSummary(emit func(string, []byte) error) error {
	return emit(backup.SummaryKey, w.encodedSummary)
}
