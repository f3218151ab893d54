package stable

import (
	"bytes"
	"errors"
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"strings"
)

// module is the path that this module's packages begin with.
const module = "github.com/nexixai/agentos/"

// Packages are those that programs outside of this module are written against, with the suites for implementations.
func Packages() []string {
	return []string{
		"agent/tool", "agent/tool/tooltest", "api/client", "api/worker", "fault", "model", "model/modeltest", "node",
		"storage", "storage/storagetest",
	}
}

// GoAPI returns the Surface of Packages. root is the module's directory.
func GoAPI(root string) ([]string, error) {
	exports, err := exportData(root)
	if err != nil {
		return nil, err
	}
	from := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) {
		if exports[path] == "" {
			return nil, errors.New("no export data")
		}
		return os.Open(exports[path])
	})
	var packages []*types.Package
	for _, name := range Packages() {
		pkg, err := from.Import(module + name)
		if err != nil {
			return nil, err
		}
		packages = append(packages, pkg)
	}
	return Surface(packages, from)
}

// exportData returns the compiler's description of each package that Packages needs, as a file.
func exportData(root string) (map[string]string, error) {
	args := []string{"list", "-export", "-deps", "-f", "{{.ImportPath}}\t{{.Export}}"}
	for _, name := range Packages() {
		args = append(args, "./"+name)
	}
	cmd := exec.Command("go", args...)
	var stderr bytes.Buffer
	cmd.Dir, cmd.Stderr = root, &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w\n%s", err, stderr.Bytes())
	}
	exports := make(map[string]string)
	for line := range strings.Lines(string(out)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), "\t")
		exports[path] = file
	}
	return exports, nil
}
