package released_test

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// A field of the API counts as a secret if its name or its description suggests that.
var (
	secretName = regexp.MustCompile(
		`(^|_)(secrets?|password|passphrase|token|key|credentials?|headers|authorization|cookie|oauth)$`)
	secretDescription = regexp.MustCompile(`(?i)\*{8}|\b(encrypted|sealed)\b|never (shown|returned)`)
)

// harmlessFields only look like secrets.
var harmlessFields = regexp.MustCompile(strings.Join([]string{
	`\.(idempotency_key|prompt_cache_key|public_key|card_key|header_names|issue_join_secret|response_headers|\w+_cost_per_token)$`,
	`^(Memory|MemoryChange|RefusedValue|MemoryResults\.results)\.key$`, // the name of a value
	`^Backend\.key$|\.s3\.credentials$`, // where a secret comes from
	// These are objects, whose own fields are examined.
	`^(IssuedKeyAnswer\.key|AdminRecovered\.key|JoinTokenAnswer\.join_token|Cluster\.seal_key|ClusterSecretList\.secrets)$`,
	`\.join_secrets?$`,
}, "|"))

// secretFields returns the secret fields of all OpenAPI documents, such as ToolConfig.headers.
func secretFields(t *testing.T) []string {
	paths, err := filepath.Glob("../../docs/api/*/openapi.yaml")
	must(t, err)

	fields := map[string]bool{}
	for _, path := range paths {
		text, err := os.ReadFile(path)
		must(t, err)

		var document yaml.Node
		must(t, yaml.Unmarshal(text, &document))
		collectSecretFields(&document, "", "", fields)
	}
	return slices.Sorted(maps.Keys(fields))
}

// collectSecretFields walks a node, which is the value of the keyword parent.
func collectSecretFields(node *yaml.Node, parent, path string, fields map[string]bool) {
	if node.Kind != yaml.MappingNode {
		for _, item := range node.Content {
			collectSecretFields(item, "", path, fields)
		}
		return
	}

	for pair := range slices.Chunk(node.Content, 2) {
		name, value := pair[0].Value, pair[1]
		switch parent {
		case "schemas", "paths":
			collectSecretFields(value, "", name, fields)
		case "properties":
			field := path + "." + name
			if looksSecret(name, value) && !harmlessFields.MatchString(field) {
				fields[field] = true
			}
			collectSecretFields(value, "", field, fields)
		default:
			collectSecretFields(value, name, path, fields)
		}
	}
}

func looksSecret(name string, node *yaml.Node) bool {
	var schema struct {
		Description, Format string
		WriteOnly           bool `yaml:"writeOnly"`
	}
	_ = node.Decode(&schema) // a schema may be a boolean

	declared := schema.WriteOnly || schema.Format == "password"
	return declared || secretName.MatchString(name) || secretDescription.MatchString(schema.Description)
}
