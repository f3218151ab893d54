package file

import (
	"cmp"
	"context"
	"time"

	"github.com/nexixai/agentos/agent/bucket"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// One call of Move begins no file after moveTime, and moves at most moveFiles.
const (
	moveTime  = 10 * time.Second
	moveFiles = 1000
)

// BucketStatus describes the cluster's bucket, and how many files are not in it.
type BucketStatus struct {
	*bucket.Settings
	bucket.Usage
	EmbeddedFiles int `json:"embedded_files"`
	// MoreToPrune is set only in the response to a prune.
	MoreToPrune bool `json:"more_to_prune,omitempty"`
}

// BucketStatus counts the files of all tenants, or returns fault.NotFound if there is no bucket.
func (s *Service) BucketStatus(ctx context.Context, read storage.Read) (v BucketStatus, index uint64, err error) {
	err = storage.Find(ctx, s.store, read, func(r storage.Snapshot) (err error) {
		index = r.Index()
		if v.Settings, err = bucket.Get(r); err != nil {
			return err
		}
		v.Usage, err = bucket.ReadUsage(r)
		return cmp.Or(err, s.eachEmbedded(r, func(File) { v.EmbeddedFiles++ }))
	})
	return v, index, err
}

// eachEmbedded visits the files whose bytes are in the store.
func (s *Service) eachEmbedded(r storage.Reader, visit func(File)) error {
	tenantIDs, err := tenancy.TenantIDs(r)
	for i := 0; i < len(tenantIDs) && err == nil; i++ {
		prefix := s.c.table.Key(tenantIDs[i], "")
		failed := r.Scan(storage.Prefix(prefix), func(key string, raw []byte) bool {
			var b *bucket.Blob
			if b, err = bucket.Find(r, tenantIDs[i], key[len(prefix):]); b == nil || !b.Complete {
				if f, ok := s.records.Readable(key, raw); ok {
					visit(f.File)
				}
			}
			return err == nil
		})
		err = cmp.Or(err, failed)
	}
	return err
}

// Move moves some files from the store to the bucket. They stay readable throughout, and calls may
// overlap or be interrupted.
func (s *Service) Move(ctx context.Context) error {
	var files []File
	err := s.store.View(ctx, storage.Read{Consistency: storage.Linearizable}, func(r storage.Snapshot) error {
		_, err := bucket.Get(r)
		if err = cmp.Or(err, bucket.RequireWritable(r)); err != nil {
			return err
		}
		return s.eachEmbedded(r, func(f File) {
			if len(files) < moveFiles {
				files = append(files, f)
			}
		})
	})
	for i, began := 0, time.Now(); i < len(files) && err == nil && time.Since(began) < moveTime; i++ {
		if err = s.move(ctx, &files[i]); err == nil {
			continue
		}
		if _, _, gone := s.Get(ctx, storage.Read{}, files[i].TenantID, files[i].ID); fault.Is(gone, fault.NotFound) {
			err = nil
		}
	}
	return err
}

// move copies a file, and reads the copy back before the store gives up its own.
func (s *Service) move(ctx context.Context, f *File) error {
	a := moveArgs{TenantID: f.TenantID, FileID: f.ID, SHA256: f.SHA256, Token: id.New("")}
	b, _, err := s.c.move.Do(ctx, s.store, "", a)
	if err != nil || b == nil || b.Complete {
		return err
	}
	w, err := s.bucket.NewWriter(ctx, b, false)
	if err != nil {
		return err
	}
	n := -1
	err = s.Content(ctx, f, func(piece []byte) error { n++; return w.Write(ctx, n, piece) })
	if err = cmp.Or(err, w.Wait()); err != nil {
		return err
	}
	var ahead ReadAhead
	readBack := func(n int) ([]byte, error) { return ahead.read(ctx, s.bucket, w.Blob, n) }
	if err := verified(f, readBack, func([]byte) error { return nil }); err != nil {
		return err
	}
	a.Written = b.ID
	_, _, err = s.c.move.Do(ctx, s.store, "", a)
	return err
}

type moveArgs struct {
	TenantID string `json:"tenant_id"`
	FileID   string `json:"file_id"`
	SHA256   string `json:"sha256"`
	Token    string `json:"token"`
	// Written is the blob that has the file's bytes now, or "" to begin one.
	Written string `json:"written,omitempty"`
}

func evalMove(tx storage.Tx, a moveArgs) (*bucket.Blob, error) {
	f, err := Find(tx, a.TenantID, a.FileID)
	switch {
	case err != nil || f == nil || f.SHA256 != a.SHA256:
		return nil, err
	case a.Written == "":
		return bucket.Begin(tx, a.TenantID, a.FileID, a.Token, f.Bytes)
	}
	return nil, keepOnly(tx, f, a.Written)
}

// keepOnly makes a blob the content of f, or its pieces in the store if blobID is "". It drops what
// there is of the other.
func keepOnly(tx storage.Tx, f *File, blobID string) error {
	if blobID == "" {
		return bucket.Release(tx, f.TenantID, f.ID)
	}
	if err := bucket.Complete(tx, f.TenantID, f.ID, blobID, f.Bytes); err != nil {
		return err
	}
	embedded, err := tx.Get(pieceKey(f.TenantID, f.ID, 0))
	if embedded != nil {
		tx.DeleteRange(piecesOf(f.TenantID, f.ID))
	}
	return err
}
