package machine

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/nexixai/agentos/internal/durable"
	"github.com/nexixai/agentos/internal/secret"
)

// maxFile limits the size of a file that is read, in bytes.
const maxFile = 1 << 20

// ErrIrregular is returned for a link, and for anything else that is no regular file.
var ErrIrregular = errors.New("must be a regular file, without links in its path")

// Readers says who may read a file.
type Readers bool

// The node's user can read a file for the Node, but none for the Operator.
const (
	Node     Readers = true
	Operator Readers = false
)

// Path returns the absolute path of a file of the configuration directory.
func (m *Machine) Path(name string) string { return filepath.Join(m.Dir, name) }

// PathOf returns the absolute path in a setting's value, or "" if the value names a command, a
// credential, or a path that depends on the node's working directory.
func PathOf(value string) string {
	source, err := secret.Parse(value)
	if err != nil || strings.HasPrefix(value, "credential:") || !filepath.IsAbs(source.Path) {
		return ""
	}
	return filepath.Clean(source.Path)
}

// NameOf returns the name of the file in a setting's value if it is below the configuration directory,
// and otherwise "".
func (m *Machine) NameOf(value string) string {
	name, err := filepath.Rel(m.Dir, PathOf(value))
	if err != nil || name == "." || !filepath.IsLocal(name) {
		return ""
	}
	return name
}

// inspect describes a regular file, and fails if it or one of its directories is a link.
func (m *Machine) inspect(root *os.Root, name string) (fs.FileInfo, error) {
	for dir := filepath.Dir(name); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if info, err := root.Lstat(dir); err == nil && !info.IsDir() {
			return nil, fmt.Errorf("%s %w", m.Path(name), ErrIrregular)
		}
	}

	info, err := root.Lstat(name)
	if err == nil && !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s %w", m.Path(name), ErrIrregular)
	}
	return info, err
}

// Read returns the content of a file of the configuration directory.
func (m *Machine) Read(name string) ([]byte, error) {
	root, err := os.OpenRoot(m.Dir)
	if err != nil {
		return nil, err
	}
	defer root.Close()

	info, err := m.inspect(root, name)
	if err != nil {
		return nil, err
	}
	if info.Size() > maxFile {
		return nil, fmt.Errorf("%s must have at most %d bytes", m.Path(name), maxFile)
	}
	return root.ReadFile(name)
}

// Has reports whether anything has this name in the configuration directory.
func (m *Machine) Has(name string) bool {
	_, err := os.Lstat(m.Path(name))
	return err == nil
}

// Write replaces a file of the configuration directory atomically, unless it has this content and
// the right owner and mode already.
func (m *Machine) Write(name string, data []byte, readers Readers) error {
	root, err := m.openDirs(filepath.Dir(name))
	if err != nil {
		return fmt.Errorf("failed to create the directory of %s: %w", m.Path(name), err)
	}
	defer root.Close()

	old, err := m.inspect(root, name)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	wanted := m.rightsFor(root, old, readers)
	if old != nil {
		if text, err := root.ReadFile(name); err == nil && bytes.Equal(text, data) {
			wanted.mode &^= 0o007 // of a key that the user has put there
			if wanted.heldBy(old) {
				return nil
			}
		}
	}

	m.Changed = true
	if err := durable.ReplaceIn(root, name, data, wanted.mode, wanted.owner, wanted.group); err != nil {
		return fmt.Errorf("failed to write %s: %w", m.Path(name), err)
	}
	return nil
}

// Remove deletes a file of the configuration directory.
func (m *Machine) Remove(name string) error {
	if err := os.Remove(m.Path(name)); err != nil {
		return err
	}

	m.Changed = true
	return durable.SyncDir(filepath.Dir(m.Path(name)))
}

// Ensure writes what generate returns, unless the file exists. Other users lose access to an existing one.
func (m *Machine) Ensure(name string, readers Readers, generate func() ([]byte, error)) error {
	data, err := m.Read(name)
	if errors.Is(err, fs.ErrNotExist) {
		data, err = generate()
	}
	if err != nil {
		return err
	}
	return m.Write(name, data, readers)
}

// openDirs creates the configuration directory and the directory dir below it, and opens the former.
func (m *Machine) openDirs(dir string) (*os.Root, error) {
	_, err := os.Stat(m.Dir)
	isNew := errors.Is(err, fs.ErrNotExist)

	if err := durable.MkdirAll(m.Dir, 0o700); err != nil {
		return nil, err
	}
	root, err := os.OpenRoot(m.Dir)
	if err != nil {
		return nil, err
	}

	err = m.makeDirs(root, dir)
	for ; err == nil && dir != "."; dir = filepath.Dir(dir) {
		err = m.share(root, dir)
	}
	if err == nil && isNew {
		err = m.share(root, ".")
	}
	if err != nil {
		return nil, errors.Join(err, root.Close())
	}
	return root, nil
}

// makeDirs creates a directory and its parents. They belong to the same user as a new file.
func (m *Machine) makeDirs(root *os.Root, dir string) error {
	if _, err := root.Stat(dir); !errors.Is(err, fs.ErrNotExist) || dir == "." {
		return err
	}
	if err := m.makeDirs(root, filepath.Dir(dir)); err != nil {
		return err
	}

	wanted := m.rightsFor(root, nil, Node)
	return durable.MkdirIn(root, dir, 0o700, wanted.owner, wanted.group)
}

// share lets the node's user enter a directory.
func (m *Machine) share(root *os.Root, dir string) error {
	info, err := root.Lstat(dir)
	if err != nil || m.service == nil || !info.IsDir() {
		return err
	}

	const enter = 0o005
	if info.Mode()&enter == enter {
		return nil
	}
	return errors.Join(root.Lchown(dir, -1, m.service.gid), root.Chmod(dir, info.Mode().Perm()|0o050))
}
