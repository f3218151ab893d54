// Package mcpserver has a fake server of the Model Context Protocol over HTTP, which listens on loopback. It speaks either revision, and a
// test chooses what it offers and how each call goes, also against the rules of the protocol. It imports nothing of this module.
package mcpserver

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
)

// The revisions of the protocol.
const (
	Sessions = "2025-11-25" // with a handshake and sessions
	Latest   = "2026-07-28" // without them
)

// Tool is a tool that the server offers.
type Tool struct {
	Name        string         `json:"name"`
	Description string         `json:"description,omitempty"`
	InputSchema map[string]any `json:"inputSchema"`
	// Call answers a call. It returns the result, or writes the whole response by itself and returns nil.
	Call func(w http.ResponseWriter, r *http.Request, c Call) any `json:"-"`
}

// Call is what a client sends to call a tool.
type Call struct {
	ID             json.RawMessage            `json:"-"` // of the request, for responses that a tool writes by itself
	Name           string                     `json:"name"`
	Arguments      json.RawMessage            `json:"arguments"`
	InputResponses json.RawMessage            `json:"inputResponses"`
	RequestState   string                     `json:"requestState"`
	Meta           map[string]json.RawMessage `json:"_meta"`
}

// Text is the result of a call that gives one text.
func Text(text string) map[string]any {
	return map[string]any{"content": []any{map[string]any{"type": "text", "text": text}}, "resultType": "complete"}
}

// Server is a running server.
type Server struct {
	*httptest.Server
	revision string

	mu      sync.Mutex
	tools   []Tool
	headers http.Header
	methods []string
	calls   int
}

// Start starts a server that speaks a revision. It is closed at the end of the test.
func Start(tb testing.TB, revision string, tools ...Tool) *Server {
	tb.Helper()
	s := &Server{revision: revision, tools: tools}
	s.Server = httptest.NewServer(s)
	tb.Cleanup(func() {
		s.CloseClientConnections()
		s.Close()
	})
	return s
}

// Offer replaces the tools.
func (s *Server) Offer(tools ...Tool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.tools = tools
}

// Calls returns how many calls of tools have arrived.
func (s *Server) Calls() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.calls
}

// Headers returns those of the last request.
func (s *Server) Headers() http.Header {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.headers
}

// Methods returns the methods of all requests, in their order.
func (s *Server) Methods() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return append([]string(nil), s.methods...)
}

type request struct {
	ID     json.RawMessage `json:"id"`
	Method string          `json:"method"`
	Params json.RawMessage `json:"params"`
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var req request
	if r.Method != http.MethodPost {
		w.WriteHeader(http.StatusMethodNotAllowed)
		return
	}
	if err := json.NewDecoder(r.Body).Decode(&req); err != nil {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	s.mu.Lock()
	s.headers, s.methods = r.Header.Clone(), append(s.methods, req.Method)
	tools := s.tools
	s.mu.Unlock()
	if req.ID == nil {
		w.WriteHeader(http.StatusAccepted)
		return
	}
	capabilities := map[string]any{"tools": map[string]any{}}
	switch {
	case req.Method == "server/discover" && s.revision == Latest:
		Answer(w, req.ID, map[string]any{"supportedVersions": []string{Latest}, "capabilities": capabilities, "resultType": "complete"})
	case req.Method == "initialize" && s.revision == Sessions:
		w.Header().Set("Mcp-Session-Id", "a-session")
		Answer(w, req.ID, map[string]any{"protocolVersion": Sessions, "capabilities": capabilities, "serverInfo": map[string]any{"name": "fake", "version": "1"}})
	case req.Method == "tools/list":
		Answer(w, req.ID, map[string]any{"tools": tools, "resultType": "complete"})
	case req.Method == "tools/call":
		s.call(w, r, req, tools)
	default:
		refuse(w, req.ID, -32601, "there is no method "+req.Method)
	}
}

func (s *Server) call(w http.ResponseWriter, r *http.Request, req request, tools []Tool) {
	s.mu.Lock()
	s.calls++
	s.mu.Unlock()
	c := Call{ID: req.ID}
	if err := json.Unmarshal(req.Params, &c); err != nil {
		refuse(w, req.ID, -32602, err.Error())
		return
	}
	for _, t := range tools {
		if t.Name == c.Name {
			if result := t.Call(w, r, c); result != nil {
				Answer(w, req.ID, result)
			}
			return
		}
	}
	refuse(w, req.ID, -32602, "unknown tool "+c.Name)
}

// Answer writes the response to a request.
func Answer(w http.ResponseWriter, id json.RawMessage, result any) {
	write(w, map[string]any{"jsonrpc": "2.0", "id": id, "result": result})
}

func refuse(w http.ResponseWriter, id json.RawMessage, code int, why string) {
	write(w, map[string]any{"jsonrpc": "2.0", "id": id, "error": map[string]any{"code": code, "message": why}})
}

func write(w http.ResponseWriter, v any) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(v)
}
