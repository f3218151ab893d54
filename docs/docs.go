// Package docs embeds the OpenAPI documents in the binary, so that a node serves exactly the documents its tests check.
// In the source tree the documents refer to each other by relative file path (`../common.yaml`). Files returns them
// side by side, as they are served, with references adapted to that.
//
// Its subdirectory examples contains the code that docs/extension-examples.md quotes, which may
// import whatever a reader's own code would.
package docs

import (
	"embed"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"strings"
)

//go:embed api/common.yaml api/stack-a/openapi.yaml api/stack-b/openapi.yaml api/federation/openapi.yaml
//go:embed api/stack-a/examples api/stack-b/examples api/federation/examples
var contracts embed.FS

//go:embed runbooks.md
var runbooks []byte

// Runbooks returns the document with the runbooks, which nodes serve as pages.
func Runbooks() []byte { return runbooks }

// Names returns the names under which the documents are served, without the extension .yaml.
func Names() []string { return []string{"stack-a", "stack-b", "federation", "common"} }

// Files returns the documents and their examples by their path below /openapi/, such as `stack-a.yaml` and
// `stack-a/examples/runs-create.request.json`.
func Files() (map[string][]byte, error) {
	files := make(map[string][]byte)
	for _, name := range Names() {
		file := "api/" + name + "/openapi.yaml"
		if name == "common" {
			file = "api/common.yaml"
		}
		text, err := contracts.ReadFile(file)
		if err != nil {
			return nil, fmt.Errorf("docs: %w", err)
		}
		files[name+".yaml"] = []byte(served(name, string(text)))
		examples, err := fs.Glob(contracts, "api/"+name+"/examples/*")
		if err != nil {
			return nil, fmt.Errorf("docs: %w", err)
		}
		for _, example := range examples {
			if files[name+"/examples/"+path.Base(example)], err = contracts.ReadFile(example); err != nil {
				return nil, fmt.Errorf("docs: %w", err)
			}
		}
	}
	return files, nil
}

// served returns a document with its references adapted to the paths at which it is served.
func served(name, text string) string {
	pairs := []string{"../common.yaml", "common.yaml"}
	for _, other := range Names() {
		pairs = append(pairs, "../"+other+"/openapi.yaml", other+".yaml", "../"+other+"/examples/", other+"/examples/")
	}
	text = strings.NewReplacer(pairs...).Replace(text)
	own := regexp.MustCompile(`(\b(?:externalValue|x-agentos-example):\s*["']?)(?:\./)?examples/`)
	return own.ReplaceAllString(text, "${1}"+name+"/examples/")
}
