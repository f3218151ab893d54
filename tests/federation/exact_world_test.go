package federation_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"sync"
	"testing"

	"github.com/nexixai/agentos/tests/fake/mcpserver"
	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/harness"
)

// exactSample is a JSON object whose values a float64 or a wrong encoding would change. Its field
// "sample" has its name.
type exactSample struct{ name, text string }

var sampleWords = []string{"Gdańsk", "Beşiktaş", "товар", "προϊόν", "מוצר", "منتج", "हिन्दी", "注文", "상품", "e\u0301", "👩\u200d🔧", "𝄞", "<&>"}

func newExactSample(random *rand.Rand, name string) exactSample {
	digits := func(count int) string {
		text := fmt.Sprint(1 + random.IntN(9))
		for len(text) < count {
			text += fmt.Sprint(1 + random.IntN(9))
		}
		return text
	}

	var words []string
	for _, i := range random.Perm(len(sampleWords)) {
		words = append(words, sampleWords[i])
	}

	const format = `{"sample":%q,"id":%s,"limits":[9007199254740993,-9223372036854775808,18446744073709551615],` +
		`"nested":{"huge":-%s,"share":0.%s,"amount":%s.%s},"words":"%s"}`
	return exactSample{name, fmt.Sprintf(format, name, digits(19), digits(20+random.IntN(40)), digits(18+random.IntN(20)),
		digits(17), digits(9), strings.Join(words, " "))}
}

// copiesIn returns the objects with the sample's name in a decoded value, and in the JSON within its texts.
func (s exactSample) copiesIn(value any) (copies []any) {
	switch v := value.(type) {
	case map[string]any:
		if v["sample"] == s.name {
			return []any{v}
		}
		for _, field := range v {
			copies = append(copies, s.copiesIn(field)...)
		}
	case []any:
		for _, item := range v {
			copies = append(copies, s.copiesIn(item)...)
		}
	case string:
		if start := strings.IndexAny(v, "{["); start >= 0 {
			return s.copiesIn(harness.Decode([]byte(v[start:])))
		}
	}
	return copies
}

// wantIn checks that a decoded value has the sample, and that each copy is exact.
func (s exactSample) wantIn(t *testing.T, value any) {
	t.Helper()
	copies := s.copiesIn(value)
	if len(copies) == 0 {
		t.Errorf("got %.1500s, want the sample %s", jsonText(value), s.name)
	}

	for _, got := range copies {
		if !reflect.DeepEqual(got, harness.Decode([]byte(s.text))) {
			t.Errorf("got %s, want %s", jsonText(got), s.text)
		}
	}
}

// relayReply plays a model that passes its input to its first tool, and answers with the result.
func relayReply(conversation []vendors.Message, tools []string) vendors.Reply {
	last := conversation[len(conversation)-1]
	if last.Role == "tool" || len(tools) == 0 {
		return vendors.Reply{Text: last.Text}
	}
	return vendors.Reply{Calls: []vendors.ToolCall{{Name: tools[0], Arguments: json.RawMessage(last.Text)}}}
}

// echoServer returns what it gets, as each kind of tool. It also receives webhooks.
type echoServer struct {
	*httptest.Server
	mu     sync.Mutex
	events []any
}

func startEchoServer(t *testing.T) *echoServer {
	e := new(echoServer)
	mux := http.NewServeMux()
	mux.HandleFunc("/body", func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write(body)
	})
	mux.HandleFunc("/orders/", func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, r.URL.Path, " ", r.URL.Query().Get("share"))
	})
	mux.HandleFunc("/webhook", func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		e.mu.Lock()
		defer e.mu.Unlock()
		e.events = append(e.events, harness.Decode(body))
	})
	mux.HandleFunc("GET /a2a/{version}/.well-known/agent-card.json", serveEchoCard)
	mux.HandleFunc("POST /a2a/{version}", serveEchoAgent)

	e.Server = httptest.NewServer(mux)
	t.Cleanup(e.Close)
	return e
}

