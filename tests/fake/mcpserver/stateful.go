package mcpserver

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"image"
	"image/png"
	"net/http"
	"net/http/httptest"
	"strconv"
	"sync"
	"testing"
)

// StatefulOptions says how a Stateful server behaves.
type StatefulOptions struct {
	// SSE selects the HTTP+SSE transport instead of streamable HTTP.
	SSE bool
	// Endpoint replaces the address for messages that the HTTP+SSE transport announces.
	Endpoint string
	// Unknown is the status for a session that the server doesn't know; 0 means 404.
	Unknown int
	// AskAside sends questions on the standalone stream instead of the call's own.
	AskAside bool
}

// Stateful is a running server of revision 2025-11-25 that keeps a counter for each session. Its tools are:
//
//	count    adds one to the counter and returns it
//	restart  forgets all sessions
//	ask      asks for the form Form, and returns the response
//	picture  returns a text and the image of Picture
//	invalid  is refused with status 400
//	drop     breaks off its response
//	hang     waits until the client cancels it
type Stateful struct {
	*httptest.Server
	o StatefulOptions

	mu       sync.Mutex
	sessions map[string]*session
	waiting  map[string]chan json.RawMessage // for responses and cancellations, by request id
	canceled int
}

// Form is the schema of the question of the tool ask.
const Form = `{"type":"object","properties":{"seats":{"type":"integer"},"room":{"type":"string","enum":["hall","garden"],"default":"hall"}}}`

// schema is the input schema of all tools. Its members are not in alphabetical order.
const schema = `{"type":"object","properties":{"reasoning":{},"answer":{}}}`

type session struct {
	count int
	ids   map[string]bool // of the requests so far
	aside chan string     // messages for the session's GET stream
	gone  chan struct{}
}

// Picture returns a small PNG image.
func Picture() []byte {
	var b bytes.Buffer
	_ = png.Encode(&b, image.NewGray(image.Rect(0, 0, 8, 8)))
	return b.Bytes()
}

// StartStateful starts a server, which is closed at the end of the test.
func StartStateful(tb testing.TB, o StatefulOptions) *Stateful {
	tb.Helper()
	s := &Stateful{o: o, sessions: make(map[string]*session), waiting: make(map[string]chan json.RawMessage)}
	s.Server = httptest.NewServer(s)
	tb.Cleanup(func() {
		s.Restart()
		s.CloseClientConnections()
		s.Close()
	})
	return s
}

// Open returns how many sessions are open.
func (s *Stateful) Open() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.sessions)
}

// Canceled returns how many calls of hang were canceled.
func (s *Stateful) Canceled() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.canceled
}

// Restart forgets all sessions, and ends their streams.
func (s *Stateful) Restart() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, one := range s.sessions {
		close(one.gone)
	}
	clear(s.sessions)
}

func (s *Stateful) open() (string, *session) {
	id, one := rand.Text(), &session{ids: make(map[string]bool), aside: make(chan string, 16), gone: make(chan struct{})}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sessions[id] = one
	return id, one
}

func (s *Stateful) end(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if one := s.sessions[id]; one != nil {
		close(one.gone)
		delete(s.sessions, id)
	}
}

type message struct {
	ID     json.RawMessage `json:"id"`
	Method string          `json:"method"`
	Params struct {
		Name      string          `json:"name"`
		RequestID json.RawMessage `json:"requestId"`
	} `json:"params"`
	Result json.RawMessage `json:"result"`
}

// ServeHTTP implements http.Handler.
func (s *Stateful) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var m message
	_ = json.NewDecoder(r.Body).Decode(&m) // only a POST has one
	id := cmp.Or(r.Header.Get("Mcp-Session-Id"), r.URL.Query().Get("session"))
	s.mu.Lock()
	one := s.sessions[id]
	s.mu.Unlock()
	switch {
	case s.o.SSE && r.Method == http.MethodGet:
		id, one = s.open()
		defer s.end(id)
		event(w, "endpoint", cmp.Or(s.o.Endpoint, "/messages?session="+id))
		one.stream(w, r)
	case !s.o.SSE && m.Method == "initialize":
		id, one = s.open()
		w.Header().Set("Mcp-Session-Id", id)
		s.serve(w, one, &m)
	case one == nil:
		w.WriteHeader(cmp.Or(s.o.Unknown, http.StatusNotFound))
		fmt.Fprint(w, `{"jsonrpc":"2.0","id":null,"error":{"code":-32000,"message":"No such session"}}`)
	case !s.o.SSE && r.Header.Get("Mcp-Protocol-Version") != Sessions:
		w.WriteHeader(http.StatusNotAcceptable)
	case r.Method == http.MethodDelete:
		s.end(id)
	case r.Method == http.MethodGet:
		event(w, "hello", "")
		one.stream(w, r)
	case m.Params.Name == "invalid":
		w.WriteHeader(http.StatusBadRequest)
		fmt.Fprintf(w, `{"jsonrpc":"2.0","id":%s,"error":{"code":-32602,"message":"bad session_name","data":{"field":"x"}}}`, m.ID)
	case m.Params.Name == "drop":
		panic(http.ErrAbortHandler)
	default:
		s.serve(w, one, &m)
	}
}

