package stable_test

import (
	"flag"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/stable"
)

var update = flag.Bool("update", false, "add to the lists of what is released: go test ./tests/stable -update")

// Whatever was released is still there, under the same name and with the same type. New arguments
// of released store commands are listed in gates.txt.
//
// Requirements: V4.
func TestReleased(t *testing.T) {
	root, err := harness.Root()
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
			kept := slices.Collect(strings.Lines(string(text)))
			for i, line := range kept {
				kept[i] = strings.TrimSuffix(line, "\n")
				if _, found := slices.BinarySearch(have, kept[i]); !found {
					t.Errorf("released, and gone or changed: %s", kept[i])
				}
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
