package cli

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/nexixai/agentos/cmd/agentos/internal/userconfig"
	"github.com/nexixai/agentos/node"
)

// UserConfig returns the user's configuration directory.
func (a *App) UserConfig() userconfig.Dir { return userconfig.Dir{Getenv: a.Getenv} }

// EnvFile returns the path of the settings file next to the state directory, which up writes once and people edit: .agentos.env
// for .agentos.
func (a *App) EnvFile() string { return filepath.Clean(a.StateDir) + ".env" }

// more are the variables that the environment file may contain in addition to the settings of nodes.
var more = []string{"AGENTOS_BASE_PORT", "AGENTOS_API_URL", "AGENTOS_KEY_FILE", "AGENTOS_CA_FILE"}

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
