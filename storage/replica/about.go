package replica

import (
	"archive/tar"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"

	"github.com/cockroachdb/pebble/v2/vfs"
)

const (
	// aboutName is the file in a backup that holds its note. It sorts before the files of the engine, which leaves it alone, as do releases
	// that don't know it.
	aboutName = "0-about"
	maxAbout  = 64 << 10
)

// packAbout is pack with a note as the first file; there is none if about is nil.
func packAbout(fs vfs.FS, dir string, about []byte, patches []Patch) (*archive, error) {
	if about != nil {
		if len(about) > maxAbout {
			return nil, fmt.Errorf("storage: backup metadata of %d bytes exceeds the limit of %d", len(about), maxAbout)
		}
		if err := writeFile(fs, fs.PathJoin(dir, aboutName), bytes.NewReader(about)); err != nil {
			return nil, err
		}
	}
	return pack(fs, dir, patches)
}

// ReadAbout returns the note of a backup, or nil if it has none, and a reader of the whole backup for Decrypt.
func ReadAbout(backup io.Reader) (about []byte, whole io.Reader, err error) {
	var read bytes.Buffer
	t := tar.NewReader(io.TeeReader(io.LimitReader(backup, 2*maxAbout), &read))
	h, err := t.Next()
	if err == nil && h.Name == aboutName && h.Size <= maxAbout {
		about, err = io.ReadAll(t)
	}
	if err != nil {
		return nil, nil, unusable(err)
	}
	return about, io.MultiReader(&read, backup), nil
}

// Inspect reads a backup, compares the checksums of all its files, and visits the values of its patches. Of
// an encrypted backup, it visits only Backup.Readable. The error is ErrBackup if it is damaged or cut short.
func Inspect(backup io.Reader, visit func(key string, value []byte) error) error {
	a, err := readArchive(backup)
	if err == nil {
		err = a.patches(visit)
	}
	if err != nil {
		return unusable(err)
	}
	if _, err = a.tar.Next(); errors.Is(err, io.EOF) {
		return nil
	}
	return unusable(cmp.Or(err, fmt.Errorf("%w: the backup has unexpected files after its checksums", ErrDamaged)))
}
