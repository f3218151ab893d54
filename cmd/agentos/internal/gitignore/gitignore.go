// Package gitignore keeps the secrets in a directory out of a git repository that surrounds it.
package gitignore

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Name is the name of the file.
const Name = ".gitignore"

const (
	header     = "# AgentOS keeps secrets in this directory. Never commit them.\n"
	everything = header + "*\n"
)

// Protect makes git ignore the secrets in dir. own are the patterns of the names that agentos writes
// there. If dir has nothing else, git ignores all of it, including later files. Otherwise it is also
// somebody else's, and only own is added to its rules. Rules that were written earlier stay as they are.
func Protect(dir string, own ...string) error {
	name := filepath.Join(dir, Name)
	rules, err := os.ReadFile(name)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if strings.Contains(string(rules), strings.TrimSpace(header)) {
		return nil
	}

	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	foreign := func(e fs.DirEntry) bool {
		return !slices.ContainsFunc(own, func(pattern string) bool {
			matches, _ := filepath.Match(pattern, e.Name())
			return matches
		})
	}
	if !slices.ContainsFunc(entries, foreign) {
		return os.WriteFile(name, []byte(everything), 0o644)
	}

	if len(rules) > 0 {
		rules = append(rules, '\n')
	}
	rules = append(rules, header+"/"+strings.Join(own, "\n/")+"\n"...)
	return os.WriteFile(name, rules, 0o644)
}

// Remove deletes the file of Protect, if nothing else is left in dir.
func Remove(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil || len(entries) != 1 {
		return err
	}

	name := filepath.Join(dir, Name)
	if rules, _ := os.ReadFile(name); string(rules) != everything {
		return nil
	}
	return os.Remove(name)
}
