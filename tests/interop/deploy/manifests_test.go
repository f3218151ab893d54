package deploy_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"go.yaml.in/yaml/v3"

	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/interop/deploy/internal/deploytest"
)

// The modules that hold the schemas. They are fetched like any module, and are no part of the program.
const (
	kubernetes = "k8s.io/kubernetes@v1.35.0"
	composeGo  = "github.com/compose-spec/compose-go/v2@v2.9.0"
)

// TestKubernetes checks every manifest against the API of Kubernetes, which ignores a misspelt field in some cases, and refuses the
// manifest in others. It also checks that the node and its commands accept the arguments that the manifests give them.
//
// Requirements: N7, O8.
func TestKubernetes(t *testing.T) {
	t.Parallel()
	schemas := newKinds(t)
	var names []string
	for _, dir := range []string{"", "/init", "/federation", "/recover", "/restore"} {
		names = append(names, resources(t, files+"kubernetes"+dir)...)
	}
	for _, name := range names {
		for _, text := range documents(t, name) {
			object, err := schemas.check(text)
			if err != nil {
				t.Errorf("%s: %v", name, err)
				continue
			}
			for _, args := range arguments(object) {
				acceptsArguments(t, args)
			}
			spec := bytes.Replace(text, []byte("\nspec:\n"), []byte("\nspec:\n  replcias: 3\n"), 1)
			if _, err := schemas.check(spec); err == nil || !strings.Contains(err.Error(), "replcias") {
				t.Errorf("%s: a misspelt field is not noticed: %v", name, err)
			}
		}
	}
}

// TestScalingKeepsData checks that scaling the nodes to zero, which is how people stop them, deletes no volume.
func TestScalingKeepsData(t *testing.T) {
	t.Parallel()
	var nodes struct {
		Spec struct {
			Retention struct {
				Scaled  string `yaml:"whenScaled"`
				Deleted string `yaml:"whenDeleted"`
			} `yaml:"persistentVolumeClaimRetentionPolicy"`
		}
	}
	if err := yaml.Unmarshal(deploytest.Must(os.ReadFile(files+"kubernetes/nodes.yaml")), &nodes); err != nil {
		t.Fatal(err)
	}
	if r := nodes.Spec.Retention; r.Scaled != "Retain" || r.Deleted != "Retain" {
		t.Errorf("Kubernetes deletes the volumes of the nodes: %+v", r)
	}
}

// TestCompose checks the compose file against the schema of its specification, and the settings that it gives the nodes.
//
// Requirements: N7, O8.
func TestCompose(t *testing.T) {
	t.Parallel()
	text := deploytest.Must(os.ReadFile(files + "compose/compose.yaml"))
	c := jsonschema.NewCompiler()
	schema := deploytest.Must(c.Compile(filepath.Join(module(t, composeGo), "schema/compose-spec.json")))
	var file any
	if err := yaml.Unmarshal(text, &file); err != nil {
		t.Fatal(err)
	}
	if err := schema.Validate(plain(t, file)); err != nil {
		t.Error(err)
	}
	if err := yaml.Unmarshal(bytes.Replace(text, []byte("  restart:"), []byte("  restrat:"), 1), &file); err != nil {
		t.Fatal(err)
	}
	if err := schema.Validate(plain(t, file)); err == nil {
		t.Error("a misspelt field is not noticed")
	}
	var project struct {
		Services map[string]struct {
			Command     string
			Environment map[string]string
		}
	}
	if err := yaml.Unmarshal(text, &project); err != nil {
		t.Fatal(err)
	}
	for name, s := range project.Services {
		if s.Command != "node run" || len(s.Environment) < 10 {
			t.Errorf("%s: %+v", name, s)
		}
		env := []string{}
		for k, v := range s.Environment {
			env = append(env, k+"="+v)
		}
		if out := harness.Command(t, bound, t.TempDir(), env, suite.Binary(t), "node", "config", "--check"); out.Code != 0 {
			t.Errorf("%s: %s", name, out.Stderr)
		}
	}
}

// resources returns the files that the kustomization of a directory names, which must be all there.
func resources(t *testing.T, dir string) (names []string) {
	t.Helper()
	var kustomization struct{ Resources []string }
	if err := yaml.Unmarshal(deploytest.Must(os.ReadFile(dir+"/kustomization.yaml")), &kustomization); err != nil {
		t.Fatal(err)
	}
	for _, name := range kustomization.Resources {
		names = append(names, dir+"/"+name)
	}
	if found := deploytest.Must(filepath.Glob(dir + "/*.yaml")); len(names) == 0 || len(found) != len(names)+1 {
		t.Errorf("the kustomization names %v, and the files are %v", names, found)
	}
	return names
}

