package backup

import (
	"context"
	"encoding/json"
	"fmt"
	"io"

	"github.com/nexixai/agentos/storage/replica"
)

// A sidecar is a file that has a backup's name and one of these suffixes. It is written before the
// backup appears, and deleted after it.
const (
	missingSuffix  = ".missing.json" // a Missing, for an incomplete backup
	manifestSuffix = ".files.json"   // a manifest, for an incremental backup
	// maxSidecar is the largest size of one, in bytes: that of some ten million files.
	maxSidecar = 512 << 20
)

// A manifest lists the copies in the FileStore to which a backup refers.
type manifest struct {
	Blobs []string `json:"blobs"`
}

func putJSON[T any](ctx context.Context, at place, name string, v *T) error {
	raw, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return putBytes(ctx, at, name, raw)
}

func readJSON[T any](ctx context.Context, at place, name string, v *T) error {
	f, err := at.open(ctx, name)
	if err == nil {
		defer f.Close()
		err = json.NewDecoder(io.LimitReader(f, maxSidecar)).Decode(v)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

// note is what this package reads of a node.BackupNote.
type note struct {
	ID        string `json:"id"`
	ClusterID string `json:"cluster_id"`
	SealKey   string `json:"seal_key"`
	FileStore string `json:"file_store"`
	// FirstSealKey is "" if SealKey is the cluster's first.
	FirstSealKey string `json:"first_seal_key"`
}

// readNote returns the note of a stored backup. It is empty if the backup has none.
func readNote(ctx context.Context, at place, name string) (n note, err error) {
	f, err := at.open(ctx, name)
	if err != nil {
		return n, err
	}
	defer f.Close()
	about, _, err := replica.ReadAbout(f)
	if err == nil && about != nil {
		err = json.Unmarshal(about, &n)
	}
	return n, err
}
