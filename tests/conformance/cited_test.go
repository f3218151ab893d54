package conformance_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	citedTest  = regexp.MustCompile("`(Test[A-Z]\\w*)`")
	citedFile  = regexp.MustCompile("`([a-z]+(?:/[a-z_]+)+\\.go)`")
	testHeader = regexp.MustCompile(`(?m)^func (Test\w+)\(`)
)

// TestDocuments_CiteWhatExists checks that the tests and source files that documents name are there. Otherwise nobody notices when
// one of them gets another name.
func TestDocuments_CiteWhatExists(t *testing.T) {
	root := mustTree(t).Root
	tests, pages := map[string]bool{}, map[string]string{}
	err := filepath.WalkDir(root, func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir():
			generated := d.Name() == "node_modules" || name == filepath.Join(root, "reports") // the demo writes reports
			if generated || name != root && strings.HasPrefix(d.Name(), ".") {
				return filepath.SkipDir
			}
			return nil
		case !strings.HasSuffix(name, ".md") && !strings.HasSuffix(name, "_test.go"):
			return nil
		}
		text, err := os.ReadFile(name)
		if strings.HasSuffix(name, ".md") {
			pages[strings.TrimPrefix(name, root+"/")] = string(text)
		}
		for _, m := range testHeader.FindAllStringSubmatch(string(text), -1) {
			tests[m[1]] = true
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	if len(tests) < 100 || len(pages) < 10 {
		t.Fatalf("only %d tests and %d pages found: the reader is broken", len(tests), len(pages))
	}
	for name, text := range pages {
		for _, m := range citedTest.FindAllStringSubmatch(text, -1) {
			if !tests[m[1]] {
				t.Errorf("%s names %s, which doesn't exist", name, m[1])
			}
		}
		for _, m := range citedFile.FindAllStringSubmatch(text, -1) {
			if _, err := os.Stat(filepath.Join(root, m[1])); err != nil {
				t.Errorf("%s names %s, which doesn't exist", name, m[1])
			}
		}
	}
}
