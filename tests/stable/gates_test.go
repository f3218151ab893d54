package stable_test

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/stable"
)

// checkGates compares the new arguments of released commands with gates.txt. With -update they are
// about to be released, so it removes the entries if nothing is wrong.
func checkGates(t *testing.T, root string, released, now []string) {
	features, err := stable.Features(root)
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile("gates.txt")
	if err != nil {
		t.Fatal(err)
	}
	gates, comments := stable.Gates{Features: features, ReleasedVersion: harness.LatestStoreVersion}, ""
	for line := range strings.Lines(string(text)) {
		if strings.HasPrefix(line, "#") {
			comments += line
		} else if entry := strings.TrimSpace(line); entry != "" {
			gates.Entries = append(gates.Entries, entry)
		}
	}
	for _, problem := range gates.Check(released, now) {
		t.Error(problem)
	}
	if *update && !t.Failed() {
		if err := os.WriteFile("gates.txt", []byte(comments), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

func TestGates_Check(t *testing.T) {
	released := []string{"put", "put args.id: string"}
	now := append(slices.Clone(released),
		"put args.tags[].name: string", "put result.count: integer", "get", "get args.id: string")
	for entries, want := range map[string]string{ // want is part of the first problem, or "" for none
		"put args.tags: feature.New":                      "",
		"put args.tags[].name: safe to drop: only logged": "",
		"":                               "put args.tags[].name is new",
		"put args.tags: feature.Old":     "has store version 14, want one above 14",
		"put args.tags: feature.Missing": "want a constant",
		"put args.tags: safe to drop: ":  "want a constant",
		"put args.tag: feature.New":      "must be a new argument",
		"put args: feature.New":          "must be a new argument",
		"put args.tags: feature.New\nget args.id: feature.New":   "must be a new argument",
		"put args.tags: feature.New\nput args.tags: feature.New": "listed once",
	} {
		gates := stable.Gates{
			Entries:  strings.FieldsFunc(entries, func(r rune) bool { return r == '\n' }),
			Features: map[string]int{"feature.Old": 14, "feature.New": 15}, ReleasedVersion: 14,
		}
		got := gates.Check(released, now)
		if (len(got) == 0) != (want == "") || len(got) > 0 && !strings.Contains(got[0], want) {
			t.Errorf("entries %q: got %q, want %q", entries, got, want)
		}
	}
}
