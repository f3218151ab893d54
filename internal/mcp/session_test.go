package mcp_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	sdk "github.com/modelcontextprotocol/go-sdk/mcp"
	"go.uber.org/goleak"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/mcp"
	"github.com/nexixai/agentos/tests/fake/mcpserver"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func connect(t *testing.T, o mcp.Options) (*mcp.Session, error) {
	t.Helper()
	client := &http.Client{Transport: &http.Transport{}}
	o.Client = client
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	s, err := mcp.Connect(ctx, o)
	t.Cleanup(func() {
		if err == nil {
			_ = s.Close()
		}
		client.CloseIdleConnections()
	})
	return s, err
}

func mustConnect(t *testing.T, o mcp.Options) *mcp.Session {
	t.Helper()
	s, err := connect(t, o)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// TestSession talks to the servers of the library, in both revisions and both forms of responses.
func TestSession(t *testing.T) {
	server := sdk.NewServer(&sdk.Implementation{Name: "shop", Version: "1"}, nil)
	type query struct {
		Mail string `json:"mail"`
	}
	sdk.AddTool(server, &sdk.Tool{Name: "find", Description: "Finds a customer."}, func(_ context.Context, _ *sdk.CallToolRequest, q query) (*sdk.CallToolResult, map[string]any, error) {
		if q.Mail == "nobody" {
			return nil, nil, fmt.Errorf("no such customer")
		}
		return nil, map[string]any{"customer": q.Mail, "number": json.Number("9007199254740993")}, nil
	})
	for name, options := range map[string]*sdk.StreamableHTTPOptions{
		"sessions": {}, "stateless": {Stateless: true}, "JSON": {JSONResponse: true}, "stateless JSON": {Stateless: true, JSONResponse: true},
	} {
		t.Run(name, func(t *testing.T) {
			web := httptest.NewServer(sdk.NewStreamableHTTPHandler(func(*http.Request) *sdk.Server { return server }, options))
			t.Cleanup(web.Close) // after the session, whose end it has to hear of
			s := mustConnect(t, mcp.Options{URL: web.URL})
			tools, err := s.Tools(t.Context())
			if err != nil || len(tools) != 1 || tools[0].Name != "find" || tools[0].Description != "Finds a customer." || !strings.Contains(string(tools[0].InputSchema), `"mail":{"type":"string"}`) {
				t.Fatalf("tools %+v, %v", tools, err)
			}
			if out, err := s.Call(t.Context(), "find", json.RawMessage(`{"mail":"a@b"}`)); err != nil || string(out.Output) != `{"customer":"a@b","number":9007199254740993}` {
				t.Errorf("output %s, %v", out.Output, err)
			}
			if _, err := s.Call(t.Context(), "find", json.RawMessage(`{"mail":"nobody"}`)); !fault.Is(err, fault.InvalidRequest) || fault.Of(err).Message != "no such customer" {
				t.Errorf("a failure of the tool: %v", err)
			}
			if _, err := s.Call(t.Context(), "lose", json.RawMessage(`{}`)); !fault.Is(err, fault.InvalidRequest) {
				t.Errorf("an unknown tool: %v", err)
			}
		})
	}
}

// TestSession_Call_outputs has the outputs that a model and the journal get.
func TestSession_Call_outputs(t *testing.T) {
	for result, want := range map[string]string{
		`{"content":[]}`: `null`,
		`{"content":[{"type":"text","text":"hello"}]}`:                       `"hello"`,
		`{"content":[{"type":"text","text":"{\"a\":1}"}]}`:                   `{"a":1}`,
		`{"content":[{"type":"text","text":"x"}],"structuredContent":[1,2]}`: `[{"type":"text","text":"x"},{"type":"structured","value":[1,2]}]`,
		// Text that only repeats structured content is left out, and the members keep their order.
		`{"content":[{"type":"text","text":"{\"a\": 2, \"b\": 1}"}],"structuredContent":{"b":1,"a":2}}`:                `{"b":1,"a":2}`,
		`{"content":[{"type":"text","text":"x"},{"type":"text","text":"y"}],"structuredContent":{"result":["x","y"]}}`: `{"result":["x","y"]}`,
		`{"content":[{"type":"text","text":"<x>"}],"structuredContent":null}`:                                          `"<x>"`,
		`{"content":[{"type":"image","data":"AA/A"}],"structuredContent":{"q":"\"","data":"AA\/A"}}`:                   `[{"type":"image","bytes":3},{"type":"structured","value":{"q":"\"","data":"(3 bytes)"}}]`,
		`{"content":[{"type":"video","uri":"a:b"},{"type":"text","text":"x"}]}`:                                        `[{"type":"video","uri":"a:b"},{"type":"text","text":"x"}]`,

		`{"content":[{"type":"text","text":"x"},{"type":"image","data":"AAAA","mimeType":"image/png"}]}`:                                      `[{"type":"text","text":"x"},{"type":"image","mime_type":"image/png","bytes":3}]`,
		`{"content":[{"type":"resource","resource":{"uri":"a:b","text":"t"}},{"type":"resource_link","uri":"a:c","name":"n"}]}`:               `[{"type":"resource","text":"t","uri":"a:b"},{"type":"link","uri":"a:c","name":"n"}]`,
		`{"content":[{"type":"resource","resource":{"uri":"a:b","blob":"AAAA","mimeType":"x/y"}},{"type":"audio","data":"","mimeType":"z"}]}`: `[{"type":"resource","uri":"a:b","mime_type":"x/y","bytes":3},{"type":"audio","mime_type":"z"}]`,
	} {
		server := mcpserver.Start(t, mcpserver.Latest, mcpserver.Tool{Name: "t", Call: func(http.ResponseWriter, *http.Request, mcpserver.Call) any { return json.RawMessage(result) }})
		s := mustConnect(t, mcp.Options{URL: server.URL})
		if out, err := s.Call(t.Context(), "t", json.RawMessage(`{}`)); err != nil || string(out.Output) != want {
			t.Errorf("%s\n gives %s, %v\n  want %s", result, out.Output, err, want)
		}
	}
}

// The limit on the values of a message must not cost a caller the result of a large query.
func TestSession_Call_largeResult(t *testing.T) {
	want := `{"rows":[` + strings.Repeat(`[1,2],`, 250_000) + `[3,4]]}`
	result := fmt.Appendf(nil, `{"content":[{"type":"text","text":%q}],"structuredContent":%s}`, want, want)
	call := func(http.ResponseWriter, *http.Request, mcpserver.Call) any { return json.RawMessage(result) }
	server := mcpserver.Start(t, mcpserver.Latest, mcpserver.Tool{Name: "t", Call: call})

	out, err := mustConnect(t, mcp.Options{URL: server.URL}).Call(t.Context(), "t", json.RawMessage(`{}`))
	if err != nil || string(out.Output) != want {
		t.Errorf("got %.50s (%d bytes) and %v, want the %d bytes of structured content", out.Output, len(out.Output), err, len(want))
	}
}

// TestSession_Call_misbehaving: whatever a server does, the caller gets an error with a code, in time.
func TestSession_Call_misbehaving(t *testing.T) {
	raw := func(status int, kind, body string) func(http.ResponseWriter, *http.Request, mcpserver.Call) any {
		return func(w http.ResponseWriter, _ *http.Request, _ mcpserver.Call) any {
			w.Header().Set("Content-Type", kind)
			w.WriteHeader(status)
			_, _ = io.WriteString(w, body)
			return nil
		}
	}
	for name, c := range map[string]struct {
		call func(http.ResponseWriter, *http.Request, mcpserver.Call) any
		want fault.Code
	}{
		"breaks off": {func(http.ResponseWriter, *http.Request, mcpserver.Call) any { panic(http.ErrAbortHandler) }, fault.Unavailable},
		"hangs":      {func(_ http.ResponseWriter, r *http.Request, _ mcpserver.Call) any { <-r.Context().Done(); return nil }, fault.Timeout},
		"floods": {func(w http.ResponseWriter, r *http.Request, _ mcpserver.Call) any {
			w.Header().Set("Content-Type", "text/event-stream")
			for r.Context().Err() == nil {
				if _, err := io.WriteString(w, "event: message\ndata: {\"jsonrpc\":\"2.0\",\"method\":\"notifications/message\",\"params\":{\"data\":\""+strings.Repeat("x", 1<<12)+"\"}}\n\n"); err != nil {
					break
				}
			}
			return nil
		}, fault.Unavailable},
		"sends too much":      {raw(200, "application/json", `{"jsonrpc":"2.0","id":1,"result":"`+strings.Repeat("x", 5<<20)), fault.Unavailable},
		"answers nonsense":    {raw(200, "application/json", `<html>`), fault.Unavailable},
		"answers a page":      {raw(200, "text/html", `<html>`), fault.Unavailable},
		"answers null":        {raw(200, "application/json", `null`), fault.Unavailable},
		"ends without result": {raw(200, "text/event-stream", "event: message\ndata: \n\n"), fault.Unavailable},
		"fails":               {raw(500, "text/plain", "oops"), fault.Unavailable},
		"is busy":             {raw(429, "text/plain", ""), fault.RateLimited},
		"refuses":             {raw(403, "text/plain", ""), fault.InvalidRequest},
		"lost the session":    {raw(404, "text/plain", ""), fault.Unavailable},
		"internal error":      {raw(200, "application/json", `{"jsonrpc":"2.0","id":%ID,"error":{"code":-32603,"message":"oops"}}`), fault.Unavailable},
	} {
		for _, revision := range []string{mcpserver.Latest, mcpserver.Sessions} {
			t.Run(name+" "+revision, func(t *testing.T) {
				t.Parallel()
				arrived := make(chan struct{})
				arrive := sync.OnceFunc(func() { close(arrived) })
				call := func(w http.ResponseWriter, r *http.Request, in mcpserver.Call) any {
					arrive()
					return c.call(w, r, in)
				}
				server := mcpserver.Start(t, revision, mcpserver.Tool{Name: "t", Call: call})
				s := mustConnect(t, mcp.Options{URL: server.URL})
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				if name == "hangs" {
					ctx = expiring{ctx, arrived}
				}
				defer cancel()
				_, err := s.Call(ctx, "t", json.RawMessage(`{}`))
				if name == "hangs" {
					if err != context.DeadlineExceeded {
						t.Errorf("%v", err)
					}
				} else if !fault.Is(err, c.want) {
					t.Errorf("%v, want %s", err, c.want)
				}
				if server.Calls() != 1 {
					t.Errorf("called %d times", server.Calls())
				}
			})
		}
	}
}

// expiring is a context whose deadline passes when done is closed.
type expiring struct {
	context.Context
	done chan struct{}
}

func (e expiring) Done() <-chan struct{} { return e.done }

func (e expiring) Err() error {
	select {
	case <-e.done:
		return context.DeadlineExceeded
	default:
		return nil
	}
}

func TestConnect_unknownCertificate(t *testing.T) {
	web := httptest.NewTLSServer(http.NotFoundHandler())
	defer web.Close()
	_, err := connect(t, mcp.Options{URL: web.URL})
	if !fault.Is(err, fault.Unavailable) || !strings.Contains(fault.Of(err).Message, "the certificate") {
		t.Errorf("got %v", err)
	}
}

// TestConnect_DiscoveryFails checks that a temporary failure isn't hidden by the refusal of the older handshake.
func TestConnect_DiscoveryFails(t *testing.T) {
	for _, c := range []struct {
		revision string
		status   int
		want     fault.Code
	}{
		{mcpserver.Latest, http.StatusServiceUnavailable, fault.Unavailable},
		{mcpserver.Latest, http.StatusTooManyRequests, fault.RateLimited},
		{mcpserver.Sessions, http.StatusInternalServerError, ""},
	} {
		server := mcpserver.Start(t, c.revision)
		gateway := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("Mcp-Method") != "server/discover" {
				server.ServeHTTP(w, r)
				return
			}
			w.Header().Set("Retry-After", "7")
			w.WriteHeader(c.status)
		}))
		t.Cleanup(gateway.Close)

		_, err := connect(t, mcp.Options{URL: gateway.URL})
		if fault.CodeOf(err) != c.want {
			t.Errorf("%s, %d: got %v, want the code %q", c.revision, c.status, err, c.want)
		}
		if err != nil && fault.Of(err).RetryAfter != 7*time.Second {
			t.Errorf("%d: got a pause of %v, want 7s", c.status, fault.Of(err).RetryAfter)
		}
	}
}
