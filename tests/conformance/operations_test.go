package conformance_test

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/conformance"
)

// isOwn reports whether an operation belongs to the node's own API, which refuses what it doesn't know.
// The others follow somebody else's protocol, or are called by nodes, probes and browsers.
func isOwn(o *conformance.Operation) bool {
	tolerant := []string{
		"/v1/chat/completions", "/v1/responses", "/v1/embeddings", "/v1/messages", "/v1/models/", "/v1/federation/events:ingest",
	}
	switch door := o.Ext("x-agentos-door"); {
	case o.Planned(), door != "" && door != "socket":
		return false
	case o.Path == "/v1/models", slices.ContainsFunc(tolerant, func(prefix string) bool { return strings.HasPrefix(o.Path, prefix) }):
		return false
	}
	return strings.HasPrefix(strings.TrimPrefix(o.Path, "/stack-b"), "/v1/")
}

// The node takes the parameters of its operations from a file, which must say what the documents say.
func TestOperationTable(t *testing.T) {
	var lines []string
	for _, o := range conformance.All(mustLoad(t, mustTree(t))) {
		if !isOwn(o) {
			continue
		}

		fields := []string{o.Method, o.Path, "-"}
		if o.RequestBody != nil {
			fields[2] = "body"
		}
		for _, p := range o.Params() {
			if p.In == "query" {
				fields = append(fields, p.Name)
			}
		}
		lines = append(lines, strings.Join(fields, " ")+"\n")
	}
	slices.Sort(lines)

	const file = "../../api/operations.txt"
	want := "# Written by \"make generate\" from the OpenAPI documents; see parameters.go.\n" + strings.Join(lines, "")
	if *update {
		if err := os.WriteFile(file, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}

	got, err := os.ReadFile(file)
	if err != nil || string(got) != want {
		t.Errorf("api/operations.txt differs from the OpenAPI documents (%v); run make generate", err)
	}
}
