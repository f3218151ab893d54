//go:build simulation

package lifecycle_test

import (
	"bytes"
	"io"
	"strings"

	"github.com/nexixai/agentos/agent/bucket"
	"github.com/nexixai/agentos/agent/file"
	backups "github.com/nexixai/agentos/backup"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/replica"
	"github.com/nexixai/agentos/tests/fake/s3server"
)

// checkFileBackups backs each bucket up, and restores it into another. Whatever has happened to the
// files, the backup is complete, and the new bucket gets none of their content in plain form.
func checkFileBackups(w *world) {
	for _, o := range w.orgs {
		if len(o.bucket.Objects()) == 0 || o.bucket.Down.Load() || len(o.running()) == 0 {
			continue
		}
		into := new(s3server.Bucket)
		pieces, err := o.restoreFiles(into)
		if got := len(into.Objects()); err != nil || got != len(pieces) {
			w.violate("a backup restores all files", "%s: got %d objects and %v, want %d", o.name, got, err, len(pieces))
		}
		for name, object := range into.Objects() {
			w.tally["restored objects"]++
			for _, piece := range pieces {
				if len(piece) >= 8 && bytes.Contains(object, piece) {
					w.violate("a bucket gets only encrypted content", "%s: the restored object %s is readable", o.name, name)
				}
			}
		}
	}
}

// restoreFiles returns the pieces that the backup had.
func (o *org) restoreFiles(into *s3server.Bucket) (pieces [][]byte, err error) {
	ctx, state := o.w.ctx(), map[string][]byte{}
	files, seal := o.running()[0].node.Files()
	var patches []replica.Patch
	b, err := files.Backup(ctx, backups.Request{}, func(patcher replica.Patcher) (_ *replica.Backup, err error) {
		o.read(func(s storage.Snapshot) error {
			patches, err = patcher(s)
			return s.Scan(storage.Prefix("file-bucket/"), func(key string, value []byte) bool {
				state[strings.Clone(key)] = bytes.Clone(value)
				return true
			})
		})
		return &replica.Backup{ReadCloser: io.NopCloser(nil)}, err
	})
	if err != nil {
		return nil, err
	}
	defer b.Close()
	s3 := backups.S3{Endpoint: "https://s3.invalid", Bucket: "files", Credentials: "environment"}
	r, err := bucket.NewRestorer(ctx, bucket.RestoreOptions{ClusterID: "clu_new", Seal: seal, Into: &s3, Objects: into})
	if err != nil {
		return nil, err
	}
	values := func(visit func(string, []byte) error) (err error) {
		for i := 0; i < len(patches) && err == nil; i++ {
			err = patches[i].Values(func(key string, value []byte) error {
				if key != backups.SummaryKey {
					pieces = append(pieces, value)
				}
				return visit(key, value)
			})
		}
		return err
	}
	store := newSharedStore()
	defer store.Close()
	_, _, err = storage.Define(store.commands, "test.restore", func(tx storage.Tx, _ bool) (bool, error) {
		for key, value := range state {
			tx.Set(key, value)
		}
		return true, file.Restore(ctx, r, tx, values)
	}).Do(ctx, store.Store, "", true)
	return pieces, err
}
