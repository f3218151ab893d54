package main

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/nexixai/agentos/cmd/agentos/internal/fleet"
	"github.com/nexixai/agentos/node"
)

// more are the variables that the environment file may contain in addition to the settings of nodes.
// The last two have no effect; files of earlier releases may set them.
var more = []string{"AGENTOS_BASE_PORT", "AGENTOS_API_URL", "AGENTOS_KEY_FILE", "AGENTOS_CA_FILE", "AGENTOS_SMTP_ADDRESS", "AGENTOS_ALERT_RECEIVER"}

// readEnvFile reads the environment file, if there is one. It rejects unknown variables that begin with AGENTOS_, because they
// are probably typos. So are names in small letters, which would have no effect.
func (a *app) readEnvFile() (map[string]string, error) {
	vars, err := node.ReadEnvFile(a.envFile())
	if err != nil {
		return nil, failure(exitUsage, err, "each line of it is NAME=VALUE, or a comment")
	}
	known := map[string]bool{}
	for _, s := range node.Settings() {
		known[node.EnvName(s.Name)] = true
	}
	for name := range vars {
		if strings.HasPrefix(strings.ToUpper(name), "AGENTOS_") && !known[name] && !slices.Contains(more, name) {
			return nil, failure(exitUsage, fmt.Errorf("%s names %s, which is not a setting", a.envFile(), name), "docs/configuration.md lists every setting")
		}
	}
	return vars, nil
}

// writeEnvFile writes the environment file of a deployment, unless there is one: it belongs to the person who edits it.
func writeEnvFile(name string) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, os.ErrExist) {
		return nil
	}
	if err != nil {
		return err
	}
	var b strings.Builder
	b.WriteString(`# Settings of the deployment beside this file. "agentos up" wrote it once and never changes it.
# Precedence: flags, environment, this file, defaults. Take away the "# " before a line to use it, then run
# "agentos redeploy". Secrets belong in files of their own; name the files here.

# Shape of a new deployment.
# AGENTOS_MODE=demo
# AGENTOS_BASE_PORT=8420
`)
	group := ""
	for _, s := range node.Settings() {
		if fleet.PerNode(s.Name) || s.Secret {
			continue
		}
		if s.Group != group {
			group = s.Group
			fmt.Fprintf(&b, "\n# %s\n", group)
		}
		fmt.Fprintf(&b, "# %s=%s\n", node.EnvName(s.Name), fleet.Default(s))
	}
	_, err = f.WriteString(b.String())
	return errors.Join(err, f.Close())
}
