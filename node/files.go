package node

import (
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/bucket"
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
)

// openFiles opens the tenants' files, and the bucket that may hold their bytes.
func (n *Node) openFiles() {
	w, log := &n.w, n.log.Named("file")
	o := bucket.Options{
		Store: w.store, Commands: w.commands.bucket, ClusterID: n.dir.id.ClusterID, CheckSeal: n.checkSealed,
		Outbound: n.outboundForReads(), Objects: w.objects, Epoch: n.epochReader(), Logger: log,
	}
	var err error
	if o.CopiedAt, err = n.dir.CopiedAt(); err != nil {
		log.Warn("can't record the location of the data directory, so it counts as a copy", zap.Error(err))
		o.CopiedAt = time.Now()
	}
	if seal := n.cluster.credentials.seal; seal != nil {
		o.Seal = seal
	}
	w.bucket = bucket.New(o)
	n.down.close("file bucket", w.bucket.Close)
	w.files = file.New(file.Options{Store: w.store, Commands: w.commands.file, Bucket: w.bucket, Logger: log})
}

// epochReader returns a function that reads the cluster's store epoch. Leader tasks start before a
// pending renewal is applied, so its epoch counts from the start.
func (n *Node) epochReader() func(storage.Reader) (string, error) {
	var pending renewal
	err := n.dir.readTrust(renewalName, &pending)
	return func(r storage.Reader) (string, error) {
		if err != nil || pending.StoreEpoch != "" {
			return pending.StoreEpoch, err
		}
		record, err := registry.GetCluster(r)
		return record.StoreEpoch, err
	}
}
