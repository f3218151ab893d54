// Package gitignore keeps the secrets in a directory out of a git repository that surrounds it.
package gitignore

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/nexixai/agentos/internal/durable"
)

// Name is the name of the file.
const Name = ".gitignore"

const (
	header     = "# AgentOS keeps secrets in this directory. Never commit them.\n"
	everything = header + "*\n"
)

// Protect makes git ignore the secrets in dir. own are the patterns of the names that agentos writes
// there. If dir has nothing else, git ignores all of it, including later files. Otherwise it is also
// somebody else's, and only own is added to its rules, as far as they lack it. A read-only directory
// is left as it is: it gets no new secrets, and its cluster must still start.
func Protect(dir string, own ...string) error {
	if isReadOnly(dir) {
		return nil
	}

	name := filepath.Join(dir, Name)
	rules, err := os.ReadFile(name)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if strings.Contains(string(rules), strings.TrimSpace(header)) {
		return addMissing(name, string(rules), own)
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
		return durable.Write(name, []byte(everything), 0o644)
	}

	if len(rules) > 0 {
		rules = append(rules, '\n')
	}
	rules = append(rules, header+"/"+strings.Join(own, "\n/")+"\n"...)
	return durable.Write(name, rules, 0o644)
}

func isReadOnly(dir string) bool {
	err := unix.Faccessat(unix.AT_FDCWD, dir, unix.W_OK, unix.AT_EACCESS)
	return errors.Is(err, unix.EACCES) || errors.Is(err, unix.EROFS)
}

// addMissing adds the patterns that earlier rules of Protect lack, such as the settings of a new node.
func addMissing(name, rules string, own []string) error {
	present := strings.Split(strings.ReplaceAll(rules, "\r", ""), "\n")
	if slices.Contains(present, "*") {
		return nil
	}

	missing := ""
	for _, pattern := range own {
		if !slices.Contains(present, "/"+pattern) {
			missing += "/" + pattern + "\n"
		}
	}
	if missing == "" {
		return nil
	}
	return durable.Write(name, []byte(strings.TrimSuffix(rules, "\n")+"\n"+missing), 0o644)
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
