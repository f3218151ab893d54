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
	var renamed [][]string // a command or its last word, then its former names
	command := ""
	err := lines(root, "docs/cli.md", func(line string) {
		name, heading := strings.CutPrefix(line, "## ")
		switch {
		case heading && (strings.HasPrefix(name, "agentos") || name == "Flags of every command"):
			command = name
			all = append(all, name)
		case heading:
			command = ""
		case command == "" && (strings.HasPrefix(line, "| `agentos ") || strings.HasPrefix(line, "| every `")):
			var names []string
			for _, m := range regexp.MustCompile("`([^`]+)`").FindAllStringSubmatch(line, -1) {
				names = append(names, m[1])
			}
			renamed = append(renamed, names)
		case command != "":
			for _, flag := range firstCell(line, "| `-", flagName) {
				all = append(all, command+" "+flag)
			}
		}
	})
	for _, names := range slices.Backward(renamed) { // commands before their groups
		all = append(all, formerNames(all, names[0], names[1:])...)
	}
	return sorted(all), err
}

// formerNames returns the entries of all that contain a command, with each alias for its last word.
func formerNames(all []string, command string, aliases []string) (former []string) {
	group := command[:strings.LastIndexByte(command, ' ')+1]
	for _, entry := range all {
		if before, after, found := strings.Cut(" "+entry+" ", " "+command+" "); found {
			for _, alias := range aliases {
				former = append(former, strings.TrimSpace(before+" "+group+alias+" "+after))
			}
		}
	}
	return former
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
