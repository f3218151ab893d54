package onenode_test

import (
	"bytes"
	"fmt"
	"maps"
	"mime/multipart"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// A measuredNode has the memory limit of a machine with 2 GiB.
type measuredNode struct {
	pid   int
	admin *harness.Client
}

func startMeasuredNode(t *testing.T) measuredNode {
	var starter harness.Starter
	c := harness.NewCluster(t, suite.Binary(t), &starter, 1, "--session-ttl=1m", fmt.Sprintf("--memory-limit=%d", 1843<<20))
	return measuredNode{c.Nodes[0].Pid(), c.Admin(t, 0)}
}

// addModel gives the tenant a model whose tokens are counted exactly, and returns its name. The model's
// server only lists it.
func (n measuredNode) addModel(t *testing.T, tenant *harness.Tenant) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"data":[{"id":"gpt-4.1"}]}`)
	}))
	t.Cleanup(server.Close)
	n.admin.Want(t, 201, "PUT", "/v1/admin/backends/listed",
		harness.JSON(`{"backend":{"kind":"vllm","url":"%s/v1"},"tenants":[%q]}`, server.URL, tenant.ID))

	const name = "listed/gpt-4.1"
	known := func() bool { return tenant.Do(t, "GET", "/v1/models/"+name, nil).Status == 200 }
	if !harness.Poll(soon, 50*time.Millisecond, known) {
		t.Fatalf("the node doesn't list %s", name)
	}
	return name
}

// A flood is one request that is sent many times at once.
type flood struct {
	count   int
	path    string
	body    []byte
	headers []string
	// statuses are those that a request may get. At least one request must get the first.
	statuses []int
	// mostMiB is how far the node's resident memory may grow.
	mostMiB int64
}

// withstand sends a flood as the client c.
func (n measuredNode) withstand(t *testing.T, c *harness.Client, f flood) {
	t.Helper()
	before, err := harness.RSS(n.pid)
	if err == nil {
		err = harness.ResetPeak(n.pid)
	}
	if err != nil {
		t.Fatal(err)
	}

	var mu sync.Mutex
	var wg sync.WaitGroup
	got := map[int]int{}
	for range f.count {
		wg.Go(func() {
			a, err := c.Try(t.Context(), "POST", f.path, f.body, f.headers...)
			if err != nil || !slices.Contains(f.statuses, a.Status) {
				t.Errorf("got %d %.300s, %v; want one of %v", a.Status, a.Body, err, f.statuses)
			}
			mu.Lock()
			defer mu.Unlock()
			got[a.Status]++
		})
	}
	wg.Wait()

	peak, err := harness.PeakRSS(n.pid)
	grown := (peak - before) >> 20
	t.Logf("statuses %v; the node grew by %d MiB to %d MiB", got, grown, peak>>20)
	if err != nil || grown > f.mostMiB {
		t.Errorf("the node grew by %d MiB (%v), want at most %d", grown, err, f.mostMiB)
	}
	if got[f.statuses[0]] == 0 {
		t.Errorf("got the statuses %v, want %d among them", slices.Sorted(maps.Keys(got)), f.statuses[0])
	}
}

// repeated returns a JSON array with count times item.
func repeated(item string, count int) string {
	return "[" + strings.Repeat(item+",", count-1) + item + "]"
}

func rawChatBody(model, messages string) []byte {
	return fmt.Appendf(nil, `{"model":%q,"messages":%s}`, model, messages)
}

// TestRequestMemory: requests below every size limit must not exhaust a node's memory. Each case has a
// fresh node, because memory that an earlier case has freed would hide its growth.
func TestRequestMemory(t *testing.T) {
	form.RequireLong(t)
	const chat = "/v1/chat/completions"
	const mostMiB = 1400 // it includes garbage, which a node with this much memory collects late
	emptyObjects := repeated(`{}`, 260_000)

	for name, f := range map[string]flood{
		"empty messages": {count: 1, path: chat, body: rawChatBody("tier:fast", emptyObjects), statuses: []int{400}, mostMiB: 48},
		"small bodies": {
			count: 400, path: chat, body: rawChatBody("tier:fast", repeated(`0`, 30_000)), statuses: []int{400, 429}, mostMiB: mostMiB,
		},
		"the longest schemas": {
			count: 8, path: chat, statuses: []int{200, 429}, mostMiB: mostMiB,
			body: rawChatBody("tier:fast", `[{"role":"user","content":"a"}],"tools":[{"type":"function","function":{"name":"f",`+
				`"parameters":{"type":"object","enum":`+repeated(`{}`, 10_000_000)+`}}}]`),
		},
		"the longest vendor fields": {
			count: 8, path: chat, statuses: []int{200, 429}, mostMiB: mostMiB,
			body: rawChatBody("tier:fast", `[{"role":"assistant","content":"a","extra_content":`+repeated(`0`, 15_000_000)+`}]`),
		},
		"schemas of runs": {
			count: 64, path: "/v1/agents/agt_demo/runs", statuses: []int{400, 429}, mostMiB: mostMiB,
			body: []byte(`{"input":{"text":"a"},"output_schema":{"type":"object","enum":` + repeated(`{}`, 300_000) + `}}`),
		},
		"the metadata of MCP": {
			count: 64, path: "/mcp", statuses: []int{200, 429}, mostMiB: mostMiB,
			body: []byte(`{"jsonrpc":"2.0","id":1,"method":"ping","params":{"_meta":{"a":` + repeated(`[[[[]]]]`, 110_000) + `}}}`),
		},
		"the metadata of runs": {
			count: 64, path: "/v1/agents/agt_demo/runs", statuses: []int{400, 429}, mostMiB: mostMiB,
			body: []byte(`{"input":{"text":"a"},"context":{"metadata":{"a":` + repeated(`{"a":0}`, 130_000) + `}}}`),
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := startMeasuredNode(t)
			tenant := harness.NewDefaultTenant(t, n.admin)
			f.path = strings.Replace(f.path, "agt_demo", tenant.Agent, 1)
			n.withstand(t, tenant.Client, f)
		})
	}

	t.Run("short messages", func(t *testing.T) {
		n := startMeasuredNode(t)
		tenant := harness.NewDefaultTenant(t, n.admin)
		body := rawChatBody(n.addModel(t, tenant), repeated(`{"role":"user","content":"hi"}`, 80_000))
		n.withstand(t, tenant.Client, flood{count: 96, path: chat, body: body, statuses: []int{400, 429}, mostMiB: mostMiB})
	})

	t.Run("a customer", func(t *testing.T) {
		n := startMeasuredNode(t)
		customer := harness.NewSeller(t, n.admin, nil).Customer(t, "tnt_customer")
		body := rawChatBody("agent/"+customer.Agent, emptyObjects)
		n.withstand(t, customer.Client, flood{count: 32, path: chat, body: body, statuses: []int{400, 429}, mostMiB: mostMiB})
	})

	t.Run("console uploads", func(t *testing.T) {
		n := startMeasuredNode(t)
		browser := harness.NewDefaultTenant(t, n.admin).Client
		body, headers := uploadForm(t, browser, 15<<20)
		n.withstand(t, browser, flood{
			count: 64, path: "/console/files", body: body, headers: headers, statuses: []int{429, 303}, mostMiB: mostMiB,
		})
	})
}

// uploadForm signs in to the console, and returns a form that uploads a file of this size.
func uploadForm(t *testing.T, c *harness.Client, size int) (body []byte, headers []string) {
	signIn := url.Values{"key": {c.Key}}.Encode()
	signedIn := c.Do(t, "POST", "/console/sign-in", signIn, "Content-Type", "-", "Content-Type", "application/x-www-form-urlencoded")
	cookie, _, _ := strings.Cut(signedIn.Header.Get("Set-Cookie"), ";")
	page := c.Want(t, 200, "GET", "/console/files", nil, "Cookie", cookie)
	token := regexp.MustCompile(`name="token" value="([^"]+)"`).FindSubmatch(page.Body)
	if token == nil {
		t.Fatalf("the page has no form: %s", page.Body)
	}

	var buffer bytes.Buffer
	writer := multipart.NewWriter(&buffer) // writes to a buffer can't fail
	_ = writer.WriteField("token", string(token[1]))
	part, _ := writer.CreateFormFile("file", "a.txt")
	_, _ = part.Write(bytes.Repeat([]byte("a"), size))
	_ = writer.Close()
	return buffer.Bytes(), []string{"Cookie", cookie, "Content-Type", "-", "Content-Type", writer.FormDataContentType()}
}
