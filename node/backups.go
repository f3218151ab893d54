package node

import (
	"context"
	"encoding/json"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/nexixai/agentos/backup"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/metric"
	"github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/feature"
	"github.com/nexixai/agentos/storage/replica"
	"github.com/nexixai/agentos/tenancy/drill"
)

// BackupNote is what a backup says of itself before its data, without encryption. Backups of the first
// releases have none.
type BackupNote struct {
	CreatedAt    time.Time `json:"created_at"`
	Organization string    `json:"organization"`
	ClusterID    string    `json:"cluster_id"`
	StackID      string    `json:"stack_id"` // the node that made it
	Version      string    `json:"version"`
	// SealKey is the fingerprint of the cluster's seal key, without which the backup can't be restored. It
	// is "" in an unencrypted backup of a node that didn't have the key.
	SealKey string `json:"seal_key,omitempty"`
	// FirstSealKey is the fingerprint of the cluster's first seal key, which relates the cluster to those
	// that were restored from it. SealKeys is the cluster's list of keys. Both are empty until the seal
	// key is replaced.
	FirstSealKey string        `json:"first_seal_key,omitempty"`
	SealKeys     trust.KeyList `json:"seal_keys,omitempty"`
	// Production says that the node belongs to production. A restore then leaves the seal key where it is.
	Production bool `json:"production,omitempty"`
	// ID tells a scheduled backup from one of the same name that a copy of the cluster has written.
	ID string `json:"id,omitempty"`
	// FileStore is the folder beside an incremental backup that holds its files.
	FileStore string `json:"file_store,omitempty"`
}

// openBackups opens the backup targets.
func (n *Node) openBackups() {
	o := backup.Options{
		Store: n.w.store, Commands: n.w.commands.backup, Backup: n.scheduledBackup, ClusterID: n.dir.id.ClusterID, StackID: n.dir.id.StackID, Logger: n.log.Named("backup"),
		Outbound: n.outboundFor(drill.Backups), CheckRoom: n.checkBackupRoom, Epoch: readStoreEpoch, Drill: n.drill() != nil,
		DataDir: n.dir.Path, FirstSealKey: n.firstSealKey,
		SealKeySince: func() time.Time { return n.sealKeys().Active().ActivatedAt },
		Archive: func(ctx context.Context, names []string, put func(string, []byte) error) error {
			return n.w.ledger.Archive(ctx, names, put) // which is opened later
		},
	}
	if seal := n.cluster.credentials.seal; seal != nil {
		o.Seal = n.guardSeal(seal)
	}
	n.w.backups = backup.New(o)
	n.down.close("backup targets", n.w.backups.Close)
	if members := n.cluster.members.Load(); members != nil {
		members.Subscribe(n.w.backups.Wake) // the seal key may have been replaced
	}
	n.w.metrics.Registry.MustRegister(backupMetrics{n.w.backups.States})
}

// scheduledScrubWait is how long a backup to a target waits for deleted data to leave the store's files.
const scheduledScrubWait = 5 * time.Minute

func (n *Node) scheduledBackup(ctx context.Context, request backup.Request) (*replica.Backup, error) {
	n.w.replica.AwaitScrub(ctx, scheduledScrubWait) // the backup warns if that wasn't enough
	return n.backup(ctx, request)
}

// backup returns a copy of the whole store, with a note.
func (n *Node) backup(ctx context.Context, request backup.Request) (*replica.Backup, error) {
	if err := n.checkSealed(ctx); err != nil {
		return nil, err
	}
	note := BackupNote{
		CreatedAt: time.Now().UTC().Truncate(time.Second), Organization: n.o.Organization, ClusterID: n.dir.id.ClusterID, StackID: n.dir.id.StackID,
		Version: n.o.Build.Version, SealKey: n.firstSealKey(), Production: n.dir.id.Production,
	}
	if note.ID = request.ID; request.Files != nil {
		note.FileStore = request.Files.Folder
	}

	record, err := n.storedCluster(ctx)
	if err != nil {
		return nil, err
	}

	copied, err := n.w.files.Backup(ctx, request, func(files replica.Patcher) (*replica.Backup, error) {
		return n.copyStore(ctx, note, record.SealKeys, files)
	})
	if err != nil {
		return nil, err
	}

	if err := n.encryptBackup(ctx, copied, record.SealKeys); err != nil {
		copied.Close()
		return nil, err
	}
	return copied, nil
}

// encryptBackup encrypts a copy of the store with the active key of a list, unless the previous release
// may still have to restore that copy. The store's version is read after the copy was made, so the copy
// can't have a higher one.
func (n *Node) encryptBackup(ctx context.Context, copied *replica.Backup, keys trust.KeyList) error {
	var isRequired bool
	err := n.w.store.View(ctx, storage.Read{Consistency: storage.Stale}, func(s storage.Snapshot) (err error) {
		isRequired, err = feature.EncryptedBackups.IsOn(s)
		return err
	})
	if err != nil || !isRequired {
		return err
	}

	if ring := n.cluster.credentials.seal; ring != nil {
		if key, found := ring.ActiveIn(keys); found {
			return copied.Encrypt(key)
		}
	}
	return fault.New(fault.Unavailable,
		"Cannot create a backup: this node lacks the seal key, which encrypts backups; use another node, or set "+
			"--seal-key-file to the cluster's seal key and restart this one.")
}

