package documents

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"github.com/nexixai/agentos/agent/document"
	"github.com/nexixai/agentos/agent/document/cellformat"
	"github.com/nexixai/agentos/api/client/docload"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
)

// backup matches the names of the copies that editors and merges leave, which have outdated facts.
var backup = regexp.MustCompile(`(?i)~$|^#.*#$|^~\$|\.(bak|orig|rej|old|swp|tmp)$`)

// unloadable is why a file is skipped. Any other error ends the load, or --prune would delete the
// passages of a file that is merely unreadable.
type unloadable string

// Error implements error.
func (why unloadable) Error() string { return string(why) }

// listFiles returns the files in and below dir, except for hidden ones.
func listFiles(dir string) (names []string, err error) {
	err = filepath.WalkDir(dir, func(name string, entry fs.DirEntry, err error) error {
		hidden := err == nil && name != dir && strings.HasPrefix(entry.Name(), ".")
		if hidden && entry.IsDir() {
			return fs.SkipDir
		}
		if err == nil && !hidden && !entry.IsDir() {
			names = append(names, name)
		}
		return err
	})
	return names, err
}

// readDirectory converts the files of listFiles.
func (l *load) readDirectory(
	ctx context.Context, a *cli.App, dir string,
) (documents []docload.File, skipped []docload.SkippedFile, err error) {
	if dir, err = filepath.Abs(dir); err == nil {
		dir, err = filepath.EvalSymlinks(dir)
	}
	if err != nil {
		return nil, nil, err
	}
	names, err := listFiles(dir)
	if err != nil {
		return nil, nil, err
	}
	options := document.Options{Charset: l.charset, CellFormats: cellformat.New}
	bar, seen := a.NewProgress(len(names)), make(map[string]bool)
	defer bar.Clear()
	for i := 0; i < len(names) && ctx.Err() == nil; i++ {
		relative, _ := filepath.Rel(dir, names[i])                             // it is below dir
		d := docload.File{Source: norm.NFC.String(filepath.ToSlash(relative))} // macOS decomposes names
		bar.Show(i, "reading "+d.Source)
		content, err := readFile(dir, names[i])
		switch _, skip := errors.AsType[unloadable](err); {
		case skip:
		case err != nil:
			return nil, nil, err
		case seen[d.Source] || !utf8.ValidString(d.Source):
			err = unloadable("the file name is not valid UTF-8, or conflicts with another file name")
		default:
			d.Document, err = document.Split(ctx, d.Source, content, options)
		}
		if document.NeedsCharset(err) {
			err = fmt.Errorf("%w, or add --charset, %s", err, cli.CommonCharsets)
			l.misencoded++
		}
		if err != nil {
			skipped = append(skipped, docload.SkippedFile{
				Source: d.Source, Reason: err.Error(), Credentials: errors.Is(err, document.ErrCredentials),
			})
		} else {
			documents, seen[d.Source] = append(documents, d), true
		}
	}
	return documents, skipped, nil
}

// readFile returns the content of a file in dir.
func readFile(dir, name string) ([]byte, error) {
	if backup.MatchString(filepath.Base(name)) {
		return nil, unloadable("editor backup file")
	}
	target, err := filepath.EvalSymlinks(name)
	if err != nil {
		return nil, unloadable("broken link")
	}
	if relative, err := filepath.Rel(dir, target); err != nil || !filepath.IsLocal(relative) {
		return nil, unloadable("the link points outside the directory")
	}
	switch info, err := os.Stat(target); {
	case err != nil:
		return nil, err
	case !info.Mode().IsRegular():
		return nil, unloadable("not a regular file")
	case info.Size() > document.MaxFile:
		return nil, unloadable(fmt.Sprintf("the file is larger than %d MiB", document.MaxFile>>20))
	}
	return os.ReadFile(target)
}
