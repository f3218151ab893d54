package recordings_test

import (
	"cmp"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// player is a model server that answers every call with one recording.
type player struct {
	url    string
	random *rand.Rand // splits responses, unless it is nil

	mu      sync.Mutex
	current *recording
	request string // the latest
}

func startPlayer(t *testing.T, random *rand.Rand) *player {
	p := &player{random: random}
	server := httptest.NewServer(p)
	t.Cleanup(server.Close)

	p.url = server.URL
	return p
}

func (p *player) play(r *recording) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.current = r
	p.request = ""
}

func (p *player) received() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.request
}

func (p *player) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	if req.Method == http.MethodGet {
		fmt.Fprint(w, `{"data":[],"modelSummaries":[]}`)
		return
	}

	request, _ := io.ReadAll(req.Body)
	p.mu.Lock()
	r := p.current
	p.request = string(request)
	p.mu.Unlock()

	for name, value := range r.Headers {
		w.Header().Set(name, value)
	}

	body := cmp.Or(r.Body, string(r.Binary))
	if r.API == "messages" && r.Status == 200 && !r.streams() { // the node always streams from Anthropic
		w.Header().Set("Content-Type", "text/event-stream")
		var stream strings.Builder
		for _, e := range claudeEvents(r) {
			fmt.Fprintf(&stream, "event: %s\ndata: %s\n\n", e.text("type"), encode(e.any))
		}
		body = stream.String()
	}

	w.WriteHeader(r.Status)
	p.write(w, body)
}

// write writes a body at once, or in pieces that end at random bytes.
func (p *player) write(w http.ResponseWriter, body string) {
	for p.random != nil && body != "" {
		n := min(1+p.random.IntN(1<<p.random.IntN(11)), len(body))
		_, _ = io.WriteString(w, body[:n]) // the node may have read enough
		w.(http.Flusher).Flush()
		runtime.Gosched()
		body = body[n:]
	}
	_, _ = io.WriteString(w, body)
}

// connect makes the player a backend of the recordings' kind with their models, which all use one API.
func (p *player) connect(t *testing.T, tn *harness.Tenant, name string, recordings ...*recording) {
	t.Helper()
	type settings struct {
		Capabilities []string `json:"capabilities"`
		API          string   `json:"api,omitempty"`
	}

	models := map[string]settings{}
	for _, r := range recordings {
		switch r.API {
		case "embeddings":
			models[modelOf(r)] = settings{Capabilities: []string{"embed"}}
		case "chat", "responses":
			models[modelOf(r)] = settings{Capabilities: []string{"chat"}, API: r.API}
		default:
			models[modelOf(r)] = settings{Capabilities: []string{"chat"}}
		}
	}

	tn.Root.Want(t, 201, "PUT", "/v1/admin/backends/"+name, harness.JSON(
		`{"backend":{"kind":%q,"url":%q,"key":"key-of-player","model_settings":%s},"tenants":[%q]}`,
		recordings[0].kind(), p.url, encode(models), tn.ID))
}

func modelOf(r *recording) string { return cmp.Or(r.Model, "unnamed") }
