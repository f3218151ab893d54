package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/nexixai/agentos/internal/textfile"
	"github.com/nexixai/agentos/node"
)

// configPath returns the path of a file in the user's configuration directory.
func (a *app) configPath(file string) (string, error) {
	if dir := a.getenv("XDG_CONFIG_HOME", ""); dir != "" {
		return filepath.Join(dir, "agentos", file), nil
	}
	if home := a.getenv("HOME", ""); home != "" {
		return filepath.Join(home, ".config", "agentos", file), nil
	}
	return "", fmt.Errorf("neither XDG_CONFIG_HOME nor HOME says where %s can be kept", file)
}

// readConfig decodes a file of the configuration directory into v. It leaves v unchanged if there
// is no such file or directory.
func (a *app) readConfig(file string, v any) error {
	name, noDirectory := a.configPath(file)
	if noDirectory != nil {
		return nil
	}
	raw, err := textfile.Read(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = json.Unmarshal(raw, v)
	}
	if err != nil {
		return fmt.Errorf("%s can't be read: %w", name, err)
	}
	return nil
}

// changeConfig reads a file into v, calls change, and writes v back, readable only by its owner.
// Concurrent commands wait for each other.
func (a *app) changeConfig(file string, v any, change func() error) error {
	name, err := a.configPath(file)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		return err
	}
	lock, err := os.OpenFile(name+".lock", os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return err
	}
	defer lock.Close()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return fmt.Errorf("lock %s: %w", lock.Name(), err)
	}
	if err := a.readConfig(file, v); err != nil {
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
