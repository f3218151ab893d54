// Package userconfig reads and changes the files of the user's configuration directory.
package userconfig

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/nexixai/agentos/internal/durable"
	"github.com/nexixai/agentos/internal/textfile"
	"github.com/nexixai/agentos/node"
)

// Contexts is the name of the file of contexts.
const Contexts = "contexts.json"

// Dir is the configuration directory that an environment selects.
type Dir struct {
	Getenv func(name, fallback string) string
}

// Path returns the path of a file in the user's configuration directory.
func (d Dir) Path(file string) (string, error) {
	if dir := d.Getenv("XDG_CONFIG_HOME", ""); dir != "" {
		return filepath.Join(dir, "agentos", file), nil
	}
	if home := d.Getenv("HOME", ""); home != "" {
		return filepath.Join(home, ".config", "agentos", file), nil
	}
	return "", fmt.Errorf("can't determine where to store %s: set XDG_CONFIG_HOME or HOME", file)
}

// Read decodes a file of the configuration directory into v. It leaves v unchanged if there
// is no such file or directory.
func (d Dir) Read(file string, v any) error {
	if name, caller := d.callers(file); caller != nil {
		return caller.Do(func() error { return readJSON(name, v) })
	}

	name, noDirectory := d.Path(file)
	if noDirectory != nil {
		return nil
	}
	return readJSON(name, v)
}

func readJSON(name string, v any) error {
	raw, err := textfile.Read(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = textfile.Check(raw)
	}
	if err == nil {
		err = json.Unmarshal(raw, v)
	}
	if err != nil {
		return fmt.Errorf("failed to read %s: %w", name, err)
	}
	return nil
}

// Change reads a file into v, calls change, and writes v back, readable only by its owner.
// Concurrent commands wait for each other.
func (d Dir) Change(file string, v any, change func() error) error {
	if name, caller := d.callers(file); caller != nil {
		return caller.Do(func() error { return changeJSON(name, v, change) })
	}
	return d.ChangeOwn(file, v, change)
}

// ChangeOwn is Change for a file that is never that of sudo's caller.
func (d Dir) ChangeOwn(file string, v any, change func() error) error {
	name, err := d.Path(file)
	if err != nil {
		return err
	}
	return changeJSON(name, v, change)
}

func changeJSON(name string, v any, change func() error) error {
	if err := durable.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		return err
	}
	lock, err := os.OpenFile(name+".lock", os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return err
	}
	defer lock.Close()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return fmt.Errorf("failed to lock %s: %w", lock.Name(), err)
	}
	if err := readJSON(name, v); err != nil {
		return err
	}
	if err := change(); err != nil {
		return err
	}
	raw, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	return node.WriteFile(name, append(raw, '\n'), 0o600)
}
