package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/nexixai/agentos/internal/durable"
	"github.com/nexixai/agentos/internal/textfile"
	"github.com/nexixai/agentos/node"
)

// configPath returns the path of a file in the user's configuration directory.
func (a *App) configPath(file string) (string, error) {
	if dir := a.Getenv("XDG_CONFIG_HOME", ""); dir != "" {
		return filepath.Join(dir, "agentos", file), nil
	}
	if home := a.Getenv("HOME", ""); home != "" {
		return filepath.Join(home, ".config", "agentos", file), nil
	}
	return "", fmt.Errorf("can't determine where to store %s: set XDG_CONFIG_HOME or HOME", file)
}

// readConfig decodes a file of the configuration directory into v. It leaves v unchanged if there
// is no such file or directory.
func (a *App) readConfig(file string, v any) error {
	if name, caller := a.callersConfig(file); caller != nil {
		return caller.Do(func() error { return readJSON(name, v) })
	}

	name, noDirectory := a.configPath(file)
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
		err = json.Unmarshal(raw, v)
	}
	if err != nil {
		return fmt.Errorf("failed to read %s: %w", name, err)
	}
	return nil
}

// changeConfig reads a file into v, calls change, and writes v back, readable only by its owner.
// Concurrent commands wait for each other.
func (a *App) changeConfig(file string, v any, change func() error) error {
	if name, caller := a.callersConfig(file); caller != nil {
		return caller.Do(func() error { return changeJSON(name, v, change) })
	}
	return a.changeOwnConfig(file, v, change)
}

// changeOwnConfig is changeConfig for a file that is never that of sudo's caller.
func (a *App) changeOwnConfig(file string, v any, change func() error) error {
	name, err := a.configPath(file)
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

// EnvFile returns the path of the settings file next to the state directory, which up writes once and people edit: .agentos.env
// for .agentos.
func (a *App) EnvFile() string { return filepath.Clean(a.StateDir) + ".env" }

// more are the variables that the environment file may contain in addition to the settings of nodes.
// The last two have no effect; files of earlier releases may set them.
var more = []string{"AGENTOS_BASE_PORT", "AGENTOS_API_URL", "AGENTOS_KEY_FILE", "AGENTOS_CA_FILE", "AGENTOS_SMTP_ADDRESS", "AGENTOS_ALERT_RECEIVER"}

// ReadEnvFile reads the environment file, if there is one. It rejects unknown variables that begin with AGENTOS_, because they
// are probably typos. So are names in small letters, which would have no effect.
func (a *App) ReadEnvFile() (map[string]string, error) {
	vars, err := node.ReadEnvFile(a.EnvFile())
	if err != nil {
		return nil, Fail(ExitUsage, err, "each line must be NAME=VALUE or a comment")
	}
	known := map[string]bool{}
	for _, s := range node.Settings() {
		known[node.EnvName(s.Name)] = true
	}
	for name := range vars {
		if strings.HasPrefix(strings.ToUpper(name), "AGENTOS_") && !known[name] && !slices.Contains(more, name) {
			return nil, Fail(ExitUsage, fmt.Errorf("%s: unknown setting %s",
				a.EnvFile(), name), "see docs/configuration.md for the valid settings")
		}
	}
	return vars, nil
}