// copyStore returns a copy of the store, whose note names the active key of a list. It fails unless that
// key is still the active one in the copy.
func (n *Node) copyStore(
	ctx context.Context, note BackupNote, keys trust.KeyList, files replica.Patcher,
) (*replica.Backup, error) {
	active := keys.Active()
	if active.Generation != trust.FirstGeneration {
		note.FirstSealKey = keys[0].Fingerprint
		note.SealKey = active.Fingerprint
		note.SealKeys = keys.WithoutAnnounced()
	}

	raw, err := json.Marshal(note)
	if err != nil {
		return nil, err
	}
	copied, err := n.w.replica.Backup(ctx, raw, files)
	if err != nil {
		return nil, err
	}

	after, err := n.storedCluster(ctx)
	if err == nil && after.SealKeys.Active().Generation != active.Generation {
		err = fault.New(fault.Unavailable, "The seal key was replaced while the backup began; retry.").After(time.Second)
	}
	if err != nil {
		copied.Close()
		return nil, err
	}
	return copied, nil
}

// checkSealed returns an error if the node has another seal key than its cluster. Its backups would name that one, and no key would open them.
func (n *Node) checkSealed(ctx context.Context) error {
	seal := n.cluster.credentials.seal
	if seal == nil {
		return nil
	}
	if ours, err := n.sealsCluster(ctx, seal); err != nil || ours {
		return err
	}
	return fault.New(fault.Unavailable,
		"Cannot create a backup: this node has the wrong seal key; set --seal-key-file to the cluster's seal key and "+
			"restart the node.")
}

// sealsCluster reports whether a ring has the cluster's active seal key.
func (n *Node) sealsCluster(ctx context.Context, ring *trust.Keyring) (bool, error) {
	record, err := n.storedCluster(ctx)
	if err != nil {
		return false, err
	}
	if len(record.SealKeys) > 0 {
		return ring.Holds(record.SealKeys.Active().Generation), nil
	}

	_, err = ring.Open(cluster.SealedCA, record.CAKey) // the record has no fingerprint of the first key yet
	return err == nil, nil
}

// storedCluster reads the cluster's record from this node's store, which the member cache may lag behind.
func (n *Node) storedCluster(ctx context.Context) (record registry.Cluster, err error) {
	err = n.w.store.View(ctx, storage.Read{Consistency: storage.Stale}, func(s storage.Snapshot) (err error) {
		record, err = registry.GetCluster(s)
		return err
	})
	return record, err
}

// firstSealKey returns the fingerprint of the cluster's first seal key, or "" if this node doesn't know it.
func (n *Node) firstSealKey() string {
	if keys := n.sealKeys(); len(keys) > 0 {
		return keys[0].Fingerprint
	}
	if n.cluster.credentials.seal == nil {
		return ""
	}

	key, _ := n.cluster.credentials.seal.Active()
	return key.Fingerprint()
}

// backupMetrics exports the state of the backup targets.
type backupMetrics struct{ states func() []backup.State }

var (
	backupLast     = backupMetric("last_success_timestamp_seconds", "Unix time of the last verified backup, or of the target's creation if there is none yet.")
	backupInterval = backupMetric("interval_seconds", "Configured interval between backups.")
	backupConflict = backupMetric("conflict", "1 if the target is paused because a copy of the cluster has written to it.")
	backupFailures = backupMetric("failures_total", "Backups that this node has failed to write.")
)

func backupMetric(name, help string) *prometheus.Desc {
	return prometheus.NewDesc(prometheus.BuildFQName(metric.Namespace, "backup", name), help, []string{"target"}, nil)
}

// Describe implements prometheus.Collector.
func (backupMetrics) Describe(out chan<- *prometheus.Desc) {
	out <- backupLast
	out <- backupInterval
	out <- backupFailures
	out <- backupConflict
}

// Collect implements prometheus.Collector.
func (m backupMetrics) Collect(out chan<- prometheus.Metric) {
	for _, s := range m.states() {
		conflict := 0.0
		if s.Conflict {
			conflict = 1
		}
		out <- prometheus.MustNewConstMetric(backupConflict, prometheus.GaugeValue, conflict, s.Name)
		out <- prometheus.MustNewConstMetric(backupLast, prometheus.GaugeValue, float64(s.Last.Unix()), s.Name)
		out <- prometheus.MustNewConstMetric(backupInterval, prometheus.GaugeValue, s.Interval.Seconds(), s.Name)
		out <- prometheus.MustNewConstMetric(backupFailures, prometheus.CounterValue, float64(s.Failures), s.Name)
	}
}