// module returns the directory of a module, which is fetched if it isn't there.
func module(t *testing.T, version string) string {
	t.Helper()
	out := harness.Command(t, 5*time.Minute, t.TempDir(), nil, "go", "mod", "download", "-json", version)
	var m struct{ Dir, Error string }
	if err := json.Unmarshal([]byte(out.Stdout), &m); err != nil || m.Dir == "" {
		t.Fatalf("go mod download %s: %s %s %v", version, m.Error, out.Stderr, err)
	}
	return m.Dir
}

// documents returns the YAML documents of a file.
func documents(t *testing.T, name string) (all [][]byte) {
	t.Helper()
	for text := range bytes.SplitSeq(deploytest.Must(os.ReadFile(name)), []byte("\n---\n")) {
		all = append(all, text)
	}
	return all
}

// plain returns a value as JSON would have it, which is what schemas describe.
func plain(t *testing.T, v any) any {
	t.Helper()
	return deploytest.Must(jsonschema.UnmarshalJSON(bytes.NewReader(deploytest.Must(json.Marshal(v)))))
}

// kinds compiles the schemas of Kubernetes' objects.
type kinds struct {
	dir      string
	compiled map[string]*jsonschema.Schema
}

func newKinds(t *testing.T) kinds {
	t.Helper()
	return kinds{dir: filepath.Join(module(t, kubernetes), "api/openapi-spec/v3"), compiled: map[string]*jsonschema.Schema{}}
}

// check returns the object in text, or why Kubernetes would refuse it. Fields that it doesn't know are refused, too.
func (k kinds) check(text []byte) (map[string]any, error) {
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	var object map[string]any
	if err := decoder.Decode(&object); err != nil {
		return nil, err
	}
	if err := decoder.Decode(new(any)); !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("more than one document: %v", err)
	}
	version, kind := fmt.Sprint(object["apiVersion"]), fmt.Sprint(object["kind"])
	schema := k.compiled[version+kind]
	if schema == nil {
		var err error
		if schema, err = k.compile(version, kind); err != nil {
			return nil, err
		}
		k.compiled[version+kind] = schema
	}
	value, err := jsonschema.UnmarshalJSON(bytes.NewReader(deploytest.Must(json.Marshal(object))))
	if err != nil {
		return nil, err
	}
	return object, schema.Validate(value)
}

func (k kinds) compile(version, kind string) (*jsonschema.Schema, error) {
	name := "api__v1_openapi.json"
	if group, v, ok := strings.Cut(version, "/"); ok {
		name = "apis__" + group + "__" + v + "_openapi.json"
	}
	text, err := os.ReadFile(filepath.Join(k.dir, name))
	if err != nil {
		return nil, err
	}
	var api struct {
		Components struct {
			Schemas map[string]map[string]any `json:"schemas"`
		} `json:"components"`
	}
	if err := json.Unmarshal(text, &api); err != nil {
		return nil, err
	}
	definition := ""
	for name, s := range api.Components.Schemas {
		if s["properties"] != nil && s["additionalProperties"] == nil {
			s["additionalProperties"] = false
		}
		all, _ := s["x-kubernetes-group-version-kind"].([]any)
		if len(all) == 1 && strings.HasSuffix(name, "."+kind) {
			definition = name
		}
	}
	if definition == "" {
		return nil, fmt.Errorf("%s has no %s", version, kind)
	}
	c := jsonschema.NewCompiler()
	strict := deploytest.Must(jsonschema.UnmarshalJSON(bytes.NewReader(deploytest.Must(json.Marshal(api)))))
	if err := c.AddResource("memory:///"+name, strict); err != nil {
		return nil, err
	}
	return c.Compile("memory:///" + name + "#/components/schemas/" + definition)
}

// arguments returns the arguments of all containers in an object.
func arguments(v any) (all [][]string) {
	switch v := v.(type) {
	case map[string]any:
		if args, ok := v["args"].([]any); ok {
			var words []string
			for _, a := range args {
				words = append(words, strings.ReplaceAll(fmt.Sprint(a), "$(POD_NAME)", "agentos-0"))
			}
			all = append(all, words)
		}
		for _, inner := range v {
			all = append(all, arguments(inner)...)
		}
	case []any:
		for _, inner := range v {
			all = append(all, arguments(inner)...)
		}
	}
	return all
}

// acceptsArguments gives the arguments of "node run" to "node config --check". For other commands it asks for their help, which refuses
// unknown flags.
func acceptsArguments(t *testing.T, args []string) {
	t.Helper()
	args = append(slices.Clone(args), "--help")
	if slices.Equal(args[:2], []string{"node", "run"}) {
		args = append([]string{"node", "config", "--check"}, args[2:len(args)-1]...)
	}
	if out := harness.Command(t, bound, t.TempDir(), nil, append([]string{suite.Binary(t)}, args...)...); out.Code != 0 {
		t.Errorf("%v: exit code %d\n%s", args, out.Code, out.Stderr)
	}
}
