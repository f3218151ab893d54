package node

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"
)

// A drill runs no task that runsInDrill doesn't know. The sources are searched, because a node starts
// some tasks only with certain settings.
func TestDrill_ClassifiesEveryTask(t *testing.T) {
	named := regexp.MustCompile(`(?s)leader\.Options\{.*?Name: +"(\w+)"`)
	root, found := os.DirFS(".."), 0
	err := fs.WalkDir(root, ".", func(path string, _ fs.DirEntry, err error) error {
		if path == "tests" || path == "bin" || len(path) > 1 && path[0] == '.' && strings.Contains(path, "/") {
			return fs.SkipDir
		} else if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := fs.ReadFile(root, path)
		for _, match := range named.FindAllStringSubmatch(string(source), -1) {
			found++
			if _, classified := runsInDrill(nil, match[1]); !classified && match[1] != "feed_" { // a prefix
				t.Errorf("%s: runsInDrill must classify the task %s", path, match[1])
			}
		}
		return err
	})
	if err != nil || found < 20 {
		t.Errorf("got %d tasks and the error %v, want at least 20", found, err)
	}
}
