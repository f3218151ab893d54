package docs_test

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

const fieldsIntro = `# Fields of definitions

<!-- Generated from the OpenAPI documents by: make generate -->

The ` + "`put`" + ` commands and ` + "`apply`" + ` read these fields from a JSON or YAML file.
A field is optional unless it is marked as required.
A put creates the object, or replaces its whole definition. Fields whose names end in ` + "`_ms`" + ` are in milliseconds.
Every definition can have ` + "`managed_by`" + `, as an [agent](#agent) can.

In the tables of a tool, a description that begins with "For" names the kinds of tool that the field applies to.
The [built-in tools](runs.md#tools) need no definition.
`

// omittedFields are the fields that the page leaves out. The path or "offers use" sets them, and
// managed_by is described once, for agents.
var omittedFields = []string{
	"Ruleset.policy_id", "Ruleset.tenant_id", "Route.route_id", "Route.tenant_id", "Grant.grant_id", "Grant.tenant_id",
	"Tool.managed_by", "Ruleset.managed_by", "Route.managed_by", "Grant.managed_by",
	"targets.seller_tenant_id", "targets.pinned", "targets.tool_id", "targets.binds_schema",
}

// ownMeanings describes fields that refer to a shared schema, because OpenAPI 3.0 allows no description
// beside a reference.
var ownMeanings = map[string]string{
	"RouteMatch.agent_id":             "The run's agent.",
	"RouteMatch.region":               "The region to which the run is bound.",
	"RouteMatch.data_classification":  "The run's data class.",
	"targets.organization":            "The peer.",
	"targets.terms":                   "The price that you have accepted.",
	"targets.max_data_classification": "The highest data class that the target gets.",
	"Grant.max_data_classification":   "The highest data class that the buyer may send.",
	"OfferDefinition.agent_id":        "The offered agent.",
	"OfferDefinition.terms":           "The price. A free offer has `{}`.",
	"OfferAnnouncement.terms":         "The future price.",
}

