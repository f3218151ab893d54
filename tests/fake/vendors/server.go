package vendors

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// maxBody is the size of the largest request that a server reads.
const maxBody = 32 << 20

// Server is a running fake of one service. It is safe for concurrent use.
type Server struct {
	// URL is the base URL that a person would enter for this service, and Key a key that it takes ("" if it needs none).
	URL, Key string
	// Model is the name of its first chat model.
	Model string

	service Service
	account *account
	addr    string
	wait    atomic.Int64 // seconds
	delay   atomic.Int64 // nanoseconds
	ids     atomic.Int64
	even    atomic.Bool
	rule    atomic.Pointer[Rule]
	onList  atomic.Pointer[func() (status int)]

	mu     sync.Mutex
	http   *http.Server // nil while stopped
	models []Model
	key    string
	calls  []Call
	failed map[string]int
}

// Call is one request that a server received.
type Call struct {
	Path   string
	Body   json.RawMessage
	Status int
	// Refused is the reason for a refusal, or "".
	Refused string
	// Files are the images and documents that the model got.
	Files []File
	// Usage is what the call used. A client that reads the answer completely can know Reported, which lacks what the service doesn't tell.
	Usage, Reported Usage
}

// Start starts the fake of a service, by the name in the table. It ends with the test.
func Start(tb testing.TB, name string) *Server {
	tb.Helper()
	s, err := Open(name, "127.0.0.1:0")
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(s.Stop)
	return s
}

// Open is like Start for programs that are not tests, with the address to listen on.
func Open(name, addr string) (*Server, error) {
	service, ok := Lookup(name)
	if !ok {
		return nil, errors.New("vendors: the table has no service " + name)
	}
	s := &Server{service: service, account: newAccount(name), addr: addr, models: service.Models, failed: map[string]int{}}
	s.Model = service.Models[0].ID
	if len(service.Keys) > 0 {
		s.key = "key-of-" + name
	}
	s.Key = s.key
	s.wait.Store(1)
	if err := s.Resume(); err != nil {
		return nil, err
	}
	s.URL = "http://" + s.addr + service.Path
	return s, nil
}

// Service returns the server's row of the table.
func (s *Server) Service() Service { return s.service }

// Stop ends the server as if its machine was switched off: connections break, and new ones are refused.
func (s *Server) Stop() {
	s.mu.Lock()
	server := s.http
	s.http = nil
	s.mu.Unlock()
	if server != nil {
		_ = server.Close()
	}
}

// Resume starts a stopped server again, at the same address.
func (s *Server) Resume() error {
	l, err := net.Listen("tcp", s.addr)
	for range 100 { // another process may use the port for a moment
		if err == nil || strings.HasSuffix(s.addr, ":0") {
			break
		}
		<-time.After(50 * time.Millisecond)
		l, err = net.Listen("tcp", s.addr)
	}
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.addr = l.Addr().String()
	s.http = &http.Server{Handler: s, ReadHeaderTimeout: time.Minute}
	go func(server *http.Server) { _ = server.Serve(l) }(s.http) // ends with Stop
	return nil
}

// Add adds a model to those that the server has.
func (s *Server) Add(m Model) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.models = append(slices.Clone(s.models), m)
}

// SetKey changes the key that the server takes.
func (s *Server) SetKey(key string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.key = key
}

// SetWait changes how long the server asks clients to wait after some failures; the default is 1 s.
func (s *Server) SetWait(d time.Duration) { s.wait.Store(int64(d / time.Second)) }

// SetDelay changes how long a model thinks before each answer; the default is not at all.
func (s *Server) SetDelay(d time.Duration) { s.delay.Store(int64(d)) }

// OnList sets a function that is called before each list of models, and may block. Unless it returns
// 200, the request fails with that status.
func (s *Server) OnList(f func() (status int)) { s.onList.Store(&f) }

// Calls returns the requests so far, without those for lists of models.
func (s *Server) Calls() []Call {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.calls)
}

// Spent returns the sum of what clients can know to have used.
func (s *Server) Spent() (sum Usage) {
	for _, c := range s.Calls() {
		sum = sum.plus(c.Reported)
	}
	return sum
}

