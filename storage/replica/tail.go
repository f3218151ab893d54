package replica

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// tail records, next to the log, how far the log extends. If the last record of a write-ahead log is unreadable, the engine
// assumes that a crash has cut it short; but if a bit has flipped after the record was acknowledged, the end of the log is
// lost. The mark is written after each sync and not synced itself, so after a power failure it may lag behind the log, but is
// never ahead of it. Before entries are deliberately removed from the end of the log, the mark is lowered durably.
//
//	crc(4) index(8)
type tail struct {
	f vfs.File
	b [12]byte
}

// tailName is the mark's file in the log directory. An operator who accepts the loss of the log's end removes it.
const tailName = "TAIL"

// openTail opens the mark, or creates it. seen is 0 if it contains nothing valid.
func openTail(files vfs.FS, path string) (t *tail, seen uint64, err error) {
	f, err := files.OpenReadWrite(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return nil, 0, err
	}
	t = &tail{f: f}
	if n, err := f.ReadAt(t.b[:], 0); err != nil && !errors.Is(err, io.EOF) {
		return nil, 0, errors.Join(err, f.Close())
	} else if n == len(t.b) && binary.BigEndian.Uint32(t.b[:]) == crc32.Checksum(t.b[4:], castagnoli) {
		seen = binary.BigEndian.Uint64(t.b[4:])
	}
	return t, seen, nil
}

// put records that the log extends to index.
func (t *tail) put(index uint64) error {
	binary.BigEndian.PutUint64(t.b[4:], index)
	binary.BigEndian.PutUint32(t.b[:], crc32.Checksum(t.b[4:], castagnoli))
	_, err := t.f.WriteAt(t.b[:], 0)
	return err
}

// lower durably records that the log may end at index, before it is truncated.
func (t *tail) lower(index uint64) error {
	if err := t.put(index); err != nil {
		return err
	}
	return t.f.Sync()
}

func (t *tail) close() error { return t.f.Close() }

// errShortened returns the error for a log that ends before its last acknowledged entry.
func errShortened(l *logStore) error {
	return fmt.Errorf("%w: the last record in file %s is unreadable (the log ends at entry %d, expected %d); to start "+
		"without the lost entries, remove the file log/%s",
		ErrLogLost, l.newest, l.last, l.seen, tailName)
}
