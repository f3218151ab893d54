package backend_test

import (
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model/backend"
	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/harness"
)

// front is a company's gateway before a fake service. It has a private CA.
type front struct {
	*vendors.Server
	url, ca  string
	requests atomic.Int64
}

// newFront starts a gateway that passes on the requests for which admit returns true.
func newFront(t *testing.T, kind string, admit func(http.ResponseWriter, *http.Request) bool) *front {
	f := &front{Server: vendors.Start(t, kind)}
	service, err := url.Parse(f.URL)
	if err != nil {
		t.Fatal(err)
	}
	proxy := harness.ReverseProxy(func(r *httputil.ProxyRequest) { r.Out.URL.Scheme, r.Out.URL.Host = "http", service.Host })
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if f.requests.Add(1); admit(w, r) {
			proxy.ServeHTTP(w, r)
		}
	}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0) // of refused handshakes
	server.StartTLS()
	t.Cleanup(server.Close)
	f.url = server.URL + service.Path
	f.ca = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	return f
}

func wantField(t *testing.T, err error, field string) {
	t.Helper()
	if err == nil || fault.Of(err).Details["field"] != field {
		t.Errorf("got %v, want a refusal of %s", err, field)
	}
}

// Every adapter sends the extra headers and trusts the private CA. The values are sealed, stay with
// their server, and are removed from what the server says.
func TestConnect_HeadersAndCA(t *testing.T) {
	const value = "wrkspc-7f3a9c01"
	for _, kind := range []string{"openai", "anthropic", "bedrock", "ollama"} {
		t.Run(kind, func(t *testing.T) {
			var quote atomic.Bool
			f := newFront(t, kind, func(w http.ResponseWriter, r *http.Request) bool {
				if r.Header.Get("X-Workspace") == value && !quote.Load() {
					return true
				}
				w.WriteHeader(http.StatusBadRequest)
				fmt.Fprintf(w, `{"message":"unknown workspace %[1]s","error":{"message":"unknown workspace %[1]s"}}`, value)
				return false
			})
			n := newNode(t, nil)
			r := backend.Request{Kind: kind, URL: f.url, Key: &f.Key, Headers: map[string]string{"x-workspace": value}}
			if _, err := n.connect("b", r); err == nil || !strings.Contains(err.Error(), "ca_pem") {
				t.Fatalf("without the CA: %v", err)
			}
			r.CAPEM = &f.ca
			_, err := n.connect("b", r)
			n.must(err)
			c, err := n.connect("b", backend.Request{Kind: kind, URL: f.url}) // everything is kept
			n.must(err)
			n.must(n.asks("b", f.Model))
			shown, err := json.Marshal(c)
			n.must(err)
			if strings.Contains(n.stored()+string(shown), value) || !slices.Equal(c.HeaderNames, []string{"X-Workspace"}) {
				t.Errorf("shown as %s", shown)
			}
			quote.Store(true)
			if err := n.asks("b", f.Model); err == nil || strings.Contains(fmt.Sprint(err, fault.Of(err).Err), value) {
				t.Errorf("a refusal that quotes the value: %v", err)
			}
			c, err = n.connect("b", backend.Request{Kind: kind, URL: f.URL, Key: &f.Key})
			if err != nil || c.HeaderNames != nil || c.CAPEM != "" {
				t.Errorf("at another server: %+v, %v", c, err)
			}
		})
	}
}

func TestConnect_InvalidCredentials(t *testing.T) {
	server := vendors.Start(t, "vllm")
	n := newNode(t, nil)
	refused := func(field string, r backend.Request) {
		t.Helper()
		r.Kind, r.URL, r.Key = "vllm", server.URL, text("some-key")
		_, err := n.connect("b", r)
		if wantField(t, err, field); strings.Contains(fmt.Sprint(err), "s3cret") {
			t.Errorf("the error quotes a secret: %v", err)
		}
	}
	for _, name := range []string{
		"host", "Content-Length", "content_length", "Transfer-Encoding", "Connection", "TE", "Upgrade", "Proxy-Authorization",
		"X-Forwarded-Host", "Authorization", "", "X-Key: s3cret",
	} {
		refused("backend.headers", backend.Request{Headers: map[string]string{name: "s3cret"}})
	}
	for _, value := range []string{"", "s3cret\r\nHost: b", "Bearer aos_s3cret", strings.Repeat("s3cret", 3000)} {
		refused("backend.headers", backend.Request{Headers: map[string]string{"X-A": value}})
	}
	refused("backend.headers", backend.Request{Headers: map[string]string{"X-A": "1", "x-a": "2"}})
	refused("backend.ca_pem", backend.Request{CAPEM: text("s3cret")})
	refused("backend.ca_pem", backend.Request{CAPEM: text(string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: []byte("x")})))})
	refused("backend.key_command", backend.Request{KeyCommand: "beside-a-key"})
}

