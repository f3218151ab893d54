package stable

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
)

// module is the path that this module's packages begin with.
const module = "github.com/nexixai/agentos/"

// Packages are those that programs outside of this module are written against, with the suites for implementations.
func Packages() []string {
	return []string{
		"agent/tool", "agent/tool/tooltest", "api/client", "api/worker", "fault", "model", "model/modeltest", "node",
		"storage", "storage/storagetest", "agent/document/cellformat",
	}
}

// GoAPI returns the Surface of Packages. root is the module's directory.
func GoAPI(root string) ([]string, error) {
	_, from, err := compile(root)
	if err != nil {
		return nil, err
	}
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

// compiled is a package as `go list` describes it.
type compiled struct {
	ImportPath, Dir string
	Export          string // the file with the compiler's description of the package
	GoFiles         []string
}

// compile returns Packages with their dependencies, and an importer of all of them.
func compile(root string) (map[string]compiled, types.Importer, error) {
	args := []string{"list", "-export", "-deps", "-json=ImportPath,Dir,Export,GoFiles"}
	for _, name := range Packages() {
		args = append(args, "./"+name)
	}
	cmd := exec.Command("go", args...)
	var stderr bytes.Buffer
	cmd.Dir, cmd.Stderr = root, &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, nil, fmt.Errorf("go list: %w\n%s", err, stderr.Bytes())
	}
	all := make(map[string]compiled)
	for list := json.NewDecoder(bytes.NewReader(out)); list.More(); {
		var pkg compiled
		if err := list.Decode(&pkg); err != nil {
			return nil, nil, fmt.Errorf("go list: %w", err)
		}
		all[pkg.ImportPath] = pkg
	}
	return all, importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) {
		if all[path].Export == "" {
			return nil, errors.New("no export data")
		}
		return os.Open(all[path].Export)
	}), nil
}
