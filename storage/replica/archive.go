package replica

import (
	"archive/tar"
	"errors"
	"fmt"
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
			return fmt.Errorf("storage: sending %s: %w", e.name, err)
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

// unpack writes the files of an archive to dir, verifies their checksums, and syncs files and directories.
func unpack(fs vfs.FS, dir string, r io.Reader) error {
	if err := fs.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	t := tar.NewReader(r)
	var got strings.Builder
	whole := false
	for !whole {
		h, err := t.Next()
		if err != nil {
			return fmt.Errorf("storage: the received state is cut short: %w", err)
		}
		if h.Name == sumsName {
			want, err := io.ReadAll(io.LimitReader(t, maxSums))
			if err != nil {
				return err
			}
			if string(want) != got.String() {
				return fmt.Errorf("%w: the received state has wrong checksums", ErrDamaged)
			}
			whole = true
			continue
		}
		if h.Name == "" || h.Name != fs.PathBase(h.Name) || h.Name == "." || h.Name == ".." || strings.ContainsAny(h.Name, "/\\\n") {
			return fmt.Errorf("%w: the received state names a file %q", ErrDamaged, h.Name)
		}
		sum, err := writeFile(fs, fs.PathJoin(dir, h.Name), t)
		if err != nil {
			return err
		}
		got.WriteString(sumsLine(sum, h.Name))
	}
	if _, err := io.Copy(io.Discard, r); err != nil {
		return err
	}
	d := directory{fs: fs}
	return errors.Join(d.sync(dir), d.sync(fs.PathDir(dir)))
}

func writeFile(fs vfs.FS, path string, r io.Reader) (uint32, error) {
	f, err := fs.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return 0, err
	}
	sum := crc32.New(castagnoli)
	_, err = io.Copy(f, io.TeeReader(r, sum))
	if err == nil {
		err = f.Sync()
	}
	return sum.Sum32(), errors.Join(err, f.Close())
}