// A command's key is cached, renewed once when the server refuses it, and sent only where the node allows.
func TestConnect_KeyCommand(t *testing.T) {
	runsFile := filepath.Join(t.TempDir(), "runs")
	runs := func() int {
		lines, _ := os.ReadFile(runsFile) // absent before the first run
		return len(lines)
	}
	var valid atomic.Int64
	valid.Store(1)
	f := newFront(t, "llamacpp", func(w http.ResponseWriter, r *http.Request) bool {
		got := r.Header.Get("Authorization")
		if r.Header.Del("Authorization"); got == fmt.Sprint("Bearer s3cret-", valid.Load()) {
			return true
		}
		w.WriteHeader(http.StatusUnauthorized)
		fmt.Fprintf(w, `{"error":{"message":"%s has expired"}}`, got)
		return false
	})
	other := newFront(t, "llamacpp", func(http.ResponseWriter, *http.Request) bool { return true })
	n := newNode(t, func(o *backend.Options) {
		o.KeyCommands = map[string]backend.KeyCommand{
			"token":   {Command: fmt.Sprintf(`echo >>'%[1]s'; echo s3cret-$(($(wc -l <'%[1]s')))`, runsFile), URLs: []string{f.url}},
			"fails":   {Command: "echo s3cret; echo s3cret >&2; exit 3", URLs: []string{f.url}},
			"chatty":  {Command: "echo your key is s3cret", URLs: []string{f.url}},
			"endless": {Command: "yes s3cret", URLs: []string{f.url}},
		}
	})
	for _, name := range []string{"echo s3cret", "command:echo s3cret", "fails", "chatty", "endless"} {
		_, err := n.connect("b", backend.Request{URL: f.url, CAPEM: &f.ca, KeyCommand: name})
		if wantField(t, err, "backend.key_command"); strings.Contains(fmt.Sprint(err), "s3cret") {
			t.Errorf("the error quotes the output: %v", err)
		}
	}
	for _, elsewhere := range []string{other.url, f.url + "x", f.url + "/../x", f.url + "/%2e%2e/x", strings.Replace(f.url, "https", "http", 1)} {
		_, err := n.connect("b", backend.Request{URL: elsewhere, CAPEM: &other.ca, KeyCommand: "token"})
		wantField(t, err, "backend.url")
	}
	if sent := f.requests.Load() + other.requests.Load(); sent != 0 || runs() != 0 {
		t.Fatalf("%d requests and %d runs for refused backends", sent, runs())
	}

	c, err := n.connect("b", backend.Request{URL: f.url, CAPEM: &f.ca, KeyCommand: "token"})
	if n.must(err); c.Key != "command" || c.KeyCommand != "token" {
		t.Errorf("shown as %+v", c.Description)
	}
	for generation := 1; generation <= 3; generation++ {
		valid.Store(int64(generation))
		var wg sync.WaitGroup
		for range 8 {
			wg.Go(func() {
				if err := n.asks("b", f.Model); err != nil {
					t.Error(err)
				}
			})
		}
		if wg.Wait(); runs() != generation {
			t.Fatalf("%d runs for key %d", runs(), generation)
		}
	}
	valid.Store(0)
	before := f.requests.Load()
	err = n.asks("b", f.Model)
	if sent := f.requests.Load() - before; err == nil || sent != 2 || runs() != 4 {
		t.Fatalf("every key is refused: %v after %d requests and %d runs", err, sent, runs())
	}
	if all := fmt.Sprint(err, fault.Of(err).Err, n.stored()); strings.Contains(all, "s3cret") {
		t.Errorf("a key was disclosed: %s", all)
	}

	// Another node checks the stored backend against its own definition.
	second := newNode(t, func(o *backend.Options) {
		o.Store, o.KeyCommands = n.store, map[string]backend.KeyCommand{"token": {Command: "echo k", URLs: []string{other.url}}}
	})
	_, err = second.SetTier(t.Context(), n.by, "fast", nil, nil) // waits for its copy
	n.must(err)
	before = f.requests.Load()
	if err := second.asks("b", f.Model); fault.Of(err).Details["reason"] != "key" || f.requests.Load() != before {
		t.Errorf("at a node that allows another URL: %v", err)
	}
}

func TestParseKeyCommands(t *testing.T) {
	got, err := backend.ParseKeyCommands([]byte("a:\n  command: echo k\n  urls: [https://a.example/v1]\n  lifetime: 10m\n"))
	if err != nil || got["a"].Command != "echo k" || got["a"].Lifetime.Minutes() != 10 {
		t.Errorf("%+v, %v", got, err)
	}
	for file, want := range map[string]string{
		"\na: echo s3cret": "line 2",
		"a: {command: s3cret, url: https://a.example}":                   "line 1",
		"a: {command: s3cret}":                                           `"urls" is required`,
		"a: {urls: [https://a.example]}":                                 `"command" is required`,
		"a: {command: s3cret, urls: ['https://*.example']}":              "urls[0]",
		"a: {command: s3cret, urls: [https://a.example], lifetime: 1ms}": "lifetime",
	} {
		if _, err := backend.ParseKeyCommands([]byte(file)); !strings.Contains(fmt.Sprint(err), want) || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%q: %v, want %q", file, err, want)
		}
	}
}
