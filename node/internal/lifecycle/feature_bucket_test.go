//go:build simulation

package lifecycle_test

import (
	"encoding/json"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/bucket"
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Organisations begin to use a bucket at any time, move their files to it, and lose it for a moment.
// Every object belongs to a blob, every blob to a file or an upload, and no file lacks an object.
// Only the record of a live blob has its key, and no restart is taken for a copy.
var _ = register(feature{
	name:     "bucket",
	counters: []string{"objects in buckets", "erased blobs", "restored objects"},
	setup:    useBucket,
	actions:  []action{{2, useBucket}, {3, createWithFile}, {1, interruptBucket}, {1, pruneBucket}},
	atRest:   func(w *world) { checkBuckets(w); checkFileBackups(w) },
})

func useBucket(d *draw) step {
	org := d.org()
	return newStep(func(w *world) {
		o := w.orgs[org]
		if o.bucket.Down.Load() {
			return
		}
		s3 := client.BackupS3{Endpoint: "https://s3.invalid", Bucket: "files", Credentials: "environment"}
		if _, err := o.operator.PutFileBucketSettings(w.ctx(), client.FileBucketSettings{S3: s3}); w.accepted(err) {
			_, err = o.operator.MoveFiles(w.ctx())
			w.accepted(err)
		} else if o.healthy() && w.recovered() {
			w.violate("a working bucket is accepted", "%v", err)
		}
	}, "%s moves its files to a bucket", orgNames[org])
}

func pruneBucket(d *draw) step {
	org, age := d.org(), oneOf(d, 0, time.Minute)
	return newStep(func(w *world) {
		_, err := w.orgs[org].operator.PruneFileBucket(w.ctx(), age)
		w.accepted(err)
	}, "%s prunes the files that were deleted %v ago", orgNames[org], age)
}

func interruptBucket(d *draw) step {
	org, length := d.org(), oneOf(d, time.Second, 3*time.Second)
	return newStep(func(w *world) {
		down := &w.orgs[org].bucket.Down
		down.Store(true)
		w.tookEffect()
		w.disturbed = time.Now()
		w.after(length, func() { down.Store(false); w.disturbed = time.Now() })
	}, "the bucket of %s is down for %v", orgNames[org], length)
}

func checkBuckets(w *world) {
	const invariant = "the bucket matches the store"
	for _, o := range w.orgs {
		objects := map[string]int64{} // by blob
		for name := range o.bucket.Objects() {
			blobID, _, _ := strings.Cut(name, "-")
			objects[blobID]++
			w.tally["objects in buckets"]++
		}
		o.read(func(s storage.Snapshot) error {
			return s.Scan(storage.Prefix("file-bucket/"), func(key string, value []byte) bool {
				var b struct {
					bucket.Blob
					Erased, Suspended bool
				}
				w.must(json.Unmarshal(value, &b))
				live := strings.Contains(key, "/blobs/")
				if b.Erased {
					w.tally["erased blobs"]++
				}
				if !live && (b.Key != nil || b.TenantID != "") || live && b.Complete && b.Key == nil {
					w.violate("deleting a file erases it", "%s has %s: %s", o.name, key, value)
				}
				if b.Suspended {
					w.violate("only a copy suspends removal", "%s has %s", o.name, value)
				}
				if live {
					file, _ := s.Get(tenancy.TenantKey(b.TenantID, "files", b.FileID))
					upload, _ := s.Get(tenancy.TenantKey(b.TenantID, "file-upload", b.FileID))
					if file == nil && upload == nil || b.Complete && objects[b.ID]*bucket.PieceBytes < b.Bytes {
						w.violate(invariant, "%s has %d objects of %s, whose file is %q", o.name, objects[b.ID], value, file)
					}
				}
				delete(objects, b.ID)
				return true
			})
		})
		if len(objects) > 0 {
			w.violate(invariant, "%s has the orphans %v", o.name, objects)
		}
	}
}
