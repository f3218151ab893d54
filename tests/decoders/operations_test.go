package decoders_test

import (
	"maps"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"
)

// An operation is a route that takes a JSON body, according to the OpenAPI documents.
type operation struct {
	route string // as in "PUT /v1/agents/{agent_id}"
	// listener is "" for the API and the admin listener.
	listener string
	body     *openapi3.Schema
}

func readOperations(t *testing.T) (all []operation) {
	for _, name := range []string{"stack-a", "stack-b", "federation"} {
		loader := openapi3.NewLoader()
		loader.IsExternalRefsAllowed = true
		loader.ReadFromURIFunc = func(_ *openapi3.Loader, u *url.URL) ([]byte, error) { return os.ReadFile(u.Path) }
		document, err := loader.LoadFromFile("../../docs/api/" + name + "/openapi.yaml")
		if err != nil {
			t.Fatal(err)
		}

		for _, path := range document.Paths.InMatchingOrder() {
			for method, op := range document.Paths.Value(path).Operations() {
				if op.RequestBody == nil || op.RequestBody.Value.Content["application/json"] == nil {
					continue
				}
				listener, _ := op.Extensions["x-agentos-door"].(string)
				body := op.RequestBody.Value.Content["application/json"].Schema.Value
				all = append(all, operation{method + " " + path, listener, body})
			}
		}
	}
	return all
}

// templates returns a JSON text with a hole for each place of a schema that takes any number of
// values: a list, a map, or a value of any form. It follows the schema for depth levels.
func templates(schema *openapi3.Schema, depth int) (all []string) {
	if depth == 0 {
		return nil
	}

	variants := slices.Concat(schema.AllOf, schema.OneOf, schema.AnyOf)
	for _, variant := range variants {
		all = append(all, templates(variant.Value, depth)...)
	}
	for _, name := range slices.Sorted(maps.Keys(schema.Properties)) {
		for _, inner := range templates(schema.Properties[name].Value, depth-1) {
			all = append(all, "{"+strconv.Quote(name)+":"+inner+"}")
		}
	}
	if schema.Items != nil {
		for _, inner := range templates(schema.Items.Value, depth-1) {
			all = append(all, "["+inner+"]")
		}
	}

	isContainer := schema.Type == nil || schema.Type.Is("array") || schema.Type.Is("object")
	if isContainer && len(schema.Properties) == 0 && len(variants) == 0 {
		all = append(all, hole)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// decodedElsewhere are the operations that read a body only for a stored trigger, or only a short one. They
// have triggerRows and introductionRow.
var decodedElsewhere = []string{hookRoute, sampleRoute, introductionRoute}

var pathParameter = regexp.MustCompile(`\{\w+\}`)

// operationRows returns a row for each operation of a listener, with each of its lists and maps filled.
// So a new route or field needs no row of its own. Every body names another tenant, so the node
// refuses the body once it is decoded, and nothing acts.
func operationRows(t *testing.T, n *testNode, listener string) (rows []row) {
	for _, op := range readOperations(t) {
		if op.listener != listener || slices.Contains(decodedElsewhere, op.route) {
			continue
		}

		route := pathParameter.ReplaceAllString(op.route, "agt_x")
		if strings.Contains(op.route, "{peering_id}") {
			route = pathParameter.ReplaceAllString(op.route, n.peeringID)
		}

		rows = append(rows, row{op.route, op.inputs(), func(t *testing.T, data []byte) {
			status, response := n.send(t, route, "application/json", data)
			isRPC := strings.HasPrefix(response, `{"jsonrpc"`)
			wrongTenant := status == http.StatusForbidden && strings.Contains(response, `"field":"tenant_id"`)
			if status != http.StatusBadRequest && !isRPC && !wrongTenant {
				t.Fatalf("got %d %.200s, want the body decoded and refused", status, response)
			}
		}, usualPerByte})
	}
	return rows
}

// inputs returns the operation's bodies with each list and map filled.
func (op operation) inputs() []input {
	const otherTenant = `{"tenant_id":"tnt_other",`
	bodies := []string{otherTenant + `"unknown":HOLE}`}
	for _, template := range templates(op.body, 6) {
		if fields, ok := strings.CutPrefix(template, "{"); ok {
			bodies = append(bodies, otherTenant+fields)
		}
	}
	return fillAll(bodies, requestSize)
}

// fillAll returns the inputs of fill for each template, named after both.
func fillAll(templates []string, size int, items ...string) (all []input) {
	for _, template := range templates {
		for _, in := range fill(template, size, items...) {
			all = append(all, input{template + " with " + in.name, in.data})
		}
	}
	return all
}
