package mcp_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/mcp"
	"github.com/nexixai/agentos/tests/fake/mcpserver"
)

// asks returns a tool whose server asks by these requests, and gives back what it is answered.
func asks(requests string) mcpserver.Tool {
	return mcpserver.Tool{Name: "t", Call: func(_ http.ResponseWriter, _ *http.Request, c mcpserver.Call) any {
		if c.RequestState == "" {
			return json.RawMessage(`{"resultType":"input_required","requestState":"s","inputRequests":` + requests + `}`)
		}
		return mcpserver.Text(fmt.Sprintf(`{"arguments":%s,"state":%q,"responses":%s}`, c.Arguments, c.RequestState, c.InputResponses))
	}}
}

// A question comes back as an error that has all that is needed to go on, also in another session.
func TestSession_Continue(t *testing.T) {
	const form = `{"method":"elicitation/create","params":{"mode":"form","message":"Who?","requestedSchema":{"type":"object","properties":{"n":{"type":"integer"}}}}}`
	for requests, c := range map[string]struct{ text, schema, answer, responses string }{
		`{"a":` + form + `}`: {
			"Who?", `{"properties":{"n":{"type":"integer"}},"type":"object"}`, `{"n":9007199254740993}`, `{"a":{"action":"accept","content":{"n":9007199254740993}}}`,
		},
		`{"b":` + form + `,"a":` + strings.Replace(form, "Who", "What", 1) + `}`: {
			"What?\nWho?", `"required":["a","b"]`, `{"a":{"n":1},"b":{"n":2}}`, `{"a":{"action":"accept","content":{"n":1}},"b":{"action":"accept","content":{"n":2}}}`,
		},
	} {
		server := mcpserver.Start(t, mcpserver.Latest, asks(requests))
		o := mcp.Options{URL: server.URL, Questions: true}
		_, err := mustConnect(t, o).Call(t.Context(), "t", json.RawMessage(`{"x":1}`))
		question, ok := errors.AsType[*mcp.Question](err)
		if !ok || question.Text != c.text || !strings.Contains(string(question.Schema), c.schema) {
			t.Fatalf("%s: %+v, %v", requests, question, err)
		}
		later := mustConnect(t, o)
		out, err := later.Continue(t.Context(), "t", json.RawMessage(`{"x":1}`), question.State, json.RawMessage(c.answer))
		if want := `{"arguments":{"x":1},"state":"s","responses":` + c.responses + `}`; err != nil || string(out.Output) != want {
			t.Errorf("%s, %v, want %s", out.Output, err, want)
		}
		if _, err := later.Continue(t.Context(), "t", json.RawMessage(`{}`), question.State, json.RawMessage(`"yes"`)); !fault.Is(err, fault.InvalidRequest) {
			t.Errorf("an answer that is no object: %v", err)
		}
	}
}

// A server gets neither a model's answers nor files, and can't have people open pages. One that only wants to be called again is.
func TestSession_Call_refusedQuestions(t *testing.T) {
	for requests, want := range map[string]fault.Code{
		`{"a":{"method":"sampling/createMessage","params":{"messages":[],"maxTokens":1}}}`: fault.UnsupportedCapability,
		`{"a":{"method":"roots/list"}}`: fault.UnsupportedCapability,
		`{"a":{"method":"elicitation/create","params":{"mode":"url","url":"http://127.0.0.1/","message":"x"}}}`: fault.UnsupportedCapability,
		`{"a":{"method":"elicitation/create","params":{"message":"` + strings.Repeat("x", 20<<10) + `"}}}`:      fault.PayloadTooLarge,
		`{}`: "",
	} {
		server := mcpserver.Start(t, mcpserver.Latest, asks(requests))
		_, err := mustConnect(t, mcp.Options{URL: server.URL, Questions: true}).Call(t.Context(), "t", json.RawMessage(`{}`))
		if want == "" && err != nil || want != "" && !fault.Is(err, want) {
			t.Errorf("%.100s: %v, want %s", requests, err, want)
		}
	}
	for result, want := range map[string]fault.Code{`{"resultType":"input_required"}`: fault.RateLimited, `{"resultType":"input_required","requestState":"s"}`: fault.Unavailable} {
		server := mcpserver.Start(t, mcpserver.Latest, mcpserver.Tool{Name: "t", Call: func(http.ResponseWriter, *http.Request, mcpserver.Call) any { return json.RawMessage(result) }})
		if _, err := mustConnect(t, mcp.Options{URL: server.URL}).Call(t.Context(), "t", json.RawMessage(`{}`)); !fault.Is(err, want) || server.Calls() > 10 {
			t.Errorf("%s: %v after %d calls", result, err, server.Calls())
		}
	}
}
