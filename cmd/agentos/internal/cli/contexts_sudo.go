package cli

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/nexixai/agentos/cmd/agentos/internal/machine"
)

// contextsBelow returns the file of contexts in a home directory, or "" if there is none.
func contextsBelow(home string) string {
	name := filepath.Join(home, ".config", "agentos", contextsFile)
	if _, err := os.Lstat(name); home == "" || err != nil {
		return ""
	}
	return name
}

// HasOwnContexts reports whether the process's configuration directory has a file of contexts.
func (a *App) HasOwnContexts() bool {
	name, err := a.configPath(contextsFile)
	if err == nil {
		_, err = os.Lstat(name)
	}
	return err == nil
}

// callersConfig returns the contexts of sudo's caller, who gets those that "cluster create" saves. The
// account is nil for any other file, and if root has contexts of its own.
func (a *App) callersConfig(file string) (name string, caller *machine.Account) {
	if file != contextsFile || a.Getenv("XDG_CONFIG_HOME", "") != "" || a.HasOwnContexts() {
		return "", nil
	}

	caller = machine.SudoCaller(a.Getenv)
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

// BorrowsContexts reports whether the contexts are those of sudo's caller, and none is named.
func (a *App) BorrowsContexts() bool {
	_, caller := a.callersConfig(contextsFile)
	return caller != nil && a.context.current
}

// checkCallersFiles fails if a context of sudo's caller names a file that only root can read.
func (a *App) checkCallersFiles(c NamedContext) error {
	_, caller := a.callersConfig(contextsFile)
	if caller == nil {
		return nil
	}

	return caller.Do(func() error {
		for _, name := range []string{c.KeyFile, c.AdminKeyFile, c.CAFile} {
			file, err := os.Open(name)
			if os.IsPermission(err) {
				return fmt.Errorf("the caller of sudo must be able to read the files of context %s: %w", c.Name, err)
			}
			if err == nil {
				_ = file.Close()
			}
		}
		return nil
	})
}

// hintAtHiddenContexts returns a hint if XDG_CONFIG_HOME hides the contexts in the home directory, and
// otherwise "". sudo drops that variable, so "cluster create" doesn't see it.
func (a *App) hintAtHiddenContexts() string {
	hidden := contextsBelow(a.Getenv("HOME", ""))
	if hidden == "" || a.HasOwnContexts() {
		return ""
	}
	return "XDG_CONFIG_HOME hides the contexts in " + Escape(hidden) + "; unset it, or run " +
		"sudo --preserve-env=XDG_CONFIG_HOME agentos node context"
}
