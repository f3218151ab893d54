package mcp_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/api/internal/callable"
	"github.com/nexixai/agentos/api/internal/runs"
	"github.com/nexixai/agentos/api/mcp"
)

type listedTool struct {
	Name, Description         string
	InputSchema, OutputSchema json.RawMessage
}

// list returns the tools for agents, and the number of pages.
func list(t *testing.T, agents ...callable.Agent) (tools []listedTool, pages int) {
	t.Helper()
	for cursor := ""; pages == 0 || cursor != ""; pages++ {
		rec := httptest.NewRecorder()
		mcp.Protocol{}.Serve(rec, httptest.NewRequest("POST", "/mcp", nil), &runs.MCPRequest{
			RPCRequest: runs.RPCRequest{
				JSONRPC: "2.0", ID: []byte("1"), Method: "tools/list", Params: fmt.Appendf(nil, `{"cursor":%q}`, cursor),
			},
			Agents: func(context.Context) ([]callable.Agent, error) { return agents, nil },
			OwnAgent: func(_ context.Context, agentID string) (*callable.Agent, error) {
				return &agents[slices.IndexFunc(agents, func(a callable.Agent) bool { return a.ID == agentID })], nil
			},
		})
		var out struct {
			Result struct {
				Tools      []listedTool
				NextCursor string
			}
		}
		if err := json.Unmarshal(rec.Body.Bytes(), &out); err != nil || len(out.Result.Tools) == 0 {
			t.Fatalf("%v: %s", err, rec.Body)
		}
		tools, cursor = append(tools, out.Result.Tools...), out.Result.NextCursor
	}
	return tools[3:], pages
}

func toolWith(t *testing.T, schema string) listedTool {
	t.Helper()
	details := agent.Details{InputSchema: []byte(schema), OutputSchema: []byte(schema)}
	tools, _ := list(t, callable.Agent{ID: "agt_a", Details: details})
	return tools[0]
}

func fits(t *testing.T, schema json.RawMessage, value string) bool {
	t.Helper()
	doc, _ := jsonschema.UnmarshalJSON(bytes.NewReader(schema))
	c := jsonschema.NewCompiler()
	c.AssertFormat() // as clients do
	_ = c.AddResource("urn:tool", doc)
	compiled, err := c.Compile("urn:tool")
	if err != nil {
		t.Fatalf("%s: %v", schema, err)
	}
	v, _ := jsonschema.UnmarshalJSON(strings.NewReader(value))
	return compiled.Validate(v) == nil
}

// A tool's schemas accept what the agent's do, also with references, and the output may be an unfinished run.
func TestSchemas(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ schema, good, bad string }{
		{`{"type":"object","properties":{"a":true,"b":false}}`, `{"a":1}`, `{"b":1}`},
		{`{"type":"object","properties":{"format":{"$ref":"#"},"n":{"type":"integer"}}}`, `{"format":{"n":1}}`, `{"format":{"n":"x"}}`},
		{`{"$id":"urn:x","type":"array","items":{"$ref":"#/$defs/n"},"$defs":{"n":{"type":"integer"}}}`, `{"value":[1]}`, `{"value":["x"]}`},
		{`{"type":"string","format":"email","pattern":"^(\\[[A-Z]+\\]|\\d{2,})$"}`, `{"value":"[REDACTED]"}`, `{"value":"x"}`},
		{`{"anyOf":[{"type":"null"},{"const":{"$ref":"#"}}]}`, `{"value":{"$ref":"#"}}`, `{"value":1}`},
	} {
		tool := toolWith(t, c.schema)
		for _, schema := range []json.RawMessage{tool.InputSchema, tool.OutputSchema} {
			if !fits(t, schema, c.good) || fits(t, schema, c.bad) {
				t.Errorf("%s became %s", c.schema, schema)
			}
		}
		if !fits(t, tool.OutputSchema, `{"run_id":"run_a","status":"working","next":"Wait."}`) {
			t.Errorf("an unfinished run doesn't fit %s", tool.OutputSchema)
		}
	}
	for _, schema := range []string{
		`{"pattern":"(?i)a"}`, `{"pattern":"[[:alpha:]]"}`, `{"patternProperties":{"a\\_":true}}`, `{"items":{"$id":"urn:x"}}`,
		`{"prefixItems":[true],"items":false}`, `{"pattern":"^*.pdf$"}`, `{"pattern":"^?[0-9]+$"}`,
		`{"properties":{"a":{"default":{}}},"items":{"$ref":"#/properties/a/default"}}`,
	} {
		if got := toolWith(t, schema).OutputSchema; got != nil {
			t.Errorf("clients are to compile %s", got)
		}
	}
}

// An input schema keeps the references for which an output schema is omitted.
func TestSchemas_inputReferences(t *testing.T) {
	t.Parallel()
	for _, schema := range []string{
		`{"$ref":"#/definitions/ns/Foo","definitions":{"ns":{"Foo":{"type":"integer"}}}}`,
		`{"$ref":"#/$defs/a%2Fb","$defs":{"a":{"b":{"type":"integer"}},"a/b":{"type":"integer"}}}`,
	} {
		if got := toolWith(t, schema).InputSchema; !fits(t, got, `{"value":1}`) || fits(t, got, `{"value":"x"}`) {
			t.Errorf("%s became %s", schema, got)
		}
	}
}

// Whatever schema a partner sends, the list has the form that clients insist on.
func FuzzSchemas(f *testing.F) {
	for _, schema := range []string{`true`, `false`, `null`, `[]`, `{"properties":{"a": true}}`, `{"$ref":7,"items":[[]],"$defs":1}`} {
		f.Add(schema)
	}
	f.Fuzz(func(t *testing.T, schema string) {
		if !json.Valid([]byte(schema)) || len(schema) > 1000 {
			return
		}
		tool := toolWith(t, schema)
		for _, raw := range []json.RawMessage{tool.InputSchema, tool.OutputSchema} {
			var s struct{ Type string }
			if raw != nil && (json.Unmarshal(raw, &s) != nil || s.Type != "object") {
				t.Errorf("%s became %s", schema, raw)
			}
		}
	})
}

// A long list has pages, and a partner can't take the name of one of the tenant's agents.
func TestList(t *testing.T) {
	t.Parallel()
	own := callable.Agent{ID: "a.b", Details: agent.Details{Description: "own"}}
	tools, _ := list(t, own)
	rival := callable.Agent{ID: tools[0].Name, Organization: "globex"}
	for _, agents := range [][]callable.Agent{{own, rival}, {rival, own}} {
		if tools, _ := list(t, agents...); len(tools) != 1 || tools[0].Description != "own" {
			t.Errorf("the tools are %s", tools)
		}
	}
	large := callable.Agent{ID: "a", Details: agent.Details{Description: strings.Repeat("x", 2<<20)}}
	if tools, pages := list(t, large, own); len(tools) != 2 || pages != 2 {
		t.Errorf("%d tools in %d pages", len(tools), pages)
	}
}
