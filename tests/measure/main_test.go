package main

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

// CI runs every stage through measure, so a lost exit code would let every failure pass.
func TestMeasure(t *testing.T) {
	for script, want := range map[string]struct {
		code int
		name string
	}{
		"true":                        {0, "measure"},
		"exit 3":                      {3, "measure FAILED"},
		"kill -9 $$":                  {137, "measure FAILED"},
		"(true &); sleep 0.1; exit 4": {4, "measure FAILED"}, // an orphan ends first
	} {
		file := filepath.Join(t.TempDir(), "times")
		code, err := measure(file, ".", []string{"sh", "-c", script})
		if err != nil || code != want.code {
			t.Errorf("%s: got the exit code %d and the error %v, want %d", script, code, err, want.code)
		}

		line, err := os.ReadFile(file)
		if err != nil || !regexp.MustCompile(`^ +\d+ s +\d+ s  `+want.name+`\n$`).Match(line) {
			t.Errorf("%s: got the line %q and the error %v, want two times and %q", script, line, err, want.name)
		}
	}
}
