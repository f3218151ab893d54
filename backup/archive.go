package backup

import (
	"bytes"
	"context"
	"errors"
	"io"
)

// Archiver adds files to a target that outlast its backups. names are the files that are there, and
// a new one's name must begin with "agentos-".
type Archiver func(ctx context.Context, names []string, put func(name string, content []byte) error) error

// archive lets the Archiver write to a place.
func (t *Targets) archive(ctx context.Context, at place) error {
	if t.o.Archive == nil {
		return nil
	}
	listing, cancel := context.WithTimeout(ctx, stall)
	defer cancel()
	names, err := at.list(listing)
	if err != nil {
		return err
	}
	return t.o.Archive(ctx, names, func(name string, content []byte) error {
		ctx, cancel := context.WithTimeout(ctx, stall)
		defer cancel()
		return putBytes(ctx, at, name, content)
	})
}

// putBytes stores a file, and compares what is read back.
func putBytes(ctx context.Context, at place, name string, content []byte) error {
	return at.put(ctx, name, bytes.NewReader(content), int64(len(content)), func(stored io.Reader) error {
		if got, err := io.ReadAll(stored); err != nil || !bytes.Equal(got, content) {
			return errors.Join(errors.New("what was written is read differently"), err)
		}
		return nil
	})
}
