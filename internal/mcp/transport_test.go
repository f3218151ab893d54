package mcp_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/mcp"
	"github.com/nexixai/agentos/tests/fake/mcpserver"
)

func TestSession_Tools_memberOrder(t *testing.T) {
	for _, sse := range []bool{false, true} {
		server := mcpserver.StartStateful(t, mcpserver.StatefulOptions{SSE: sse})
		tools, err := mustConnect(t, mcp.Options{URL: server.URL}).Tools(t.Context())
		if err != nil || string(tools[0].InputSchema) != `{"type":"object","properties":{"reasoning":{},"answer":{}}}` {
			t.Errorf("SSE %t: %s, %v", sse, tools, err)
		}
	}
}

// A server of the HTTP+SSE transport can't have the messages and their credentials sent elsewhere.
func TestConnect_foreignEndpoint(t *testing.T) {
	other := mcpserver.Start(t, mcpserver.Sessions)
	server := mcpserver.StartStateful(t, mcpserver.StatefulOptions{SSE: true, Endpoint: other.URL})
	if _, err := connect(t, mcp.Options{URL: server.URL}); !fault.Is(err, fault.Forbidden) || len(other.Methods()) > 0 {
		t.Errorf("got %v; the other server got %v", err, other.Methods())
	}
}

func TestSession_Call_failureReasons(t *testing.T) {
	for result, want := range map[string]string{
		`{"isError":true,"content":[],"structuredContent":{"why":"sold out"}}`:                  `{"why":"sold out"}`,
		`{"isError":true,"content":[{"type":"text","text":"No."}],"structuredContent":{"n":0}}`: "No.\n" + `{"n":0}`,
	} {
		server := mcpserver.Start(t, mcpserver.Latest, mcpserver.Tool{Name: "t", Call: func(http.ResponseWriter, *http.Request, mcpserver.Call) any {
			return json.RawMessage(result)
		}})
		_, err := mustConnect(t, mcp.Options{URL: server.URL}).Call(t.Context(), "t", json.RawMessage(`{}`))
		if !fault.Is(err, fault.InvalidRequest) || fault.Of(err).Message != want {
			t.Errorf("%s: %v", result, err)
		}
	}
	server := mcpserver.StartStateful(t, mcpserver.StatefulOptions{})
	_, err := mustConnect(t, mcp.Options{URL: server.URL}).Call(t.Context(), "invalid", json.RawMessage(`{}`))
	if !fault.Is(err, fault.InvalidRequest) || !strings.HasSuffix(fault.Of(err).Message, `bad session_name (code -32602) {"field":"x"}`) {
		t.Errorf("an error with data: %v", err)
	}
}

// A stream that ends before the result is resumed after its last event. If the session is gone by
// then, the call is not made again: it has begun.
func TestSession_Call_resumedStream(t *testing.T) {
	for _, gone := range []bool{false, true} {
		var id atomic.Pointer[json.RawMessage]
		server := mcpserver.Start(t, mcpserver.Sessions, mcpserver.Tool{Name: "t", Call: func(w http.ResponseWriter, _ *http.Request, c mcpserver.Call) any {
			id.Store(&c.ID)
			w.Header().Set("Content-Type", "text/event-stream")
			fmt.Fprint(w, "id: first\nretry: 1\ndata: \n\n")
			return nil
		}})
		front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.Header.Get("Last-Event-ID") != "first" || r.Header.Get("Mcp-Session-Id") == "":
				server.ServeHTTP(w, r)
			case gone:
				w.WriteHeader(http.StatusNotFound)
			default:
				w.Header().Set("Content-Type", "text/event-stream")
				fmt.Fprintf(w, `data: {"jsonrpc":"2.0","id":%s,"result":{"content":[{"type":"text","text":"7"}]}}`+"\n\n", *id.Load())
			}
		}))
		t.Cleanup(front.Close)
		out, err := newCaller(t, front.URL, 1, nil).call(t.Context(), "a", "t")
		if gone && !fault.Is(err, fault.Unavailable) || !gone && out != "7" || server.Calls() != 1 {
			t.Errorf("gone %t: %q, %v after %d calls", gone, out, err, server.Calls())
		}
	}
}
