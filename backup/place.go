package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/nexixai/agentos/internal/durable"
)

// place is where the backups of a target are.
type place interface {
	// check returns why nothing can be stored there, if that shows without storing a backup.
	check(ctx context.Context) error
	// put stores size bytes under a name that appears only when all of them are there, and reads them
	// back for check. A file that can't be read back stays, and the error is errUnchecked.
	put(ctx context.Context, name string, r io.Reader, size int64, check func(io.Reader) error) error
	// open opens a file, list returns the names of all, and delete removes one.
	open(ctx context.Context, name string) (io.ReadCloser, error)
	list(ctx context.Context) ([]string, error)
	delete(ctx context.Context, name string) error
	// folder returns a place below this one.
	folder(name string) place
}

// errUnchecked means that reading a file back failed, which says nothing about the file.
var errUnchecked = errors.New("the saved file could not be read back")

// readBack calls check with a stored file. If the reading failed, the error is errUnchecked.
func readBack(ctx context.Context, at place, name string, check func(io.Reader) error) error {
	f, err := at.open(ctx, name)
	if err == nil {
		defer f.Close()
		r := &errorReader{Reader: f}
		wrong := check(r)
		if err = cmp.Or(context.Cause(ctx), r.err); wrong == nil || err == nil {
			return wrong
		}
	}
	return fmt.Errorf("failed to verify %s: %w: %w", strings.TrimSuffix(name, unfinished), errUnchecked, inWords(err))
}

// errorReader remembers the error of a read. A check can't tell a broken connection from a short file.
type errorReader struct {
	io.Reader
	err error
}

func (r *errorReader) Read(b []byte) (int, error) {
	n, err := r.Reader.Read(b)
	if err != nil && err != io.EOF {
		r.err = err
	}
	return n, err
}

// directory is a directory of the machine. It has to exist: if the disk that belongs there isn't mounted, backups must not fill another.
type directory string

const unfinished = ".partial"

func (d directory) check(context.Context) error {
	f, err := os.CreateTemp(string(d), ".agentos-*"+unfinished)
	if failed, ok := errors.AsType[*fs.PathError](err); ok {
		return failed.Err // without the name of that file
	}
	if err != nil {
		return err
	}
	return errors.Join(f.Close(), os.Remove(f.Name()))
}

func (d directory) put(ctx context.Context, name string, r io.Reader, size int64, check func(io.Reader) error) (err error) {
	if strings.HasSuffix(name, ".backup") { // only this target's: those of another may be in progress
		d.clear(name[:strings.LastIndexByte(name, '-')+1] + "*.backup")
	}
	final := filepath.Join(string(d), name)
	f, err := durable.Begin(final + unfinished)
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			_ = os.Remove(f.Name())
		}
	}()

	n, err := io.Copy(f, r)
	if err == nil && n != size {
		err = fmt.Errorf("incomplete write: %d of %d bytes", n, size)
	}
	if err = errors.Join(err, durable.Close(f)); err != nil {
		return err
	}

	checked := readBack(ctx, d, name+unfinished, check)
	if checked != nil && !errors.Is(checked, errUnchecked) {
		return checked
	}
	if err := durable.Rename(f.Name(), final); err != nil {
		return err
	}
	return checked
}

func (d directory) folder(name string) place { return directory(filepath.Join(string(d), name)) }

// clear removes what a killed node has left of the files that match a pattern.
func (d directory) clear(pattern string) {
	left, _ := filepath.Glob(filepath.Join(string(d), pattern+unfinished))
	for _, name := range left {
		_ = os.Remove(name)
	}
}

func (d directory) open(_ context.Context, name string) (io.ReadCloser, error) {
	return os.Open(filepath.Join(string(d), name))
}

func (d directory) list(context.Context) (names []string, err error) {
	entries, err := os.ReadDir(string(d))
	for _, e := range entries {
		if e.Type().IsRegular() && !strings.HasSuffix(e.Name(), unfinished) {
			names = append(names, e.Name())
		}
	}
	return names, err
}

func (d directory) delete(_ context.Context, name string) error {
	err := os.Remove(filepath.Join(string(d), name))
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return err
}
