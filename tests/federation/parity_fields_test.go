package federation_test

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// generatedFields take effect in the conversations of TestParity.
const generatedFields = `agent.model_ref agent.tool_ids agent.summarize_context input.type input.text input.messages.role
	input.messages.content.type input.messages.content.text input.messages.content.file_id output_schema`

// TestParity_EveryField fails for a new field of an agent or a request that is neither probed nor documented.
func TestParity_EveryField(t *testing.T) {
	raw, err := os.ReadFile("../../docs/api/stack-a/openapi.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var document struct {
		Components struct{ Schemas map[string]fieldSchema }
	}
	if err := yaml.Unmarshal(raw, &document); err != nil {
		t.Fatal(err)
	}
	all := document.Components.Schemas
	fields := append(all["AgentPut"].Properties["agent"].leaves(all, "agent"), all["RunCreate"].leaves(all, "")...)

	known := append(documentedDifferences(t), strings.Fields(generatedFields)...)
	for _, probe := range fieldProbes() {
		known = append(known, strings.Fields(probe.fields)...)
	}
	for _, probe := range behaviourProbes() {
		known = append(known, strings.Fields(probe.fields)...)
	}

	used := map[string]bool{}
	for _, field := range fields {
		name := strings.NewReplacer("agent.run_defaults.", "", "run_options.", "").Replace(field)
		i := slices.Index(known, name)
		if i < 0 {
			t.Errorf("%s needs a probe, or a row in \"How a forwarded run differs\"", field)
			continue
		}
		used[known[i]] = true
	}

	for _, entry := range known {
		if !used[entry] {
			t.Errorf("%s is listed, but OpenAPI has no such field", entry)
		}
	}
}

func documentedDifferences(t *testing.T) (fields []string) {
	page, err := os.ReadFile("../../docs/reference/federation.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "### How a forwarded run differs")
	section, _, _ = strings.Cut(section, "\n#")

	for _, row := range regexp.MustCompile("(?m)^\\| `([^|]+)` \\|").FindAllStringSubmatch(section, -1) {
		fields = append(fields, strings.Split(row[1], "`, `")...)
	}
	return fields
}

type fieldSchema struct {
	Ref        string `yaml:"$ref"`
	Properties map[string]fieldSchema
	Items      *fieldSchema
	AllOf      []fieldSchema `yaml:"allOf"`
	AnyOf      []fieldSchema `yaml:"anyOf"`
	OneOf      []fieldSchema `yaml:"oneOf"`
}

// leaves returns the paths of the fields below path that have no fields of their own.
func (s fieldSchema) leaves(all map[string]fieldSchema, path string) (paths []string) {
	parts := slices.Concat(s.AllOf, s.AnyOf, s.OneOf)
	if name, local := strings.CutPrefix(s.Ref, "#/components/schemas/"); local {
		parts = append(parts, all[name])
	}
	if s.Items != nil {
		parts = append(parts, *s.Items)
	}
	for _, part := range parts {
		paths = append(paths, part.leaves(all, path)...)
	}

	for name, property := range s.Properties {
		field := strings.TrimPrefix(path+"."+name, ".")
		nested := property.leaves(all, field)
		if len(nested) == 0 {
			nested = []string{field}
		}
		paths = append(paths, nested...)
	}
	return paths
}
