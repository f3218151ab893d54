package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/durable"
)

// namePrefix begins the name of everything that a place lists.
const namePrefix = "agentos-"

// A FileStore is the folder in which an incremental target keeps one copy of each file. Copies are
// named by blob id, and never change. A value serves one backup.
type FileStore struct {
	// Folder is its name, beside the target's backups.
	Folder string

	at        place
	checkRoom func(size int64) error
	stored    map[string]bool // before this backup
	used      []string
}

func folderName(clusterID, target string) string {
	return namePrefix + clusterID + "-" + target + ".files"
}

// openFileStore creates the target's folder if need be, and lists it. A copy that the listing omits
// is only stored again.
func (j *job) openFileStore(ctx context.Context) (*FileStore, error) {
	f := &FileStore{Folder: folderName(j.o.ClusterID, j.target.Name), checkRoom: j.checkRoom, stored: map[string]bool{}}
	f.at = j.at.folder(f.Folder)
	if d, ok := f.at.(directory); ok {
		if err := durable.Mkdir(string(d), 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
			return nil, err
		}
		d.clear("*")
	}
	names, err := f.at.list(ctx)
	for _, name := range names {
		if blobID, ours := strings.CutPrefix(name, namePrefix); ours {
			f.stored[blobID] = true
		}
	}
	return f, err
}

// Use records that the backup refers to a blob, and reports whether its copy is stored already.
func (f *FileStore) Use(blobID string) (stored bool) {
	f.used = append(f.used, blobID)
	return f.stored[blobID]
}

// Put stores the copy of a blob, and reads it back. It is safe for concurrent use.
func (f *FileStore) Put(ctx context.Context, blobID string, content []byte) error {
	if err := f.checkRoom(int64(len(content))); err != nil {
		return err
	}
	err := putBytes(ctx, f.at, namePrefix+blobID, content)
	if errors.Is(err, errUnchecked) { // the next backup would rely on it
		return errors.Join(fmt.Errorf("failed to verify backup file %s: it could not be read after writing",
			filepath.Join(f.Folder, namePrefix+blobID)),
			f.at.delete(ctx, namePrefix+blobID))
	}
	return err
}

// pruneFiles deletes the copies to which none of the backups refers. It deletes nothing unless it
// knows what each of them needs.
func (j *job) pruneFiles(ctx context.Context, backups []string) error {
	f, err := j.openFileStore(ctx)
	if err != nil {
		return err
	}
	for _, name := range backups {
		var m manifest
		if err = readJSON(ctx, j.at, name+manifestSuffix, &m); errors.Is(err, fs.ErrNotExist) {
			if n, unread := readNote(ctx, j.at, name); unread == nil && n.FileStore == "" {
				continue // it is self-contained
			}
		}
		if err != nil {
			return err
		}
		for _, blobID := range m.Blobs {
			delete(f.stored, blobID)
		}
	}
	for _, blobID := range slices.Sorted(maps.Keys(f.stored)) {
		if err := cmp.Or(ctx.Err(), f.at.delete(ctx, namePrefix+blobID)); err != nil {
			return err
		}
	}
	return nil
}
