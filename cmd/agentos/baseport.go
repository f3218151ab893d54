package main

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"

	"github.com/nexixai/agentos/cmd/agentos/internal/fleet"
	"github.com/nexixai/agentos/internal/textfile"
	"github.com/nexixai/agentos/node"
)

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
	text = textfile.Decode(text)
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
