package durable

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// Mkdir is os.Mkdir.
func Mkdir(name string, mode fs.FileMode) error {
	if err := os.Mkdir(name, mode); err != nil {
		return err
	}
	return syncParent(name)
}

// MkdirIn is Mkdir for a directory below root, which also gets an owner and a group.
func MkdirIn(root *os.Root, name string, mode fs.FileMode, owner, group int) error {
	if err := root.Mkdir(name, mode); err != nil {
		return err
	}
	if err := root.Lchown(name, owner, group); err != nil {
		return err
	}
	return syncDir(root.Open(filepath.Dir(name)))
}

// MkdirAll is os.MkdirAll.
func MkdirAll(name string, mode fs.FileMode) error {
	var missing []string
	for dir := filepath.Clean(name); dir != parent(dir); dir = parent(dir) {
		if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
			break
		}
		missing = append(missing, dir)
	}

	if err := os.MkdirAll(name, mode); err != nil {
		return err
	}
	for _, dir := range missing {
		if err := syncParent(dir); err != nil {
			return err
		}
	}
	return nil
}

// BuildDir creates a directory with mode 0700 that appears only when it is complete. fill writes the
// contents into a temporary directory, with this package.
func BuildDir(name string, fill func(temporary string) error) error {
	temporary, err := os.MkdirTemp(parent(name), hiddenPattern(name))
	if err != nil {
		return reportAs(name, err)
	}
	defer os.RemoveAll(temporary)

	if err := fill(temporary); err != nil {
		return err
	}
	if err := SyncDir(temporary); err != nil {
		return err
	}
	return Rename(temporary, name)
}

// SyncDir makes the creations, renames and removals in a directory durable.
func SyncDir(name string) error { return syncDir(os.Open(name)) }

func syncParent(name string) error { return SyncDir(parent(name)) }

func parent(name string) string { return filepath.Dir(filepath.Clean(name)) }

// syncDir syncs and closes a directory that has just been opened.
func syncDir(dir *os.File, err error) error {
	if err != nil {
		return err
	}

	err = Close(dir)
	if errors.Is(err, syscall.EINVAL) { // some shared folders can't sync a directory
		return nil
	}
	return err
}
