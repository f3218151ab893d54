package decoders_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/nexixai/agentos/internal/mcp"
)

const streamType = "text/event-stream"

// messagePerByte keeps what an answer of answerSize allocates below 100 MiB.
const messagePerByte = 30

// costliest returns each template with the two lists that cost most if they are decoded into maps.
func costliest(templates ...string) (inputs []input) {
	for _, template := range templates {
		for _, item := range []string{`{}`, nested(`{"a":`, `}`, 50)} {
			text := strings.Replace(template, hole, list(item, answerSize), 1)
			inputs = append(inputs, input{fmt.Sprintf("%.10s in %q", item, template), []byte(text)})
		}
	}
	return inputs
}

// mcpMessageRows returns a row for each way in which a whole JSON-RPC message reaches the MCP SDK.
func mcpMessageRows() []row {
	const (
		response = `{"jsonrpc":"2.0","id":HOLE,"result":{}}`
		escaped  = `{"jsonrpc":"2.0","id":1,"\u0069d":HOLE,"result":{}}`
		unknown  = `{"jsonrpc":"2.0","id":1,"result":{},"a":HOLE}`
		failure  = `{"jsonrpc":"2.0","id":1,"error":{"code":1,"message":"a","data":HOLE}}`
		request  = `{"jsonrpc":"2.0","id":1,"method":"ping","params":{"_meta":{"a":HOLE}}}`
	)
	event := func(message string) string { return "data: " + message + "\n\n" }
	unfinishedEvent := ": comment\r\n\r\ndata: {\"id\":\r\nid: 1\r\ndata:HOLE}"

	// The SDK decodes the requests of a stream concurrently, and each is below the limit on values.
	var requests strings.Builder
	for _, id := range []string{`"id":1`, `"id":2`, `"id":3`} {
		params := list(nested(`{"a":`, `}`, 50), answerSize/3)
		requests.WriteString(event(strings.NewReplacer(`"id":1`, id, hole, params).Replace(request)))
	}
	several := input{"several requests", []byte(requests.String())}

	return []row{
		{"tool mcp message", costliest(response, escaped), answerCall(http.StatusOK, jsonType), messagePerByte},
		{"tool mcp refusal", costliest(response, unknown, failure), answerCall(http.StatusConflict, streamType), messagePerByte},
		{
			"tool mcp event", append(costliest(event(response), event(request), unfinishedEvent), several),
			answerCall(http.StatusOK, streamType), messagePerByte,
		},
		{"tool mcp standalone stream", append(costliest(event(response), event(request)), several), sendStandalone, messagePerByte},
	}
}

// callMCP calls a tool in an open session.
func callMCP(t *testing.T, o mcp.Options) {
	o.URL = toolURL
	session := mcp.Resume(o, mcp.State{ID: "a", Revision: "2025-11-25"})
	defer session.Detach()
	_, _ = session.Call(t.Context(), "a", json.RawMessage(`{}`))
}

// answerCall returns a decoder whose input is the whole body of the response to a call.
func answerCall(status int, mediaType string) func(*testing.T, []byte) {
	return func(t *testing.T, data []byte) {
		called := false
		callMCP(t, mcp.Options{Client: server(func(r *http.Request) *http.Response {
			if readRPC(r).Method != "tools/call" {
				return respond(r, http.StatusAccepted, jsonType)
			}
			called = true
			return respond(r, status, mediaType, data)
		})})
		if !called {
			t.Fatal("the server got no call")
		}
	}
}

// A watchedBody tells when its reader has finished with it.
type watchedBody struct {
	*bytes.Reader
	closed chan struct{}
}

func (b watchedBody) Close() error {
	select {
	case b.closed <- struct{}{}:
	default:
	}
	return nil
}

// sendStandalone sends the input on the stream that belongs to no call, while a call is open.
func sendStandalone(t *testing.T, data []byte) {
	body := watchedBody{bytes.NewReader(data), make(chan struct{}, 1)}
	callMCP(t, mcp.Options{Questions: true, HeldQuestions: true, Client: server(func(r *http.Request) *http.Response {
		if r.Method == http.MethodGet {
			stream := respond(r, http.StatusOK, streamType)
			stream.Body = body
			return stream
		}

		request := readRPC(r)
		if request.Method != "tools/call" {
			return respond(r, http.StatusAccepted, jsonType)
		}
		<-body.closed
		return request.respond(r, []byte(`"result":{"content":[]}`))
	})})
}

// The check of a message's id must not refuse other fields of that name.
func TestMCP_InnocentIDs(t *testing.T) {
	const want = `{"id":[{"id":{}}]}`
	const result = `"result":{"content":[],"structuredContent":` + want + `}`
	bodies := map[string]string{
		jsonType:   "{\n\n" + `"jsonrpc":"2.0","id":HOLE,` + result + "}\n",
		streamType: "id: [1]\r\n\r\n: ping\n\ndata: {\"jsonrpc\":\"2.0\",\"id\":\r\nid: {}\ndata:HOLE," + result + "}",
	}

	for mediaType, body := range bodies {
		client := server(func(r *http.Request) *http.Response {
			return respond(r, http.StatusOK, mediaType, []byte(strings.Replace(body, hole, string(readRPC(r).ID), 1)))
		})
		session := mcp.Resume(mcp.Options{URL: toolURL, Client: client}, mcp.State{ID: "a", Revision: "2025-11-25"})
		got, err := session.Call(t.Context(), "a", json.RawMessage(`{}`))
		must(t, session.Detach())

		if err != nil || string(got.Output) != want {
			t.Errorf("%s: got %s, %v; want %s", mediaType, got.Output, err, want)
		}
	}
}
