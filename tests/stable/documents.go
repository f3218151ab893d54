package stable

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// The documents that list commands, settings and metrics are compared with the binary by other tests, so they stand for it here.

var (
	flagName   = regexp.MustCompile("`--?[a-z-]+`")
	quoted     = regexp.MustCompile("`[^`]+`")
	metricName = regexp.MustCompile("agentos_[a-z0-9_]+")
)

// Commands returns each command of the command line, and each of its flags.
func Commands(root string) ([]string, error) {
	var all []string
	command := ""
	err := lines(root, "docs/cli.md", func(line string) {
		name, heading := strings.CutPrefix(line, "## ")
		switch {
		case heading && (strings.HasPrefix(name, "agentos") || name == "Flags of every command"):
			command = name
			all = append(all, name)
		case heading:
			command = ""
		case command != "":
			for _, flag := range firstCell(line, "| `-", flagName) {
				all = append(all, command+" "+flag)
			}
		}
	})
	return sorted(all), err
}

// Settings returns each setting of a node, by each of its names.
func Settings(root string) ([]string, error) {
	var all []string
	err := lines(root, "docs/configuration.md", func(line string) { all = append(all, firstCell(line, "| `--", quoted)...) })
	return sorted(all), err
}

// Metrics returns the names of the node's own metrics.
func Metrics(root string) ([]string, error) {
	var all []string
	err := lines(root, "docs/metrics.md", func(line string) { all = append(all, firstCell(line, "| `agentos_", metricName)...) })
	return sorted(all), err
}

// lines calls do with each line of a document.
func lines(root, name string, do func(line string)) error {
	text, err := os.ReadFile(filepath.Join(root, name))
	for line := range strings.Lines(string(text)) {
		do(strings.TrimSuffix(line, "\n"))
	}
	return err
}

// firstCell returns the names in the first cell of a table's row, if the row begins with begin.
func firstCell(line, begin string, name *regexp.Regexp) []string {
	if !strings.HasPrefix(line, begin) {
		return nil
	}
	cell, _, _ := strings.Cut(line[2:], " | ")
	found := name.FindAllString(cell, -1)
	for i := range found {
		found[i] = strings.Trim(found[i], "`")
	}
	return found
}

func sorted(all []string) []string {
	slices.Sort(all)
	return slices.Compact(all)
}
