package main

import (
	"strings"
	"testing"

	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
)

// Less than a second must not turn into the default, which is hours or days.
func TestSecondsFlag(t *testing.T) {
	for _, command := range []string{
		"peerings create --ttl", "peerings request initech --ttl", "cluster token create --ttl", "backup targets put t --every",
	} {
		for _, value := range []string{"500ms", "-500ms"} {
			a := testApp()
			var said strings.Builder
			a.Out, a.Err = &said, &said
			code := a.Run(t.Context(), strings.Fields(command+"="+value))
			if code != cli.ExitUsage || !strings.Contains(said.String(), "at least 1s") {
				t.Errorf("%s %s: exit code %d: %s", command, value, code, said.String())
			}
		}
	}
}
