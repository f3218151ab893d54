// Package server serves tools by the Model Context Protocol over stateless streamable HTTP, in
// revision 2026-07-28 and earlier ones. It keeps nothing between requests, so any process can answer
// any of them. The caller authenticates the client and reads the message.
//
// # Cancellation
//
// From revision 2026-07-28 on, a client cancels a call by closing its request. Before, that means
// nothing, and it sends a notification with the request's id, which may reach another process. Clients
// number their requests alike, so initialize returns a random session id. It is stored nowhere and
// never checked: it only makes Call.ID unique.
package server

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/modelcontextprotocol/go-sdk/jsonrpc"
	sdk "github.com/modelcontextprotocol/go-sdk/mcp"
)

const (
	sessionHeader = "Mcp-Session-Id"
	// statelessRevision is the first revision without a handshake. Revisions are dates, and sort as text.
	statelessRevision = "2026-07-28"
)

// Tools are the tools of one client. An error of a method is sent as a protocol error with its text.
type Tools interface {
	// List returns the page of tools after cursor; next is empty on the last page.
	List(ctx context.Context, cursor string) (tools []Tool, next string, err error)
	// Call calls a tool. ctx ends when the client closes its request.
	Call(ctx context.Context, call *Call) (*Result, error)
	// Cancel cancels the call with this Call.ID, which may be in progress in another process.
	Cancel(ctx context.Context, callID string)
}

// ErrInvalidParams marks an error as the client's: an unknown tool, or a wrong cursor.
var ErrInvalidParams = errors.New("invalid params")

// Tool describes a tool. Both schemas must have the type object; OutputSchema may be nil.
type Tool struct {
	Name, Title, Description  string
	InputSchema, OutputSchema json.RawMessage
	ReadOnly                  bool
}

// Call is one call of a tool.
type Call struct {
	// ID is the id that Tools.Cancel gets for this call. It is empty if the client cancels by closing
	// its request.
	ID   string
	Name string
	// Arguments is the JSON value that the client has sent; "{}" if there is none.
	Arguments json.RawMessage
	// Progress notifies the client, if that has asked for it. It isn't safe for concurrent use.
	Progress func(message string)
	// WantsProgress says that the client has asked for it.
	WantsProgress bool
}

// Result is the outcome of a call.
type Result struct {
	Text string
	// Note, unless it is "", is a second text block.
	Note string
	// Structured is a JSON object, or nil.
	Structured json.RawMessage
	IsError    bool
	Meta       map[string]string
}

// Message is a valid request or notification of JSON-RPC 2.0.
type Message struct {
	JSONRPC string          `json:"jsonrpc"`
	ID      json.RawMessage `json:"id,omitempty"`
	Method  string          `json:"method"`
	Params  json.RawMessage `json:"params,omitempty"`
}

// Server describes the server to its clients.
type Server struct{ Name, Version, Instructions string }

// Serve responds to m, which was read from the body of r. It returns when no method of tools is running.
func (s Server) Serve(w http.ResponseWriter, r *http.Request, m Message, tools Tools) {
	var params struct {
		RequestID json.RawMessage `json:"requestId"`
		Meta      struct {
			ProgressToken json.RawMessage `json:"progressToken"`
		} `json:"_meta"`
	}
	_ = json.Unmarshal(m.Params, &params) // the SDK reports what is wrong with them
	stateless := r.Header.Get("Mcp-Protocol-Version") >= statelessRevision
	x := &exchange{r: r, tools: tools}
	switch {
	case len(m.ID) == 0:
		if m.Method == "notifications/cancelled" && len(params.RequestID) > 0 && !stateless {
			tools.Cancel(r.Context(), callID(r, params.RequestID))
		}
		w.WriteHeader(http.StatusAccepted)
		return
	case !slices.Contains([]string{"initialize", "server/discover", "ping", "tools/list", "tools/call"}, m.Method):
		status := http.StatusOK
		if stateless {
			status = http.StatusNotFound
		}
		WriteError(w, status, m.ID, jsonrpc.CodeMethodNotFound, fmt.Sprintf("Method %.64q not found.", m.Method))
		return
	case m.Method == "initialize":
		w.Header().Set(sessionHeader, rand.Text())
	case !stateless:
		x.callID = callID(r, m.ID)
	}
	x.streams = len(params.Meta.ProgressToken) > 0 &&
		strings.Contains(strings.Join(r.Header.Values("Accept"), ","), "text/event-stream")

	server := sdk.NewServer(&sdk.Implementation{Name: s.Name, Version: s.Version}, &sdk.ServerOptions{
		Instructions: s.Instructions, Capabilities: &sdk.ServerCapabilities{Tools: &sdk.ToolCapabilities{}},
	})
	server.AddReceivingMiddleware(x.intercept)
	sdk.NewStreamableHTTPHandler(func(*http.Request) *sdk.Server { return server }, &sdk.StreamableHTTPOptions{
		Stateless: true, JSONResponse: !x.streams,
		MaxRequestBodyBytes: -1, // the caller has limited it
		// DNS rebinding gains nothing without a credential, and the check would refuse a local reverse proxy.
		DisableLocalhostProtection: true,
	}).ServeHTTP(&errorWriter{ResponseWriter: w, id: m.ID}, withMessage(r, m))
}

// callID identifies a request among those of all clients.
func callID(r *http.Request, requestID json.RawMessage) string {
	return r.Header.Get(sessionHeader) + " " + string(requestID)
}

// withMessage returns a copy of r with m as its body, and with the headers that the SDK insists on.
func withMessage(r *http.Request, m Message) *http.Request {
	var body bytes.Buffer
	encoder := json.NewEncoder(&body)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(m) // its members are valid JSON
	r = r.Clone(r.Context())
	r.Body = io.NopCloser(&body)
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("Accept", "application/json, text/event-stream")
	return r
}

// WriteError responds with an error of JSON-RPC. id is that of the request, or nil if it's unknown.
func WriteError(w http.ResponseWriter, status int, id json.RawMessage, code int, message string) {
	body, _ := json.Marshal(struct {
		JSONRPC string          `json:"jsonrpc"`
		ID      json.RawMessage `json:"id"`
		Error   jsonrpc.Error   `json:"error"`
	}{"2.0", id, jsonrpc.Error{Code: int64(code), Message: message}})
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_, _ = w.Write(body)
}

// errorWriter turns the refusals that the SDK writes with http.Error into errors of JSON-RPC.
type errorWriter struct {
	http.ResponseWriter
	id      json.RawMessage
	refusal int // the status of such a refusal, whose text is written next
}

// WriteHeader implements http.ResponseWriter.
func (w *errorWriter) WriteHeader(status int) {
	if status >= http.StatusBadRequest && strings.HasPrefix(w.Header().Get("Content-Type"), "text/plain") {
		w.refusal = status
		return
	}
	w.ResponseWriter.WriteHeader(status)
}

// Write implements http.ResponseWriter.
func (w *errorWriter) Write(b []byte) (int, error) {
	if w.refusal == 0 {
		return w.ResponseWriter.Write(b)
	}
	WriteError(w.ResponseWriter, w.refusal, w.id, jsonrpc.CodeInvalidRequest, strings.TrimSpace(string(b)))
	return len(b), nil
}

// Flush implements http.Flusher.
func (w *errorWriter) Flush() { _ = http.NewResponseController(w.ResponseWriter).Flush() }
