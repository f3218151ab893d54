package onenode_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// largeAnswers is a node of its own, so that its memory can be measured.
type largeAnswers struct {
	*harness.Tenant
	pid int
}

func startLargeAnswers(t *testing.T) *largeAnswers {
	d := harness.Up(t, suite.Binary(t))
	return &largeAnswers{Tenant: harness.NewTenant(t, d.Admin(t), nil), pid: d.Pid()}
}

// growth returns by how many MiB the node's resident memory peaks above its present size during work.
func (n *largeAnswers) growth(t *testing.T, work func()) int64 {
	t.Helper()
	if err := harness.ResetPeak(n.pid); err != nil {
		t.Fatal(err)
	}
	before, err := harness.RSS(n.pid)
	if err != nil {
		t.Fatal(err)
	}

	work()
	peak, err := harness.PeakRSS(n.pid)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("the node grew by %d MiB", (peak-before)>>20)
	return (peak - before) >> 20
}

// connect adds the backend b with the models "chat" and "embed". answer serves their calls.
func (n *largeAnswers) connect(t *testing.T, kind string, answer http.HandlerFunc) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if r.Method == http.MethodPost && r.URL.Path != "/api/show" {
			answer(w, r)
			return
		}
		_, _ = io.WriteString(w, `{"data":[{"id":"chat"},{"id":"embed"}],"models":[{"model":"embed"}]}`)
	}))
	t.Cleanup(server.Close)

	n.Root.Want(t, 201, "PUT", "/v1/admin/backends/b",
		harness.JSON(`{"backend":{"kind":%q,"url":%q,"exclusive":true},"tenants":[%q]}`, kind, server.URL, n.ID))
}

func emptyObjects(size int) string { return "[" + strings.Repeat("{},", size/3) + "{}]" }

// A model server must not exhaust the node's memory with an answer below the size limit, and
// nobody should pay for the same refusal twice.
func TestLargeAnswer_Model(t *testing.T) {
	for _, size := range []int{3 << 20, 30 << 20} {
		n := startLargeAnswers(t)
		var calls atomic.Int64
		n.connect(t, "vllm", func(w http.ResponseWriter, _ *http.Request) {
			calls.Add(1)
			_, _ = io.WriteString(w, `{"choices":`+emptyObjects(size)+`}`)
		})

		var a harness.Answer
		grown := n.growth(t, func() {
			a = n.Do(t, "POST", "/v1/chat/completions", harness.JSON(`{"model":"b/chat","messages":[{"role":"user","content":"hi"}]}`))
		})
		if a.Status != 503 || a.At("error.retryable") != false || a.Header.Get("X-Should-Retry") != "false" || grown > 100 {
			t.Errorf("%d bytes: got %d, %v, %s and %d MiB; want a final 503 and at most 100 MiB", size, a.Status, a.Header, a.Body, grown)
		}

		n.Want(t, 201, "PUT", "/v1/agents/agt_b", harness.JSON(`{"agent":{"model_ref":"b/chat"}}`))
		n.Journal(t, n.Ask(t, "agt_b", "hi"))
		if got := calls.Load(); got != 2 {
			t.Errorf("%d bytes: a call and a run made %d requests, want 2", size, got)
		}
	}
}