// TestFields_documented checks docs/reference/fields.md against the OpenAPI documents, and that they describe every
// field. To regenerate the page: make generate
func TestFields_documented(t *testing.T) {
	const name = "reference/fields.md"
	page := &fieldsPage{t: t, components: map[string]map[string]yaml.Node{}, sections: map[string]bool{}}
	page.text.WriteString(fieldsIntro)
	for _, r := range []struct{ title, file, request, command, path, guide string }{
		{"Agent", "api/stack-a/openapi.yaml", "AgentPut", "agents put", "/v1/agents/{agent_id}", "tutorials/first-agent.md"},
		{"Tool", "api/stack-a/openapi.yaml", "ToolPut", "tools put", "/v1/tools/{tool_id}", "how-to/tools.md"},
		{"Ruleset", "api/stack-b/openapi.yaml", "RulesetRequest", "rulesets put", "/v1/policy/rulesets/{policy_id}", "how-to/policies.md"},
		{"Route", "api/federation/openapi.yaml", "RoutePutRequest", "routes put", "/v1/federation/routes/{route_id}", "how-to/routes.md"},
		{
			"Grant", "api/federation/openapi.yaml", "GrantPut", "apply",
			"/v1/federation/grants/{organization}/{partner_tenant_id}", "how-to/prices-in-git.md",
		},
	} {
		noun := strings.ToLower(r.title)
		fmt.Fprintf(&page.text, "\n## %s\n\nSet the fields below with `agentos %s`, or with `PUT %s` and the body `{%q: {…}}`.\n",
			r.title, r.command, r.path, noun)
		fmt.Fprintf(&page.text, "See [an example](../%s).\n", r.guide)
		request := page.resolve(r.file, schema{Ref: "#/components/schemas/" + r.request})
		i := slices.IndexFunc(request.Properties, func(p property) bool { return p.name == noun })
		if i < 0 {
			t.Fatalf("%s has no field %s", r.request, noun)
		}
		page.table(r.file, r.title, request.Properties[i].schema)
	}
	want := page.text.String()
	if *update {
		if err := os.WriteFile(name, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	if string(got) != want {
		t.Errorf("docs/%s differs from the OpenAPI documents; run: make generate", name)
	}
}

// schema is the part of an OpenAPI schema that the page shows. Values are kept as they are written.
type schema struct {
	Ref                                 string `yaml:"$ref"`
	Type, Description, Default, Pattern string
	Minimum, Maximum                    string
	MinLength                           string `yaml:"minLength"`
	MaxLength                           string `yaml:"maxLength"`
	MaxItems                            string `yaml:"maxItems"`
	Enum, Required                      []string
	Items                               *schema
	Properties                          properties

	name string // of the component, if the schema was referenced
}

type property struct {
	name   string
	schema schema
}

// properties keeps the order of the document, which a map would lose.
type properties []property

func (ps *properties) UnmarshalYAML(n *yaml.Node) error {
	for pair := range slices.Chunk(n.Content, 2) {
		p := property{name: pair[0].Value}
		if err := pair[1].Decode(&p.schema); err != nil {
			return fmt.Errorf("%s: %w", p.name, err)
		}
		*ps = append(*ps, p)
	}
	return nil
}

type fieldsPage struct {
	t    *testing.T
	text strings.Builder
	// components caches the schemas of each file.
	components map[string]map[string]yaml.Node
	// sections has the names of the objects that already have a section.
	sections map[string]bool
}

// resolve follows a reference that stands in file.
func (p *fieldsPage) resolve(file string, s schema) schema {
	if s.Ref == "" {
		return s
	}
	other, name, _ := strings.Cut(s.Ref, "#/components/schemas/")
	if other != "" {
		file = filepath.Join(filepath.Dir(file), other)
	}
	if p.components[file] == nil {
		text, err := os.ReadFile(file)
		if err != nil {
			p.t.Fatal(err)
		}
		var doc struct {
			Components struct{ Schemas map[string]yaml.Node }
		}
		if err := yaml.Unmarshal(text, &doc); err != nil {
			p.t.Fatalf("%s: %v", file, err)
		}
		p.components[file] = doc.Components.Schemas
	}
	node, found := p.components[file][name]
	if !found {
		p.t.Fatalf("%s has no schema %s", file, name)
	}
	target := schema{name: name}
	if err := node.Decode(&target); err != nil {
		p.t.Fatalf("%s: %s: %v", file, name, err)
	}
	return target
}

// described matches a description that ends in "Default: ….", since not every default is a constant.
var described = regexp.MustCompile(`(?s)^(.*?)(?: Default: (.*)\.)?$`)

// table writes the fields of an object, and then a section for each object that they contain.
func (p *fieldsPage) table(file, title string, object schema) {
	p.text.WriteString("\n| field | type | default | bounds | meaning |\n|---|---|---|---|---|\n")
	var nested []schema
	for _, field := range object.Properties {
		path := title + "." + field.name
		if slices.Contains(omittedFields, path) {
			continue
		}

		s := p.resolve(file, field.schema)
		parts := described.FindStringSubmatch(strings.TrimSpace(s.Description))
		meaning, kind, preset := cmp.Or(ownMeanings[path], parts[1]), s.Type, parts[2]
		if meaning == "" || kind == "" || strings.Contains(strings.ToLower(meaning), "appendix") {
			p.t.Errorf("%s: %s.%s needs a type, and a description that doesn't refer to the appendix", file, title, field.name)
		}
		item, limits := s, s.bounds()
		if s.Items != nil {
			item = p.resolve(file, *s.Items)
			kind, limits = "list of "+item.Type+"s", append(limits, item.values()...)
		}
		if len(item.Properties) > 0 {
			item.name = cmp.Or(item.name, field.name)
			kind = fmt.Sprintf("[%s](#%s)", item.name, strings.ToLower(item.name))
			if s.Items != nil {
				kind = "list of " + kind
			}
			if strings.TrimSpace(item.Description) == meaning {
				item.Description = "" // The row says it.
			}
			if !p.sections[item.name] {
				p.sections[item.name] = true
				nested = append(nested, item)
			}
		}
		switch {
		case slices.Contains(object.Required, field.name):
			preset = "required"
		case s.Default != "":
			preset = "`" + s.Default + "`"
		}
		for _, cell := range []string{"`" + field.name + "`", kind, preset, strings.Join(limits, "; "), meaning} {
			fmt.Fprintf(&p.text, "| %s ", strings.NewReplacer("|", `\|`, "\n", " ").Replace(cmp.Or(cell, "–")))
		}
		p.text.WriteString("|\n")
	}
	for _, s := range nested {
		fmt.Fprintf(&p.text, "\n### %s\n", s.name)
		if s.Description != "" {
			fmt.Fprintf(&p.text, "\n%s\n", strings.TrimSpace(s.Description))
		}
		p.table(file, s.name, s)
	}
}

func (s schema) bounds() []string {
	return slices.Concat(s.values(), span(s.Minimum, s.Maximum, ""), span(s.MinLength, s.MaxLength, " bytes"),
		span("", s.MaxItems, " items"))
}

// values returns the allowed values of a string, or its pattern.
func (s schema) values() []string {
	switch {
	case len(s.Enum) > 0:
		return []string{"`" + strings.Join(s.Enum, "`, `") + "`"}
	case s.Pattern != "":
		return []string{"`" + s.Pattern + "`"}
	}
	return nil
}

func span(low, high, unit string) []string {
	switch {
	case low != "" && high != "":
		return []string{grouped(low) + " to " + grouped(high) + unit}
	case low != "":
		return []string{"at least " + grouped(low) + unit}
	case high != "":
		return []string{"at most " + grouped(high) + unit}
	}
	return nil
}

// grouped puts commas between the thousands of a whole number.
func grouped(digits string) string {
	if n := len(digits) - 3; n > 0 && strings.Trim(digits, "0123456789") == "" {
		return grouped(digits[:n]) + "," + digits[n:]
	}
	return digits
}
