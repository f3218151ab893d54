package durable

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// Write is os.WriteFile: it writes in place, so it follows links and keeps the rights of an existing file.
func Write(name string, data []byte, mode fs.FileMode) error {
	return write(name, os.O_TRUNC, data, mode)
}

// WriteNew is like Write, but returns fs.ErrExist if the file exists.
func WriteNew(name string, data []byte, mode fs.FileMode) error {
	return write(name, os.O_EXCL, data, mode)
}

func write(name string, flag int, data []byte, mode fs.FileMode) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|flag, mode)
	if err != nil {
		return err
	}

	_, err = f.Write(data)
	if err = errors.Join(err, Close(f)); err != nil {
		return err
	}
	return syncParent(name)
}

// Create is like WriteNew, but the file appears only when it is complete. It needs hard links.
func Create(name string, data []byte, mode fs.FileMode) error {
	temporary := name + "." + rand.Text() + ".tmp"
	err := WriteNew(temporary, data, mode)
	if err == nil {
		err = os.Link(temporary, name) // unlike a rename, it never replaces a file
	}

	_ = os.Remove(temporary)
	if err != nil {
		return err
	}
	return syncParent(name)
}

// Replace writes a file completely or not at all. It gets exactly this mode, whatever the umask. An
// interrupted call may leave name+".tmp" behind.
func Replace(name string, data []byte, mode fs.FileMode) error {
	f, err := Begin(name + ".tmp")
	if err != nil {
		return err
	}

	_, err = f.Write(data)
	err = errors.Join(err, f.Chmod(mode), Close(f))
	if err == nil {
		err = Rename(f.Name(), name)
	}
	if err != nil {
		_ = os.Remove(f.Name())
	}
	return err
}

// ReplaceIn is like Replace for a file below root, which also gets an owner and a group. It follows
// no link that another user may have put in the place of its temporary file, name+".new".
func ReplaceIn(root *os.Root, name string, data []byte, mode fs.FileMode, owner, group int) error {
	temporary := name + ".new"
	_ = root.Remove(temporary) // of an interrupted call

	f, err := root.OpenFile(temporary, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}

	_, err = f.Write(data)
	if err = errors.Join(err, f.Chown(owner, group), f.Chmod(mode), Close(f)); err != nil {
		return errors.Join(err, root.Remove(temporary))
	}
	if err := root.Rename(temporary, name); err != nil {
		return err
	}
	return syncDir(root.Open(filepath.Dir(name)))
}

// Begin creates or empties a temporary file with mode 0600, for contents that arrive in parts. The
// caller completes it with Close and Rename, or removes it.
func Begin(temporary string) (*os.File, error) {
	return os.OpenFile(temporary, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
}

// BeginBeside is like Begin, and chooses a new hidden name in the directory of name.
func BeginBeside(name string) (*os.File, error) {
	f, err := os.CreateTemp(filepath.Dir(name), hiddenPattern(name))
	return f, reportAs(name, err)
}

// Close syncs and closes a file.
func Close(f *os.File) error { return errors.Join(f.Sync(), f.Close()) }

// Rename moves a file or a directory whose contents have been synced.
func Rename(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	if err := syncParent(to); err != nil || parent(from) == parent(to) {
		return err
	}
	return syncParent(from)
}

func hiddenPattern(name string) string { return "." + filepath.Base(name) + ".*" }

// reportAs replaces the temporary path in err by the one that the user knows.
func reportAs(name string, err error) error {
	if at, ok := errors.AsType[*fs.PathError](err); ok {
		at.Path = name
	}
	return err
}
