// Package table keeps sorted, immutable files of keys and values in a directory. They are Pebble's
// sstables, used without a database: each part has a checksum, and removing a file erases its data.
// Nothing is synced, so the files must hold only derived data.
package table

import (
	"bufio"
	"context"
	"errors"
	"io/fs"
	"iter"

	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Dir is a directory of tables. It is safe for concurrent use.
type Dir struct {
	fs   vfs.FS
	path string
}

// NewDir returns the directory at path, which the first write creates. With an empty path, the tables
// are kept in memory.
func NewDir(path string) *Dir {
	if path == "" {
		return &Dir{fs: vfs.NewMem(), path: "tables"}
	}

	return &Dir{fs: vfs.Default, path: path}
}

// List returns the names of all files.
func (d *Dir) List() ([]string, error) {
	names, err := d.fs.List(d.path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}

	return names, err
}

// Remove removes a file, if it exists. Those who have opened it can go on reading.
func (d *Dir) Remove(name string) error {
	err := d.fs.Remove(d.fs.PathJoin(d.path, name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}

	return err
}

// Rename gives a file another name.
func (d *Dir) Rename(from, to string) error {
	return d.fs.Rename(d.fs.PathJoin(d.path, from), d.fs.PathJoin(d.path, to))
}

// Write creates a table of rows, whose keys must ascend. It leaves no file if it fails.
func (d *Dir) Write(name string, rows iter.Seq2[[]byte, []byte]) error {
	if err := d.fs.MkdirAll(d.path, 0o700); err != nil {
		return err
	}
	file, err := d.fs.Create(d.fs.PathJoin(d.path, name), vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}

	out := unsynced{bufio.NewWriterSize(file, 64<<10)}
	w := sstable.NewWriter(out, sstable.WriterOptions{
		TableFormat: sstable.TableFormatPebblev6, // the first whose footer has a checksum
		Compression: sstable.NoCompression,
	})
	for key, value := range rows {
		if err = w.Set(key, value); err != nil {
			break
		}
	}

	if err := errors.Join(err, w.Close(), out.buffer.Flush(), file.Close()); err != nil {
		return errors.Join(err, d.Remove(name))
	}

	return nil
}

// unsynced is an objstorage.Writable that leaves flushing and closing to Dir.Write.
type unsynced struct{ buffer *bufio.Writer }

// Write implements objstorage.Writable. The buffer keeps the first error for its Flush.
func (u unsynced) Write(p []byte) error {
	_, _ = u.buffer.Write(p)
	return nil
}

// Finish implements objstorage.Writable.
func (unsynced) Finish() error { return nil }

// Abort implements objstorage.Writable.
func (unsynced) Abort() {}

// Table is an open file. It is not safe for concurrent use.
type Table struct {
	reader  *sstable.Reader
	rows    sstable.Iterator
	buffers block.BufferPool
}

// Open opens a table, which must be closed.
func (d *Dir) Open(name string) (*Table, error) {
	file, err := d.fs.Open(d.fs.PathJoin(d.path, name))
	if err != nil {
		return nil, err
	}
	readable, err := sstable.NewSimpleReadable(file)
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}

	t := new(Table)
	t.reader, err = sstable.NewReader(context.Background(), readable, sstable.ReaderOptions{})
	if err != nil {
		return nil, errors.Join(err, readable.Close())
	}

	t.buffers.Init(4)
	t.rows, err = t.reader.NewPointIter(context.Background(), sstable.IterOptions{
		Env:            sstable.ReadEnv{Block: block.ReadEnv{BufferPool: &t.buffers}},
		ReaderProvider: sstable.MakeTrivialReaderProvider(t.reader),
	})
	if err != nil {
		return nil, errors.Join(err, t.reader.Close())
	}

	return t, nil
}

// Scan calls visit with each row, beginning at the key from, until visit returns false. The key and the
// value are valid only during the call.
func (t *Table) Scan(from []byte, visit func(key, value []byte) bool) error {
	for row := t.rows.SeekGE(from, 0); row != nil; row = t.rows.Next() {
		value, _, err := row.Value(nil)
		if err != nil || !visit(row.K.UserKey, value) {
			return err
		}
	}

	return t.rows.Error()
}

// Close closes the file. Scan has returned any error of reading it.
func (t *Table) Close() {
	_ = t.rows.Close()
	t.buffers.Release()
	_ = t.reader.Close()
}
