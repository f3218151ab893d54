package userconfig

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/nexixai/agentos/cmd/agentos/internal/machine"
)

// contextsBelow returns the file of contexts in a home directory, or "" if there is none.
func contextsBelow(home string) string {
	name := filepath.Join(home, ".config", "agentos", Contexts)
	if _, err := os.Lstat(name); home == "" || err != nil {
		return ""
	}
	return name
}

// HasContexts reports whether the process's configuration directory has a file of contexts.
func (d Dir) HasContexts() bool {
	name, err := d.Path(Contexts)
	if err == nil {
		_, err = os.Lstat(name)
	}
	return err == nil
}

// callers returns the contexts of sudo's caller, who gets those that "cluster create" saves. The
// account is nil for any other file, and if root has contexts of its own.
func (d Dir) callers(file string) (name string, caller *machine.Account) {
	if file != Contexts || d.Getenv("XDG_CONFIG_HOME", "") != "" || d.HasContexts() {
		return "", nil
	}

	caller = machine.SudoCaller(d.Getenv)
	if caller == nil {
		return "", nil
	}

	err := caller.Do(func() error {
		name = contextsBelow(caller.Home)
		return nil
	})
	if err != nil || name == "" {
		return "", nil
	}
	return name, caller
}

// BorrowsContexts reports whether the contexts are those of sudo's caller.
func (d Dir) BorrowsContexts() bool {
	_, caller := d.callers(Contexts)
	return caller != nil
}

// CheckBorrowed fails if a context of sudo's caller names a file that only root can read.
func (d Dir) CheckBorrowed(contextName string, files ...string) error {
	_, caller := d.callers(Contexts)
	if caller == nil {
		return nil
	}

	return caller.Do(func() error {
		for _, name := range files {
			file, err := os.Open(name)
			if os.IsPermission(err) {
				return fmt.Errorf("the caller of sudo must be able to read the files of context %s: %w", contextName, err)
			}
			if err == nil {
				_ = file.Close()
			}
		}
		return nil
	})
}

// HiddenContexts returns the file of contexts in the home directory if XDG_CONFIG_HOME hides it, and
// otherwise "". sudo drops that variable, so "cluster create" doesn't see it.
func (d Dir) HiddenContexts() string {
	if d.HasContexts() {
		return ""
	}
	return contextsBelow(d.Getenv("HOME", ""))
}
