package api_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tenancy"
)

// relay is a node, served over HTTP, whose only backend answers every chat call with "Done.".
type relay struct {
	tb     testing.TB
	server *httptest.Server
	key    string
}

// newRelay returns a relay whose backend passes the body of each chat call to receive.
func newRelay(tb testing.TB, receive func(io.Reader)) *relay {
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if r.Method == http.MethodGet {
			io.WriteString(w, `{"data":[{"id":"m"}]}`)
			return
		}
		receive(r.Body)
		io.WriteString(w, `{"choices":[{"message":{"role":"assistant","content":"Done."},"finish_reason":"stop"}],`+
			`"usage":{"prompt_tokens":300,"completion_tokens":2}}`)
	}))
	tb.Cleanup(backend.Close)
	w := newWorld(tb, nil)
	admin, _ := w.key("tnt_a", tenancy.RolePlatformAdmin)
	w.want(201, request{
		method: "PUT", path: "/v1/admin/backends/fake", key: admin,
		body: `{"backend":{"kind":"vllm","url":"` + backend.URL + `/v1"},"tenants":["tnt_a"]}`,
	})
	r := &relay{tb: tb, server: httptest.NewServer(w.server.Handler())}
	tb.Cleanup(r.server.Close)
	r.key, _ = w.key("tnt_a", tenancy.RoleTenantUser)
	return r
}

func discard(r io.Reader) { io.Copy(io.Discard, r) }

func (r *relay) chat(body []byte) {
	req, err := http.NewRequest("POST", r.server.URL+"/v1/chat/completions", bytes.NewReader(body))
	if err != nil {
		r.tb.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer "+r.key)
	resp, err := r.server.Client().Do(req)
	if err != nil {
		r.tb.Fatal(err)
	}
	defer resp.Body.Close()
	if answer, err := io.ReadAll(resp.Body); err != nil || !bytes.Contains(answer, []byte("Done.")) {
		r.tb.Fatalf("status %d: %s %v", resp.StatusCode, answer, err)
	}
}

// agentChat returns the request of a coding agent with 24 tools that has read files of 4 KB each.
func agentChat(files int) []byte {
	b := []byte(`{"model":"fake/m","tools":[`)
	for i := range 24 {
		b = fmt.Appendf(b, `{"type":"function","function":{"name":"tool_%d","description":%q,"parameters":`+
			`{"type":"object","properties":{"path":{"type":"string","description":"The file to work on."},`+
			`"limit":{"type":"integer","minimum":1}},"required":["path"]}}},`, i, strings.Repeat("Reads a file. ", 22))
	}
	b = append(b[:len(b)-1], `],"messages":[{"role":"user","content":"Find the cause."}`...)
	for i := range files {
		source := strings.Repeat(fmt.Sprintf("// load%d reads an order.\nfunc (s *Store) load%[1]d(key string) error {\n"+
			"\tif err := s.table.Get(\"orders/\" + key); err != nil {\n\t\treturn err\n\t}\n}\n", i), 28)
		b = fmt.Appendf(b, `,{"role":"assistant","tool_calls":[{"id":"call_%d","type":"function","function":`+
			`{"name":"tool_0","arguments":"{\"path\":\"file%[1]d.go\"}"}}]},`+
			`{"role":"tool","tool_call_id":"call_%[1]d","content":%q}`, i, source)
	}
	return append(b, "]}"...)
}

// A long text reaches the backend in the client's own spelling, unless it had to be changed.
func TestServer_ChatPassesStringsThrough(t *testing.T) {
	t.Parallel()
	received := make(chan []byte, 1)
	r := newRelay(t, func(body io.Reader) {
		raw, _ := io.ReadAll(body)
		received <- raw
	})
	long := strings.Repeat("text ", 400)
	r.chat([]byte(strings.ReplaceAll(`{"model":"fake/m","messages":[{"role":"user","content":"*caf\u00e9"},`+
		`{"role":"user","content":[{"type":"text","text":"*a\/b"}]},{"role":"user","content":"*\ud83d"},`+
		`{"role":"user","content":"*ann\u0040mail.org"},{"role":"user","content":"*\u0041KIAIOSFODNN7EXAMPLE"}]}`, "*", long)))
	got := strings.ReplaceAll(string(<-received), long, "*")
	for _, want := range []string{`"*caf\u00e9"`, `"*a\/b"`, "\"*\uFFFD\"", `"*ann\u0040mail.org"`, `"*[SECRET_`} {
		if !strings.Contains(got, want) {
			t.Errorf("the backend didn't get %s: %s", want, got)
		}
	}
}

// The subtests read the memory statistics of the whole process, so they don't run in parallel.
func TestServer_ChatMemory(t *testing.T) {
	r := newRelay(t, discard)
	r.chat(agentChat(1))
	var before, after runtime.MemStats

	t.Run("a large call is read once and decoded once", func(t *testing.T) {
		const files = 140
		body := agentChat(files)
		runtime.ReadMemStats(&before)
		r.chat(body)
		runtime.ReadMemStats(&after)
		ratio := float64(after.TotalAlloc-before.TotalAlloc) / float64(len(body))
		objects := (after.Mallocs - before.Mallocs) / files
		t.Logf("a call of %d bytes allocates %.1f times its size, and %d objects for each file", len(body), ratio, objects)
		if ratio > 4.5 || objects > 80 {
			t.Error("want at most 4.5 times, and 80 objects")
		}
	})

	// A single collection leaves what is in a sync.Pool, so this finds pooled copies too.
	t.Run("no prompt stays after its call", func(t *testing.T) {
		const size = 900 << 10
		for _, fields := range []string{``, `"request_id":"req_1",`} {
			runtime.GC()
			runtime.GC()
			runtime.ReadMemStats(&before)
			r.chat(fmt.Appendf(nil, `{"model":"fake/m",%s"messages":[{"role":"user","content":"%s"}]}`,
				fields, strings.Repeat(`a line\n`, size/8)))
			r.chat(agentChat(1)) // on the same connections, so the first call has ended everywhere
			runtime.GC()
			runtime.ReadMemStats(&after)
			if kept := int64(after.HeapAlloc - before.HeapAlloc); kept > size/2 {
				t.Errorf("with {%s}, %d bytes stay after a prompt of %d", fields, kept, size)
			}
		}
	})
}

func BenchmarkServer_Chat(b *testing.B) {
	r := newRelay(b, discard)
	small := fmt.Appendf(nil, `{"model":"fake/m","messages":[{"role":"user","content":%q}]}`,
		strings.Repeat("Order 4711 has 3 items.\n", 40))
	for _, body := range [][]byte{small, agentChat(18), agentChat(134)} {
		b.Run(strconv.Itoa(len(body)/1000)+"KB", func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				r.chat(body)
			}
		})
	}
}
