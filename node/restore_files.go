package node

import (
	"context"
	"io"

	"github.com/nexixai/agentos/agent/bucket"
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/backup"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/replica"
)

// BackupFiles says how to restore or verify the files that the backup's cluster kept in a file bucket.
type BackupFiles struct {
	// Bucket becomes the new cluster's file bucket, and receives the files. If it is nil, the store does.
	Bucket *client.BackupS3
	// AllowIncomplete accepts a backup that lacks files. They are read from the old cluster's file
	// bucket, and deleted if they aren't there.
	AllowIncomplete bool
	// Open opens the file "agentos-"+blobID in the folder BackupNote.FileStore, or returns
	// fs.ErrNotExist. An incremental backup needs it. It is called concurrently.
	Open func(ctx context.Context, blobID string) (io.ReadCloser, error)
	// Progress, unless nil, is told how many bytes of files are done.
	Progress func(done, total int64)
}

// options returns those for reading the backup that has this note.
func (f BackupFiles) options(note *BackupNote, seal *trust.Keyring) (bucket.RestoreOptions, error) {
	o := bucket.RestoreOptions{Seal: seal, Progress: f.Progress}
	if note == nil || note.FileStore == "" {
		return o, nil
	}
	if o.OpenFile = f.Open; f.Open == nil {
		return o, &FieldError{"BackupFiles.Open", "must be set for an incremental backup", "its files are in " + note.FileStore}
	}
	return o, nil
}

// newRestorer returns what restores the files for the node's new cluster.
func (n *Node) newRestorer(ctx context.Context, f BackupFiles, note *BackupNote, seal *trust.Keyring) (*bucket.Restorer, error) {
	o, err := f.options(note, seal)
	if err == nil && (f.Bucket != nil || f.AllowIncomplete) {
		err = n.loadOutbound()
	}
	if err != nil {
		return nil, err
	}
	o.ClusterID, o.Outbound, o.AllowIncomplete = n.dir.id.ClusterID, n.w.outbound, f.AllowIncomplete
	if b := f.Bucket; b != nil {
		o.Into = &backup.S3{
			Endpoint: b.Endpoint, Region: b.Region, Bucket: b.Bucket, Prefix: b.Prefix, AccessKeyID: b.AccessKeyID,
			SecretKey: b.SecretKey, SessionToken: b.SessionToken, Credentials: b.Credentials,
			Encryption: b.Encryption, KMSKeyID: b.KMSKeyID,
		}
	}
	return bucket.NewRestorer(ctx, o)
}

// restoreStore creates a store from a backup, if this binary supports its version.
func (n *Node) restoreStore(
	ctx context.Context, o replica.Options, stackID string, from io.Reader, files *bucket.Restorer,
) (index uint64, err error) {
	return replica.Restore(o, from, func(tx storage.Tx, patches replica.Values) error {
		if err := readable(tx, stackID, n.o.StoreVersion); err != nil {
			return err
		}
		return file.Restore(ctx, files, tx, patches)
	})
}

// MissingFiles names the files that a backup lacks, as TENANT/FILE.
type MissingFiles struct {
	Files []string `json:"files"`
	// Reason is the error of one of them.
	Reason string `json:"reason"`
	// Lost says that their objects are missing or damaged. Otherwise the old bucket may still have some.
	Lost bool `json:"lost"`
}

func missingFiles(r *bucket.Restorer) *MissingFiles {
	if r.Missing == nil {
		return nil
	}
	return &MissingFiles{Files: r.Missing.Files, Reason: r.Missing.Reason, Lost: r.Missing.Lost}
}