func event(w http.ResponseWriter, name, data string) {
	w.Header().Set("Content-Type", "text/event-stream")
	fmt.Fprintf(w, "event: %s\ndata: %s\n\n", name, data)
	_ = http.NewResponseController(w).Flush()
}

func (one *session) stream(w http.ResponseWriter, r *http.Request) {
	for {
		select {
		case data := <-one.aside:
			event(w, "message", data)
		case <-one.gone:
			return
		case <-r.Context().Done():
			return
		}
	}
}

// mailbox returns the channel for the response to, or the cancellation of, a request.
func (s *Stateful) mailbox(id json.RawMessage) chan json.RawMessage {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.waiting[string(id)] == nil {
		s.waiting[string(id)] = make(chan json.RawMessage, 16)
	}
	return s.waiting[string(id)]
}

func (s *Stateful) serve(w http.ResponseWriter, one *session, m *message) {
	send := func(data string) { one.aside <- data }
	respond := func() { send(fmt.Sprintf(`{"jsonrpc":"2.0","id":%s,"result":%s}`, m.ID, s.result(one, m, send))) }
	switch {
	case m.Method == "":
		s.mailbox(m.ID) <- m.Result
	case m.Method == "notifications/cancelled":
		s.mailbox(m.Params.RequestID) <- nil
	case m.ID == nil:
	case s.o.SSE:
		go respond()
	default:
		send = func(data string) { event(w, "message", data) }
		respond()
		return
	}
	w.WriteHeader(http.StatusAccepted)
}

func (s *Stateful) result(one *session, m *message, send func(string)) string {
	text := func(text string) string { return `{"content":[{"type":"text","text":` + strconv.Quote(text) + `}]}` }
	s.mu.Lock()
	reused := one.ids[string(m.ID)]
	if one.ids[string(m.ID)] = true; m.Params.Name == "count" {
		one.count++
	}
	count := one.count
	s.mu.Unlock()
	if reused {
		return `{"isError":true,"content":[{"type":"text","text":"the request id was used before"}]}`
	}
	switch cmp.Or(m.Params.Name, m.Method) {
	case "initialize":
		return `{"protocolVersion":"` + Sessions + `","capabilities":{"tools":{}},"serverInfo":{"name":"stateful","version":"1"}}`
	case "tools/list":
		list := ""
		for _, name := range []string{"count", "restart", "ask", "picture", "invalid", "drop", "hang"} {
			list += fmt.Sprintf(`,{"name":%q,"inputSchema":%s}`, name, schema)
		}
		return `{"tools":[` + list[1:] + `]}`
	case "count":
		return text(strconv.Itoa(count))
	case "restart":
		s.Restart()
	case "picture":
		data, _ := json.Marshal(Picture())
		return fmt.Sprintf(`{"content":[{"type":"text","text":"A square."},{"type":"image","mimeType":"image/png","data":%s}]}`, data)
	case "ask":
		return text(s.ask(one, send))
	case "hang":
		select {
		case <-s.mailbox(m.ID):
			s.mu.Lock()
			s.canceled++
			s.mu.Unlock()
		case <-one.gone:
		}
	}
	return "{}"
}

func (s *Stateful) ask(one *session, send func(string)) string {
	id := strconv.Quote(rand.Text())
	request := `{"jsonrpc":"2.0","id":` + id + `,"method":"elicitation/create","params":{"message":"For how many?","requestedSchema":` + Form + `}}`
	if s.o.AskAside {
		one.aside <- request
	} else {
		send(request)
	}
	select {
	case response := <-s.mailbox(json.RawMessage(id)):
		return cmp.Or(string(response), "refused")
	case <-one.gone:
		return "gone"
	}
}
