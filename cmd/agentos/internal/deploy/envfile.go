package deploy

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"strings"

	"github.com/nexixai/agentos/cmd/agentos/internal/fleet"
	"github.com/nexixai/agentos/internal/durable"
	"github.com/nexixai/agentos/internal/textfile"
	"github.com/nexixai/agentos/node"
)

// writeEnvFile writes the environment file of a deployment, unless there is one: it belongs to the person who edits it.
func writeEnvFile(name string) error {
	err := durable.WriteNew(name, []byte(envFileText()), 0o600)
	if errors.Is(err, os.ErrExist) {
		return nil
	}
	return err
}

// envFileText returns a new environment file, in which every setting is a comment.
func envFileText() string {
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
	return b.String()
}

// portNote precedes the base port that nuke keeps in the environment file, which distinguishes it from one that a person has set.
const portNote = "\n# The base port of the deployment that was removed last; \"agentos nuke\" keeps this line.\nAGENTOS_BASE_PORT="

// setsPort matches a line that sets the base port, with the line ends of any system.
var setsPort = regexp.MustCompile(`(^|[\r\n])[ \t]*(export )?[ \t]*AGENTOS_BASE_PORT[ \t]*=`)

// keepBasePort makes the next deployment use the port of the removed one: who chose another port had a reason, such as another
// program on the usual one. A port that a person has set in the environment file stays as it is, and so does a missing file.
func keepBasePort(envFile string, port int) error {
	if port == 0 {
		return nil
	}
	text, err := os.ReadFile(envFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	text = textfile.Convert(text, "")
	kept := text
	if before, after, ok := bytes.Cut(text, []byte(portNote)); ok {
		_, after, _ = bytes.Cut(after, []byte("\n"))
		kept = append(bytes.Clone(before), after...)
	}
	if port != fleet.DefaultBasePort && !setsPort.Match(kept) {
		kept = fmt.Appendf(bytes.Clone(kept), "%s%d\n", portNote, port)
	}
	if bytes.Equal(kept, text) {
		return nil
	}
	return node.WriteFile(envFile, kept, 0o600)
}
