package conformance_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"

	"github.com/nexixai/agentos/tests/conformance"
)

// TestUnsetContainers_Nested has the unset lists and maps in objects that no sample has.
func TestUnsetContainers_Nested(t *testing.T) {
	w := newWorld(t)
	w.Want(t, 201, "PUT", "/v1/agents/agt_unset", `{"agent":{"model_ref":"builtin/echo-1","a2a":"tenant"}}`)

	created := w.Want(t, 201, "POST", "/v1/agents/agt_unset/runs", `{"input":{"type":"messages",`+
		`"messages":[{"role":"user","content":[{"type":"text","text":"x"}],"tool_calls":[]}],`+
		`"tools":[{"name":"a","input_schema":null}],"parameters":{"stop":[]}}}`)
	stored := w.Want(t, 200, "GET", "/v1/runs/"+created.Str("run.run_id"), nil)
	if got := fmt.Sprint(stored.At("run.input.tools")); got != "[map[name:a]]" {
		t.Errorf("got the tools %s, want one without a schema", got)
	}

	w.Want(t, 200, "POST", "/v1/tools:fetch",
		`{"fetch":{"worker_id":"wrk_unset","queue":"unset","wait_ms":0,"offers":[{"name":"a","input_schema":null}]}}`)

	for path, method := range map[string]string{"/mcp": "ping", "/a2a/agt_unset": "ListTasks"} {
		answer := w.Want(t, 200, "POST", path, object{"jsonrpc": "2.0", "id": 1, "method": method, "params": nil},
			"A2A-Version", "1.0")
		if answer.At("result") == nil {
			t.Errorf("%s with null as params: got %s, want a result", method, answer.Body)
		}
	}
}

// unsetContainers sends the sample with the lists and maps that it omits, as generated clients do: empty
// if that is declared to mean the same, and else null. The status must be that of the sample.
func (g *generated) unsetContainers(t *testing.T) {
	r := g.sample(g.world)
	body := g.body(r)
	if addContainers(g.free.Body(), body) == 0 {
		return
	}

	r.body = body
	got := g.send(t, r)
	want := g.send(t, g.sample(g.world))
	if got.Status/100 != want.Status/100 {
		t.Errorf("%s: got %d %.300s for %v, want %d as without the unset lists and maps",
			g.o.Place(), got.Status, got.Body, body, want.Status)
	}
}

// addContainers adds the optional lists and maps that the objects in value lack, and counts them.
func addContainers(s *openapi3.Schema, value any) (added int) {
	if items, isList := value.([]any); isList && s.Items != nil {
		for _, item := range items {
			added += addContainers(s.Items.Value, item)
		}
	}

	members, isObject := value.(map[string]any)
	if !isObject {
		return added
	}

	for name, property := range s.Properties {
		if member, present := members[name]; present {
			added += addContainers(property.Value, member)
		} else if conformance.IsContainer(property.Value) && !slices.Contains(s.Required, name) {
			members[name] = unsetValue(property.Value)
			added++
		}
	}
	return added
}

func unsetValue(s *openapi3.Schema) any {
	switch {
	case !conformance.EmptyIsOmitted(s):
		return nil
	case s.Type.Is("array"):
		return []any{}
	}
	return object{}
}
