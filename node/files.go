package node

import (
	"context"
	"sync"
	"time"

	"github.com/nexixai/agentos/agent/bucket"
	"github.com/nexixai/agentos/agent/document"
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/internal/metric"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
)

// openFiles opens the tenants' files, and the bucket that may hold their bytes.
func (n *Node) openFiles() {
	w, log := &n.w, n.log.Named("file")
	o := bucket.Options{
		Store: w.store, Commands: w.commands.bucket, ClusterID: n.dir.id.ClusterID, CheckSeal: n.checkSealed,
		Outbound: n.outboundForReads(), Objects: w.objects, Epoch: readStoreEpoch, Logger: log,
	}
	if seal := n.cluster.credentials.seal; seal != nil {
		o.Seal = seal
	}
	w.bucket = bucket.New(o)
	n.down.close("file bucket", w.bucket.Close)
	w.files = file.New(file.Options{
		Store: w.store, Commands: w.commands.file, Bucket: w.bucket, ReadDocument: n.readDocument, Logger: log,
	})
	w.metrics.Registry.MustRegister(metric.Read(n.bucketMetrics()))
}

// readDocument returns the text of an attached document.
func (n *Node) readDocument(ctx context.Context, name string, content []byte) (string, error) {
	return document.Text(ctx, name, content, document.Options{Upload: true, CellFormats: n.o.CellFormats})
}

// bucketMetrics returns the leader's collector. It reads a record for each deleted file, so it reuses
// a result that was slow to get.
func (n *Node) bucketMetrics() func(metric.Set) {
	var mu sync.Mutex
	var v bucket.Removal
	var expires time.Time
	return func(set metric.Set) {
		mu.Lock()
		defer mu.Unlock()
		if n.w.store.Status().Role != storage.Leader {
			return
		}
		if began := time.Now(); began.After(expires) {
			read := func(r storage.Snapshot) (err error) { v, err = bucket.ReadRemoval(r); return err }
			if n.w.store.View(context.Background(), storage.Read{Consistency: storage.Stale}, read) != nil {
				return
			}
			expires = began.Add(100 * time.Since(began))
		}
		set("file_bucket_reclaimable_bytes", "Size of the deleted files whose objects are still in the bucket.",
			float64(v.ReclaimableBytes))
		set("file_bucket_removal_suspended", "1 while another copy of the cluster may use the bucket.", oneIf(v.Suspended))
	}
}

func readStoreEpoch(r storage.Reader) (string, error) {
	record, err := registry.GetCluster(r)
	return record.StoreEpoch, err
}
