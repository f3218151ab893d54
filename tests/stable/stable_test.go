package stable_test

import (
	"flag"
	"os"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/stable"
)

var update = flag.Bool("update", false, "record the lists of what is released anew: go test ./tests/stable -update")

// Whatever was released is still there, under the same name and with the same type, unless the
// changelog names its removal. New arguments of released store commands are listed in gates.txt.
//
// Requirements: V4.
func TestReleased(t *testing.T) {
	root, err := harness.Root()
	if err != nil {
		t.Fatal(err)
	}
	removed, err := stable.ReadRemovals(root)
	if err != nil {
		t.Fatal(err)
	}

	for name, now := range map[string]func(root string) ([]string, error){
		"go": stable.GoAPI, "commands": stable.Commands, "settings": stable.Settings, "metrics": stable.Metrics,
		"store": stable.StoreCommands,
	} {
		t.Run(name, func(t *testing.T) {
			have, err := now(root)
			if err != nil {
				t.Fatal(err)
			}
			file := "released/" + name + ".txt"
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			kept := strings.Split(strings.TrimSuffix(string(text), "\n"), "\n")
			for _, line := range removed.Unnamed(kept, have) {
				t.Errorf("released, gone or changed, and not under \"Removed names\" in the changelog: %s", line)
			}
			if len(have) < 10 {
				t.Errorf("only %d lines were found", len(have))
			}
			if name == "store" {
				checkGates(t, root, kept, have)
			}
			if *update && !t.Failed() {
				if err := os.WriteFile(file, []byte(strings.Join(have, "\n")+"\n"), 0o644); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}
