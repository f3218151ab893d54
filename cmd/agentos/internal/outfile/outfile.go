// Package outfile writes a command's output to a file, which it replaces only once the output is complete.
package outfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/nexixai/agentos/internal/durable"
)

// File is the file that --out names. It is opened before the node is called, so that a mistake in the name has no
// consequences.
type File struct {
	*os.File
	name     string // as the user gave it
	replaces string // the path that the complete file is moved to; "" for a pipe or a device, which is written directly
}

// Open opens a file for writing. A regular file, or the one that a link points to, is only replaced once
// the new one is complete; a pipe or a device is written directly.
func Open(name string) (*File, error) {
	info, err := os.Stat(name)
	if err == nil && !info.Mode().IsRegular() {
		f, err := os.OpenFile(name, os.O_WRONLY, 0)
		if err != nil {
			return nil, err
		}
		return &File{File: f, name: name}, nil
	}
	replaces := name
	if _, linkErr := os.Lstat(name); linkErr == nil { // EvalSymlinks fails for a dangling link
		if replaces, err = filepath.EvalSymlinks(name); err != nil {
			return nil, err
		}
	}
	f, err := durable.BeginBeside(replaces)
	if at, ok := errors.AsType[*fs.PathError](err); ok {
		at.Path = name
	}
	if err != nil {
		return nil, err
	}
	return &File{File: f, name: name, replaces: replaces}, nil
}

// PutSecret writes a new secret, and returns what to print in its place. If there is no file, or if it can't be written, that is the secret
// itself: losing it may lock everybody out.
func (o *File) PutSecret(secret string) (shown string, err error) {
	if o == nil || secret == "" {
		return secret, nil
	}
	if _, err = o.WriteString(secret + "\n"); err == nil {
		err = o.Commit()
	}
	if err != nil {
		return secret, fmt.Errorf("failed to save the new secret to its file, so the secret is printed instead: %w", err)
	}
	return "in " + o.name, nil
}

// SpareExisting makes Commit add a suffix to the name instead of replacing a file. It returns the name.
func (o *File) SpareExisting(suffix string) string {
	if _, err := os.Stat(o.replaces); err == nil {
		o.replaces += suffix
		o.name = o.replaces
	}
	return o.name
}

// Commit syncs the complete file and moves it to its path.
func (o *File) Commit() error {
	if o.replaces == "" {
		return o.Close()
	}
	if err := durable.Close(o.File); err != nil {
		return err
	}
	if err := durable.Rename(o.Name(), o.replaces); err != nil {
		return err
	}
	o.replaces = ""
	return nil
}

// Discard removes a file that was not committed. It does nothing if o is nil, as without --out.
func (o *File) Discard() {
	if o == nil {
		return
	}
	_ = o.Close()
	if o.replaces != "" {
		_ = os.Remove(o.Name())
	}
}