func (e *echoServer) received() any {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.events[:len(e.events):len(e.events)]
}

// serveEchoCard names a listen address, as the card of an agent in a container does.
func serveEchoCard(w http.ResponseWriter, r *http.Request) {
	fmt.Fprintf(w, `{"name":"Echo","supportedInterfaces":[{"url":"http://0.0.0.0:8001/a2a/%s","protocolBinding":"JSONRPC","protocolVersion":%[1]q}]}`,
		r.PathValue("version"))
}

// serveEchoAgent answers with a data part that has the message's first part.
func serveEchoAgent(w http.ResponseWriter, r *http.Request) {
	var request struct {
		ID     json.RawMessage
		Params struct {
			Message struct {
				Parts []struct {
					Text string
					Data json.RawMessage
				}
			}
		}
	}
	_ = json.NewDecoder(r.Body).Decode(&request)
	part := request.Params.Message.Parts[0]
	data := cmp.Or(string(part.Data), part.Text)

	result := `{"message":{"messageId":"m","role":"ROLE_AGENT","parts":[{"data":` + data + `}]}}`
	if r.PathValue("version") == "0.3" {
		result = `{"kind":"message","messageId":"m","role":"agent","parts":[{"kind":"data","data":` + data + `}]}`
	}
	w.Header().Set("Content-Type", "application/json")
	fmt.Fprintf(w, `{"jsonrpc":"2.0","id":%s,"result":%s}`, request.ID, result)
}

func startEchoMCP(t *testing.T, revision string) string {
	echo := func(_ http.ResponseWriter, _ *http.Request, c mcpserver.Call) any {
		result := mcpserver.Text(string(c.Arguments))
		result["structuredContent"] = c.Arguments
		return result
	}
	return mcpserver.Start(t, revision, mcpserver.Tool{Name: "echo", InputSchema: map[string]any{"type": "object"}, Call: echo}).URL
}

// exactWorld has a seller at acme, and a buyer at globex.
type exactWorld struct {
	*couple
	seller, buyer *harness.Tenant
	echo          *echoServer
}

func newExactWorld(t *testing.T) *exactWorld {
	c := pairUp(t, 1, "--tool-networks=127.0.0.1/32", "--timing=standard")
	w := &exactWorld{couple: c, buyer: c.there, echo: startEchoServer(t)}
	w.seller = harness.NewTenant(t, c.acme.Admin(t, 0), nil)

	w.connect(t, "vllm")
	w.seller.Want(t, 201, "PUT", "/v1/agents/agt_relay", `{"agent":{"model_ref":"vllm/relay","tool_ids":["tool.echo"],"a2a":"tenant"}}`)
	w.seller.Want(t, 201, "PUT", "/v1/agents/agt_data",
		`{"agent":{"only_tool":"tool.echo","a2a":"tenant","input_schema":{"type":"object"},"output_schema":{"type":"object"}}}`)
	w.seller.Want(t, 201, "PUT", "/v1/webhooks/whk_a", harness.JSON(`{"webhook":{"url":%q}}`, w.echo.URL+"/webhook"))
	return w
}

// connect adds a backend with the model relay, and the name of its kind.
func (w *exactWorld) connect(t *testing.T, kind string) {
	server := vendors.Start(t, kind)
	server.Add(vendors.Model{ID: "relay", Context: 100_000, Output: 8000})
	server.Play(relayReply)
	w.seller.Root.Want(t, 201, "PUT", "/v1/admin/backends/"+kind,
		harness.JSON(`{"backend":{"kind":%q,"url":%q,"key":%q},"tenants":[%q]}`, kind, server.URL, server.Key, w.seller.ID))
}

// outputOf runs an agent, and returns its output.
func outputOf(t *testing.T, c *harness.Client, agentID, text string, fields ...string) any {
	t.Helper()
	run := await(t, c, c.Ask(t, agentID, text, fields...), final)
	if run.Str("run.status") != "completed" {
		t.Errorf("got %s, want a completed run", run.Body)
	}
	return run.At("run.output")
}
