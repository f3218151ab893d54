package mcp_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/mcp"
	"github.com/nexixai/agentos/tests/fake/mcpserver"
)

// A server of the HTTP+SSE transport gets its key in the address that it has named, while the rest of
// its stream is masked.
func TestSession_credentialInEndpoint(t *testing.T) {
	const key = "key-0123456789abcdef"
	responses := make(chan string, 8)

	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var request struct {
			ID     json.RawMessage
			Method string
			Params struct{ Name string }
		}
		_ = json.NewDecoder(r.Body).Decode(&request) // a GET has none

		switch {
		case r.Method == http.MethodGet:
			w.Header().Set("Content-Type", "text/event-stream")
			for event := ": hello\nevent: endpoint\ndata: /messages?key=" + key; ; {
				fmt.Fprint(w, event+"\n\n")
				w.(http.Flusher).Flush()

				select {
				case response := <-responses:
					event = `data: {"jsonrpc":"2.0",` + response + "}"
				case <-r.Context().Done():
					return
				}
			}
		case r.URL.RequestURI() != "/messages?key="+key:
			w.WriteHeader(http.StatusMethodNotAllowed)
		case request.Method == "initialize":
			responses <- fmt.Sprintf(`"id":%s,"result":{"protocolVersion":"2024-11-05","capabilities":{},"serverInfo":{"name":"a"}}`, request.ID)
		case request.Params.Name == "drop":
			panic(http.ErrAbortHandler)
		case request.Method == "tools/call":
			responses <- fmt.Sprintf(`"id":%s,"result":{"content":[{"type":"text","text":"got %s"}]}`, request.ID, key)
		case request.ID != nil:
			responses <- fmt.Sprintf(`"id":%s,"error":{"code":-32601,"message":"unknown"}`, request.ID)
		}
	}))
	t.Cleanup(server.Close)

	session := mustConnect(t, mcp.Options{URL: server.URL + "/sse", Headers: map[string]string{"X-Api-Key": key}})
	if result, err := session.Call(t.Context(), "t", json.RawMessage(`{}`)); string(result.Output) != `"got ********"` {
		t.Errorf("got %s and %v, want asterisks", result.Output, err)
	}

	if _, err := session.Call(t.Context(), "drop", json.RawMessage(`{}`)); err == nil || strings.Contains(err.Error(), key) {
		t.Errorf("got %v, want an error without the key", err)
	}
}

// A failure has the status 200, and lacks even a short key. Tool workers use such a session too.
func TestSession_shortCredential(t *testing.T) {
	fails := mcpserver.Tool{Name: "t", Call: func(_ http.ResponseWriter, r *http.Request, _ mcpserver.Call) any {
		return json.RawMessage(`{"isError":true,"content":[{"type":"text","text":"Invalid API key: ` + r.Header.Get("X-Api-Key") + `"}]}`)
	}}

	for _, revision := range []string{mcpserver.Sessions, mcpserver.Latest} {
		server := mcpserver.Start(t, revision, fails)
		session := mustConnect(t, mcp.Options{URL: server.URL, Headers: map[string]string{"X-Api-Key": "short-key"}})

		for name, want := range map[string]string{"t": "Invalid API key: ********", "short-key": "unknown tool ********"} {
			if _, err := session.Call(t.Context(), name, json.RawMessage(`{}`)); err == nil || !strings.Contains(fault.Of(err).Message, want) {
				t.Errorf("%s: got %v, want %q", revision, err, want)
			}
		}
	}
}
