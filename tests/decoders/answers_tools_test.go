package decoders_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/agent/tool/rest"
	"github.com/nexixai/agentos/agent/tool/tooltest"
	"github.com/nexixai/agentos/internal/mcp"
	"github.com/nexixai/agentos/internal/mcp/oauth"
)

// kindsWithoutServer are the kinds of tools whose results come from the cluster, or in a request.
var kindsWithoutServer = []string{"agent", "search", "worker"}

// A new kind of tool must not bring a decoder without a bound.
func TestRows_EveryToolKind(t *testing.T) {
	contract, err := os.ReadFile("../../docs/api/stack-a/openapi.yaml")
	if err != nil {
		t.Fatal(err)
	}
	kinds := regexp.MustCompile(`kind: \{type: string, enum: \[(builtin, [^]]*)\]`).FindSubmatch(contract)
	if kinds == nil {
		t.Fatal("the contract has no list of the kinds of tools")
	}

	rows := toolRows()
	for kind := range strings.SplitSeq(string(kinds[1]), ", ") {
		if !slices.Contains(kindsWithoutServer, kind) && !hasRow(rows, "tool "+kind) {
			t.Errorf("the tool kind %s has no row", kind)
		}
	}
}

const toolURL = "https://tool.test/"

// invoke calls a tool, and fails the test unless the call has reached its server.
func invoke(t *testing.T, s server, open func(tool.Doer) tool.Kind, call tooltest.Call) {
	reached := false
	kind := open(server(func(r *http.Request) *http.Response {
		reached = true
		return s(r)
	}))

	set := tool.New(tool.Options{Kinds: map[string]tool.Kind{call.Tool.Kind: kind}})
	_, _, err := set.Invoke(t.Context(), call.Invocation("tnt_a", "tcall_a"))
	if !reached {
		t.Fatalf("the tool's server got no request: %v", err)
	}
}

// httpRow returns the row of a kind whose output is the body of a response.
func httpRow(open func(tool.Doer) tool.Kind, call tooltest.Call) row {
	return row{
		name: "tool " + call.Tool.Kind, perByte: 15, inputs: fill(hole, eventSize),
		decode: func(t *testing.T, data []byte) { invoke(t, always(http.StatusOK, jsonType, data), open, call) },
	}
}

func toolRows() []row {
	config := func(more string) json.RawMessage { return fmt.Appendf(nil, `{"url":%q%s}`, toolURL, more) }
	operation := `,"operations":[{"name":"a","method":"GET","path":"/"}]`

	return append([]row{
		httpRow(func(d tool.Doer) tool.Kind { return tool.NewBuiltin(nil, d) },
			tooltest.Call{Tool: agent.Tool{ID: "tool.http.fetch", Kind: tool.KindBuiltin}, Input: string(config(""))}),
		httpRow(func(d tool.Doer) tool.Kind { return tool.NewWebhook(d) },
			tooltest.Call{Tool: agent.Tool{ID: "tool.a", Kind: tool.KindHTTP, Config: config("")}, Input: `{}`}),
		httpRow(func(d tool.Doer) tool.Kind { return &rest.Kind{Client: d} },
			tooltest.Call{Tool: agent.Tool{ID: "tool.a.a", Kind: agent.KindREST, Config: config(operation)}, Input: `{}`}),
		{name: "tool a2a result", perByte: 10, decode: callA2A, inputs: fillEach(answerSize, a2aResults...)},
		{name: "tool a2a result below the limit", perByte: 250, decode: callA2A, inputs: fillEach(100<<10, a2aResults...)},
		{name: "tool a2a card", perByte: 100, decode: fetchCard, inputs: fillEach(250<<10,
			`{"name":"a","skills":HOLE}`, `{"name":"a","supportedInterfaces":HOLE}`, `{"name":"a","securitySchemes":HOLE}`,
		)},
	}, mcpRows()...)
}

// rpcRequest is what the fake servers read of a JSON-RPC request.
type rpcRequest struct {
	ID     json.RawMessage
	Method string
}

func readRPC(r *http.Request) (request rpcRequest) {
	if r.Body != nil {
		_ = json.NewDecoder(r.Body).Decode(&request) // a GET has none
	}
	return request
}

// respond returns a JSON-RPC response with further fields, such as `"result":{}`.
func (request rpcRequest) respond(r *http.Request, fields []byte) *http.Response {
	return respond(r, http.StatusOK, jsonType, fmt.Appendf(nil, `{"jsonrpc":"2.0","id":%s,`, request.ID), fields, []byte("}"))
}

var a2aResults = []string{
	`"result":{"message":{"messageId":"m","role":"ROLE_AGENT","parts":HOLE}}`,
	`"result":{"message":{"messageId":"m","role":"ROLE_AGENT","parts":[{"data":HOLE}]}}`,
	`"result":{"task":{"id":"t","status":{"state":"TASK_STATE_COMPLETED"},"artifacts":HOLE}}`,
}

