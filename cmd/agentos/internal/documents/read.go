package documents

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"github.com/nexixai/agentos/internal/textfile"
)

// maxFile is the size of the largest file that is loaded, in bytes.
const maxFile = 16 << 20

// backup matches the names of the copies that editors and merges leave, which have outdated facts.
var backup = regexp.MustCompile(`(?i)~$|^#.*#$|^~\$|\.(bak|orig|rej|old|swp|tmp)$`)

// document is a text in the directory.
type document struct {
	source   string // its path relative to the directory, with slashes
	passages []passage
}

// skippedFile is a file that can't be loaded.
type skippedFile struct {
	Source string `json:"source"`
	Reason string `json:"reason"`
}

// unloadable is why a file is skipped. Any other error ends the load, or --prune would delete the
// passages of a file that is merely unreadable.
type unloadable string

// Error implements error.
func (why unloadable) Error() string { return string(why) }

// readDirectory splits the files in and below dir, except for hidden ones.
func readDirectory(dir string) (documents []document, skipped []skippedFile, err error) {
	if dir, err = filepath.Abs(dir); err == nil {
		dir, err = filepath.EvalSymlinks(dir)
	}
	if err != nil {
		return nil, nil, err
	}
	seen := make(map[string]bool)
	err = filepath.WalkDir(dir, func(file string, entry fs.DirEntry, err error) error {
		hidden := err == nil && file != dir && strings.HasPrefix(entry.Name(), ".")
		if hidden && entry.IsDir() {
			return fs.SkipDir
		}
		if err != nil || hidden || entry.IsDir() {
			return err
		}
		relative, _ := filepath.Rel(dir, file)                // it is below dir
		source := norm.NFC.String(filepath.ToSlash(relative)) // macOS decomposes names
		if backup.MatchString(entry.Name()) {
			skipped = append(skipped, skippedFile{source, "editor backup file"})
			return nil
		}
		text, err := readText(dir, file)
		if err == nil && (seen[source] || !utf8.ValidString(source)) {
			err = unloadable("the file name is not valid UTF-8, or conflicts with another file name")
		}
		if why, ok := errors.AsType[unloadable](err); ok {
			skipped = append(skipped, skippedFile{source, string(why)})
			return nil
		}
		markdown := slices.Contains([]string{".md", ".markdown", ".mdx"}, strings.ToLower(path.Ext(source)))
		documents, seen[source] = append(documents, document{source, split(text, path.Base(source), markdown)}), true
		return err
	})
	return documents, skipped, err
}

// readText returns the text of a file in dir, with LF line ends.
func readText(dir, file string) (string, error) {
	target, err := filepath.EvalSymlinks(file)
	if err != nil {
		return "", unloadable("broken link")
	}
	if relative, err := filepath.Rel(dir, target); err != nil || !filepath.IsLocal(relative) {
		return "", unloadable("the link points outside the directory")
	}
	switch info, err := os.Stat(target); {
	case err != nil:
		return "", err
	case !info.Mode().IsRegular():
		return "", unloadable("not a regular file")
	case info.Size() > maxFile:
		return "", unloadable(fmt.Sprintf("the file is larger than %d MiB", maxFile>>20))
	}
	raw, err := os.ReadFile(target)
	if err != nil {
		return "", err
	}
	switch raw = textfile.Decode(raw); {
	case bytes.HasPrefix(raw, []byte("%PDF-")):
		return "", unloadable("PDF files are not supported; convert the file to text, for example with pdftotext")
	case bytes.IndexByte(raw, 0) >= 0, bytes.HasPrefix(raw, []byte(`{\rtf`)):
		return "", unloadable("not a plain text file")
	}
	if err := textfile.Check(raw); err != nil {
		return "", unloadable(err.Error())
	}
	return strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(raw)), nil
}