// An MCP server must not exhaust the node's memory with a result of many small parts.
func TestLargeAnswer_MCP(t *testing.T) {
	results := map[string]string{
		"initialize": `{"protocolVersion":"2025-11-25","capabilities":{"tools":{}},"serverInfo":{}}`,
		"tools/list": `{"tools":[{"name":"a","inputSchema":{"type":"object"}}]}`,
		"tools/call": `{"content":` + emptyObjects(3<<20) + `}`,
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var request struct {
			ID     json.RawMessage
			Method string
		}
		_ = json.NewDecoder(r.Body).Decode(&request) // a GET has none

		w.Header().Set("Content-Type", "application/json")
		switch result := results[request.Method]; {
		case r.Method != http.MethodPost:
			w.WriteHeader(http.StatusMethodNotAllowed)
		case request.ID == nil:
			w.WriteHeader(http.StatusAccepted)
		case result == "":
			fmt.Fprintf(w, `{"jsonrpc":"2.0","id":%s,"error":{"code":-32601,"message":"unknown"}}`, request.ID)
		default:
			fmt.Fprintf(w, `{"jsonrpc":"2.0","id":%s,"result":%s}`, request.ID, result)
		}
	}))
	t.Cleanup(server.Close)

	n := startLargeAnswers(t)
	n.Want(t, 201, "PUT", "/v1/tools/tool.s", harness.JSON(`{"tool":{"kind":"mcp","config":{"url":%q}}}`, server.URL))
	n.Want(t, 201, "PUT", "/v1/agents/agt_s", harness.JSON(`{"agent":{"model_ref":"builtin/echo-1","tool_ids":["tool.s"]}}`))

	var calls []harness.Event
	grown := n.growth(t, func() { calls = completed(n.Journal(t, n.Ask(t, "agt_s", "/call tool.s.a {}"))) })
	if len(calls) != 1 || harness.At(calls[0].Payload, "truncated") != true || grown > 100 {
		t.Errorf("got %.500s and %d MiB, want one truncated result and at most 100 MiB", fmt.Sprint(calls), grown)
	}
}

// vectorOf returns the embedding of the text with a number.
func vectorOf(number, dimensions int) []float32 {
	vector := make([]float32, dimensions)
	for i := range vector {
		vector[i] = float32(number*dimensions+i) / -123456789
	}
	return vector
}

// writeEmbeddings answers in the format of OpenAI or Ollama, with one number on each line.
func writeEmbeddings(to io.Writer, kind string, texts []string, dimensions int) {
	w := bufio.NewWriter(to)
	defer w.Flush()

	start, item, itemEnd := `{"data":[`, `{"index":INDEX,"embedding":[`, "]}"
	if kind == "ollama" {
		start, item, itemEnd = `{"embeddings":[`, "[", "]"
	}

	for i, text := range texts {
		number, _ := strconv.Atoi(text)
		line := []byte(start + strings.Replace(item, "INDEX", strconv.Itoa(i), 1))
		for _, value := range vectorOf(number, dimensions) {
			line = append(strconv.AppendFloat(append(line, "\n        "...), float64(value), 'f', -1, 32), ',')
		}
		_, _ = w.Write(append(line[:len(line)-1], itemEnd...))
		start = ","
	}
	_, _ = w.WriteString("]}")
}

// A call with as many texts as the API admits must not fail after the provider has done its work.
func TestLargeAnswer_Embeddings(t *testing.T) {
	count := form.Pick(600, 2048)
	for kind, dimensions := range map[string]int{"openai": 3072, "ollama": 4096} {
		t.Run(kind, func(t *testing.T) {
			n := startLargeAnswers(t)
			var embedded atomic.Int64
			n.connect(t, kind, func(w http.ResponseWriter, r *http.Request) {
				var request struct{ Input []string }
				_ = json.NewDecoder(r.Body).Decode(&request) // the count shows a failure
				embedded.Add(int64(len(request.Input)))
				writeEmbeddings(w, kind, request.Input, dimensions)
			})

			texts := make([]string, count)
			for i := range texts {
				texts[i] = strconv.Itoa(i)
			}
			var a harness.Answer
			grown := n.growth(t, func() {
				a = n.Want(t, 200, "POST", "/v1/embeddings", map[string]any{"model": "b/embed", "input": texts})
			})

			var got struct {
				Data []struct{ Embedding []float32 }
			}
			if err := json.Unmarshal(a.Body, &got); err != nil || len(got.Data) != count || embedded.Load() != int64(count) {
				t.Fatalf("got %d vectors of %d embedded texts and %v, want %d", len(got.Data), embedded.Load(), err, count)
			}
			for i, d := range got.Data {
				if !slices.Equal(d.Embedding, vectorOf(i, dimensions)) {
					t.Fatalf("vector %d differs from the server's", i)
				}
			}
			if limit := int64(50 + 3*len(a.Body)>>20); grown > limit {
				t.Errorf("the node grew by %d MiB for a response of %d bytes, want at most %d MiB", grown, len(a.Body), limit)
			}
		})
	}
}