const a2aCard = `{"name":"a","supportedInterfaces":[{"url":"` + toolURL + `","protocolBinding":"JSONRPC","protocolVersion":"1.0"}]}`

func openA2A(d tool.Doer) tool.Kind { return &tool.A2A{Client: d} }

func a2aTool() agent.Tool {
	return agent.Tool{ID: "tool.a", Kind: agent.KindA2A, Config: fmt.Appendf(nil, `{"url":%q}`, toolURL)}
}

func callA2A(t *testing.T, data []byte) {
	call := tooltest.Call{Tool: a2aTool(), Input: `{"text":"hi"}`}
	call.Tool.Card = &agent.Card{Name: "a", URL: toolURL, Binding: "JSONRPC", ProtocolVersion: "1.0"}

	sent := false
	invoke(t, func(r *http.Request) *http.Response {
		if r.Method == http.MethodGet {
			return respond(r, http.StatusOK, jsonType, []byte(a2aCard))
		}
		sent = true
		return readRPC(r).respond(r, data)
	}, openA2A, call)
	if !sent {
		t.Fatal("the agent got no message")
	}
}

func fetchCard(t *testing.T, data []byte) {
	set := tool.New(tool.Options{Kinds: map[string]tool.Kind{agent.KindA2A: openA2A(always(http.StatusOK, jsonType, data))}})
	_, _ = set.Card(t.Context(), new(a2aTool()))
}

// connectMCP opens a session with a server that answers every request after the handshake with the fields.
func connectMCP(t *testing.T, fields []byte) *mcp.Session {
	s, err := mcp.Connect(t.Context(), mcp.Options{URL: toolURL, Client: server(func(r *http.Request) *http.Response {
		switch request := readRPC(r); {
		case request.ID == nil:
			return respond(r, http.StatusAccepted, jsonType)
		case request.Method == "initialize":
			return request.respond(r, []byte(`"result":{"protocolVersion":"2025-11-25","capabilities":{"tools":{}},"serverInfo":{}}`))
		case strings.HasPrefix(request.Method, "tools/"):
			return request.respond(r, fields)
		default:
			return request.respond(r, []byte(`"error":{"code":-32601,"message":"unknown"}`))
		}
	})})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func mcpRows() []row {
	call := func(t *testing.T, data []byte) {
		s := connectMCP(t, data)
		defer s.Close()
		_, _ = s.Call(t.Context(), "a", json.RawMessage(`{}`))
	}
	listTools := func(t *testing.T, data []byte) {
		s := connectMCP(t, data)
		defer s.Close()
		_, _ = s.Tools(t.Context())
	}
	lists := []string{`"result":{"tools":HOLE}`, `"result":{"tools":[{"name":"a","inputSchema":{"a":HOLE}}]}`}

	return []row{
		{name: "tool mcp result", perByte: 25, decode: call, inputs: slices.Concat(
			fill(`"result":{"content":HOLE}`, answerSize, `{"type":"text","text":"1"}`),
			fillEach(answerSize,
				`"result":{"content":[{"type":"text","text":"1"}],"structuredContent":HOLE}`, `"result":{"content":[],"_meta":HOLE}`,
				`"result":{"resultType":"input_required","inputRequests":HOLE}`, `"error":{"code":1,"message":"a","data":HOLE}`,
			),
		)},
		{name: "tool mcp list", perByte: 15, decode: listTools, inputs: fillEach(answerSize, lists...)},
		{name: "tool mcp list below the limit", perByte: 200, decode: listTools, inputs: fillEach(100<<10, lists...)},
	}
}

func signInRows() []row {
	discover := func(t *testing.T, data []byte) {
		address := &url.URL{Scheme: "https", Host: "tool.test"}
		_, _ = oauth.Discover(t.Context(), always(http.StatusOK, jsonType, data), address, oauth.Challenge{}, "")
	}
	requestToken := func(t *testing.T, data []byte) {
		client := oauth.Client{Credentials: oauth.Credentials{ID: "a", Secret: "b"}, Method: "client_secret_post", TokenURL: toolURL}
		_, _ = client.Token(t.Context(), always(http.StatusOK, jsonType, data), nil)
	}

	return []row{
		{name: "oauth discovery", perByte: 20, decode: discover, inputs: fill(`{"scopes_supported":HOLE}`, eventSize)},
		{name: "oauth token", perByte: 10, decode: requestToken, inputs: fill(`{"access_token":"a","b":HOLE}`, eventSize)},
		{
			name: "oidc documents", perByte: 10, decode: readIssuer,
			inputs: fillEach(eventSize, `{"keys":HOLE}`, `{"scopes_supported":HOLE}`),
		},
	}
}
