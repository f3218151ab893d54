package replica

import (
	"archive/tar"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"sort"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// A state is transferred as a tar archive of its files, followed by the file SUMS with a checksum for each. Its lines have a
// fixed length per file name, so that the total size is known before any data is read.
const (
	sumsName = "SUMS"
	maxSums  = 16 << 20 // bytes
)

func sumsLine(sum uint32, name string) string { return fmt.Sprintf("%08x %s\n", sum, name) }

func padded(n int64) int64 { return (n + 511) / 512 * 512 }

// archive is a stream of a directory.
type archive struct {
	*io.PipeReader
	size int64
	done chan struct{}
	end  []func() // called by Close
}

// Close stops the stream and releases the directory.
func (a *archive) Close() error {
	err := a.PipeReader.Close()
	<-a.done
	for _, end := range a.end {
		end()
	}
	a.end = nil
	return err
}

// archiveEntry is one file of an archive.
type archiveEntry struct {
	name  string
	size  int64
	write func(io.Writer) error
}

// pack returns a stream of the files in dir, which must not change meanwhile, and of the patches.
func pack(fs vfs.FS, dir string, patches []Patch) (*archive, error) {
	names, err := fs.List(dir)
	if err != nil {
		return nil, err
	}
	sort.Strings(names)
	var entries []archiveEntry
	for _, name := range names {
		path := fs.PathJoin(dir, name)
		info, err := fs.Stat(path)
		if err != nil {
			return nil, err
		}
		entries = append(entries, archiveEntry{name, info.Size(), func(w io.Writer) error {
			f, err := fs.Open(path)
			if err != nil {
				return err
			}
			_, err = io.Copy(w, f)
			return errors.Join(err, f.Close())
		}})
	}
	for i, p := range patches {
		entries = append(entries, p.entry(i))
	}
	var size, sums int64
	for _, e := range entries {
		size += 512 + padded(e.size)
		sums += int64(len(sumsLine(0, e.name)))
	}
	size += 512 + padded(sums) + 1024
	r, w := io.Pipe()
	a := &archive{PipeReader: r, size: size, done: make(chan struct{})}
	go func() {
		defer close(a.done)
		_ = w.CloseWithError(writeArchive(w, entries))
	}()
	return a, nil
}

func writeArchive(w io.Writer, entries []archiveEntry) error {
	t := tar.NewWriter(w)
	var sums strings.Builder
	for _, e := range entries {
		if err := t.WriteHeader(&tar.Header{Name: e.name, Mode: 0o600, Size: e.size, Format: tar.FormatUSTAR}); err != nil {
			return err
		}
		sum := crc32.New(castagnoli)
		if err := e.write(io.MultiWriter(t, sum)); err != nil {
			return err
		}
		if err := t.Flush(); err != nil { // also if it was shorter than announced
			return fmt.Errorf("storage: failed to send file %s: %w", e.name, err)
		}
		sums.WriteString(sumsLine(sum.Sum32(), e.name))
	}
	if err := t.WriteHeader(&tar.Header{Name: sumsName, Mode: 0o600, Size: int64(sums.Len()), Format: tar.FormatUSTAR}); err != nil {
		return err
	}
	if _, err := io.WriteString(t, sums.String()); err != nil {
		return err
	}
	return t.Close()
}

// archiveReader reads the files of an archive in turn, and verifies their checksums after the last.
type archiveReader struct {
	tar  *tar.Reader
	name string // of the current file; sumsName at the end
	sum  hash.Hash32
	sums strings.Builder
}

// readArchive returns a reader at the first file.
func readArchive(r io.Reader) (*archiveReader, error) {
	a := &archiveReader{tar: tar.NewReader(r), sum: crc32.New(castagnoli)}
	return a, a.next()
}

// Read reads from the current file.
func (a *archiveReader) Read(b []byte) (int, error) { return io.TeeReader(a.tar, a.sum).Read(b) }

// next skips the rest of the current file.
func (a *archiveReader) next() error {
	if a.name != "" {
		if _, err := io.Copy(io.Discard, a); err != nil {
			return err
		}
		a.sums.WriteString(sumsLine(a.sum.Sum32(), a.name))
		a.sum.Reset()
	}
	h, err := a.tar.Next()
	if err != nil {
		return fmt.Errorf("storage: the received snapshot is truncated: %w", err)
	}
	switch a.name = h.Name; {
	case a.name == "" || a.name == "." || a.name == ".." || strings.ContainsAny(a.name, "/\\\n"):
		return fmt.Errorf("%w: invalid file %q in the received snapshot", ErrDamaged, a.name)
	case a.sums.Len() > maxSums:
		return fmt.Errorf("%w: the received snapshot has too many files", ErrDamaged)
	case a.name != sumsName:
		return nil
	}
	want, err := io.ReadAll(io.LimitReader(a.tar, maxSums))
	if err == nil && string(want) != a.sums.String() {
		err = fmt.Errorf("%w: checksum mismatch in the received snapshot", ErrDamaged)
	}
	return err
}

// unpackState writes the files before the first patch to dir, and syncs files and directories.
func (a *archiveReader) unpackState(fs vfs.FS, dir string) error {
	if err := fs.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	for a.name != sumsName && !a.atPatch() {
		if err := writeFile(fs, fs.PathJoin(dir, a.name), a); err != nil {
			return err
		}
		if err := a.next(); err != nil {
			return err
		}
	}
	d := directory{fs: fs}
	return errors.Join(d.sync(dir), d.sync(fs.PathDir(dir)))
}

// unpack writes the files of an archive without patches to dir, and verifies their checksums.
func unpack(fs vfs.FS, dir string, r io.Reader) error {
	a, err := readArchive(r)
	if err == nil {
		err = a.unpackState(fs, dir)
	}
	if err == nil {
		err = a.patches(refusePatch)
	}
	if err == nil {
		_, err = io.Copy(io.Discard, r)
	}
	return err
}

func writeFile(fs vfs.FS, path string, r io.Reader) error {
	f, err := fs.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, r)
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}