func (s *Server) note(c Call) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.calls = append(s.calls, c)
}

// fails counts how often a prompt that asks for a failure was seen. times is how often it fails; "" means always.
func (s *Server) fails(prompt, times string) bool {
	if times == "" {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failed[prompt]++
	most, err := strconv.Atoi(times)
	return err == nil && s.failed[prompt] <= most
}

func (s *Server) id() string { return s.service.ID(int(s.ids.Add(1))) }

func (s *Server) model(name string) (Model, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.IndexFunc(s.models, func(m Model) bool {
		return m.ID == name || s.service.Name == "gemini" && m.ID == "models/"+name // which lists its models with a prefix that it doesn't need
	})
	if i < 0 {
		return Model{}, false
	}
	return s.models[i], true
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	raw, err := io.ReadAll(io.LimitReader(r.Body, maxBody))
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	if !s.admits(r, raw) {
		s.refuse(w, r, raw, &refusal{class: BadKey})
		return
	}
	path := strings.TrimPrefix(r.URL.EscapedPath(), s.service.Path)
	handle := s.routes(r.Method, path)
	if handle == nil {
		http.NotFound(w, r)
		return
	}
	handle(w, r, raw)
}

type handler func(w http.ResponseWriter, r *http.Request, raw []byte)

// routes returns what answers at a path below the base URL, or nil.
func (s *Server) routes(method, path string) handler {
	switch s.service.Kind + " " + method + " " + path {
	case "openai GET /models", "anthropic GET /v1/models", "ollama GET /api/tags", "bedrock GET /foundation-models":
		return s.list
	case "bedrock GET /inference-profiles":
		return func(w http.ResponseWriter, _ *http.Request, _ []byte) {
			_, _ = io.WriteString(w, `{"inferenceProfileSummaries":[]}`)
		}
	case "openai POST /chat/completions":
		return s.chat(readChat, s.writeChat)
	case "openai POST /responses":
		if s.service.Responses {
			return s.chat(readResponses, s.writeResponses)
		}
	case "openai POST /embeddings":
		return s.embed
	case "anthropic POST /v1/messages":
		return s.chat(readMessages, s.writeMessages)
	case "ollama POST /api/chat":
		return s.chat(readOllama, s.writeOllama)
	case "ollama POST /api/embed":
		return s.embedOllama
	case "ollama POST /api/show":
		return s.show
	}
	if s.service.Kind == "bedrock" && method == "POST" && strings.HasPrefix(path, "/model/") {
		return s.converse(path)
	}
	return nil
}

// writer writes an answer in a service's format.
type writer func(http.ResponseWriter, *request, *answer)

// chat returns the handler for chats in one format.
func (s *Server) chat(read func(*request) *refusal, write writer) handler {
	return func(w http.ResponseWriter, r *http.Request, raw []byte) {
		req := &request{service: &s.service, header: r.Header}
		if err := json.Unmarshal(raw, &req.body); err != nil || !strings.HasPrefix(r.Header.Get("Content-Type"), "application/json") {
			s.refuse(w, r, raw, refuse("We could not parse the JSON body of your request."))
			return
		}
		m, ok := s.model(req.text("model"))
		if !ok || m.Embeds {
			s.refuse(w, r, raw, &refusal{class: NoModel})
			return
		}
		req.model = &m
		bad := read(req)
		if bad == nil {
			bad = req.check()
		}
		var a *answer
		if bad == nil {
			a, bad = s.work(r.Context(), w.Header(), req)
		}
		if bad != nil {
			s.refuseChat(w, r, raw, req, bad, write)
			return
		}
		if a == nil {
			return
		}
		if a.nonsense {
			w.Header().Set("Content-Type", "text/html")
			_, _ = io.WriteString(w, "<html><body>Welcome to nginx!</body></html>")
			return
		}
		s.note(Call{Path: r.URL.Path, Body: raw, Status: http.StatusOK, Files: req.files, Usage: a.usage, Reported: s.service.reported(a.usage)})

		if req.stream && !s.even.Load() {
			a.bursts = NewBurstWriter(w, a.text)
			defer a.bursts.Drain() // also before the connection breaks
			w = a.bursts
		}
		write(w, req, a)
	}
}

// work has the model answer within the account's limits, which it describes in h. It returns neither an
// answer nor a refusal if the client leaves.
func (s *Server) work(ctx context.Context, h http.Header, req *request) (*answer, *refusal) {
	settle, bad := s.account.admit(h, arrival{model: *req.model, input: req.input(), bound: req.bound})
	if bad != nil {
		return nil, bad
	}

	a, bad := s.decide(req)
	if bad != nil {
		settle(Usage{})
		return nil, bad
	}
	defer settle(a.usage)

	delay := a.silence + time.Duration(s.delay.Load())
	if delay == 0 {
		return a, nil
	}

	select {
	case <-time.After(delay):
		return a, nil
	case <-ctx.Done():
		return nil, nil
	}
}

func (s *Server) refuse(w http.ResponseWriter, r *http.Request, raw []byte, bad *refusal) {
	f := s.failure(bad)
	s.note(Call{Path: r.URL.Path, Body: raw, Status: f.Status, Refused: f.message})
	s.writeFailure(w, f)
}

// refuseChat refuses a chat in the service's way, which can be with status 200.
func (s *Server) refuseChat(w http.ResponseWriter, r *http.Request, raw []byte, req *request, bad *refusal, write writer) {
	f, traits := s.failure(bad), s.service.Stream
	switch {
	case f.Status == Silent:
		a := &answer{text: f.Type, end: f.Code}
		s.note(Call{Path: r.URL.Path, Body: raw, Status: http.StatusOK, Refused: f.message})
		write(w, req, a)
	case req.stream && traits.ErrorsInside && bad.class != BadRequest:
		s.note(Call{Path: r.URL.Path, Body: raw, Status: http.StatusOK, Refused: f.message})
		w.Header().Set("Content-Type", "text/event-stream")
		chunks{w, req.model.ID}.send(s.service.Form(f).(map[string]any), map[string]any{"index": 0, "delta": map[string]any{"content": ""}, "finish_reason": "error"})
	case req.stream && traits.ErrorsAsJSON && bad.class == Overloaded:
		f.Status = http.StatusOK
		s.note(Call{Path: r.URL.Path, Body: raw, Status: f.Status, Refused: f.message})
		s.writeFailure(w, f)
	default:
		s.refuse(w, r, raw, bad)
	}
}

// admits reports whether a request has the key, in one of the service's ways.
func (s *Server) admits(r *http.Request, raw []byte) bool {
	s.mu.Lock()
	key := s.key
	s.mu.Unlock()
	if key == "" {
		return true
	}
	given := 0
	good := false
	for _, way := range s.service.Keys {
		value, want := r.Header.Get(way), key
		switch way {
		case "bearer":
			value, want = r.Header.Get("Authorization"), "Bearer "+key
			if !strings.HasPrefix(value, "Bearer ") {
				value = ""
			}
		case "sigv4":
			if value = r.Header.Get("Authorization"); strings.HasPrefix(value, "Bearer ") {
				value = ""
			}
			want = signed(r, raw)
		}
		if value != "" {
			given++
			good = value == want
		}
	}
	return given == 1 && good
}

// list answers with the models of the server.
func (s *Server) list(w http.ResponseWriter, _ *http.Request, _ []byte) {
	if f := s.onList.Load(); f != nil {
		if status := (*f)(); status != http.StatusOK {
			http.Error(w, "no list", status)
			return
		}
	}
	s.mu.Lock()
	models := s.models
	s.mu.Unlock()
	list := []any{}
	for _, m := range models {
		list = append(list, s.service.List(m))
	}
	w.Header().Set("Content-Type", "application/json")
	var body any = map[string]any{"object": "list", "data": list}
	switch {
	case s.service.BareList:
		body = list
	case s.service.Kind == "ollama":
		body = map[string]any{"models": list}
	case s.service.Kind == "bedrock":
		body = map[string]any{"modelSummaries": list}
	case s.service.Kind == "anthropic":
		body = map[string]any{"data": list, "has_more": false, "first_id": models[0].ID, "last_id": models[len(models)-1].ID}
	}
	_ = json.NewEncoder(w).Encode(body)
}
