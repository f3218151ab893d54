package models_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// embeddingWorld is a node whose first tenant has an embedding server, and an agent that searches kb.
type embeddingWorld struct {
	*harness.Client
	deployment *harness.Deployment
	server     *embeddingServer
	cli        func(want string, args ...string) string
}

func newEmbeddingWorld(t *testing.T) *embeddingWorld {
	d := harness.Up(t, suite.Binary(t))
	w := &embeddingWorld{Client: d.Admin(t), deployment: d, server: startEmbeddingServer(t, "text-embed"), cli: commandsOf(t, d)}
	w.connect("local", w.server)
	w.Want(t, 201, "PUT", "/v1/tools/tool.kb", `{"tool":{"kind":"search","config":{"namespace":"kb"}}}`)
	w.Want(t, 201, "PUT", "/v1/agents/agt_kb", `{"agent":{"only_tool":"tool.kb"}}`)

	return w
}

func (w *embeddingWorld) connect(name string, s *embeddingServer) string {
	return w.cli("", "models", "put", name, "--kind", "vllm", "--url", s.URL+"/v1")
}

func (w *embeddingWorld) store(t *testing.T, key, text string) {
	t.Helper()
	w.Want(t, 201, "PUT", "/v1/memory/kb/"+key, harness.JSON(`{"value":%q}`, text))
}

// awaitStatus waits until the status of kb has all of the parts.
func awaitStatus(t *testing.T, c *harness.Client, parts ...string) {
	t.Helper()
	var got string
	hasAll := func() bool {
		got = string(c.Want(t, 200, "GET", "/v1/memory/kb:status", nil).Body)
		return !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(got, part) })
	}
	if !harness.Poll(2*time.Minute, 20*time.Millisecond, hasAll) {
		t.Fatalf("got the status %s, want %q in it", got, parts)
	}
}

// callTool returns the output of a run that calls the search tool.
func (w *embeddingWorld) callTool(query string) string {
	return w.cli("results", "runs", "create", "--agent", "agt_kb", "--watch", "--text", fmt.Sprintf(`{"query":%q}`, query))
}

// Texts and queries above the model's limit are embedded in parts, and no part has a piece of a secret.
//
// Requirements: B4.
func TestEmbedding_LongTexts(t *testing.T) {
	t.Parallel()
	w := newEmbeddingWorld(t)

	const card = "4111 1111 1111 1111"
	filler := func(bytes int) string { return strings.Repeat("lamp ", bytes/5) }
	w.store(t, "halved", filler(500)+card+" "+filler(500)+"ending")
	w.store(t, "cut", filler(16<<10-10)+card+" "+filler(100)) // only 16 KiB are embedded
	w.store(t, "unspaced", strings.Repeat("東京都", 300))
	awaitStatus(t, w.Client, `"embedded":3`)

	found := w.Want(t, 200, "POST", "/v1/memory/kb:search", harness.JSON(`{"query":%q,"mode":"vector"}`, filler(500)+card+" "+filler(500)))
	if found.Str("model") != "local/text-embed" || found.At("note") != nil {
		t.Errorf("got %.100s for a long query, want a search by the model", found.Str("model")+" "+found.Str("note"))
	}

	for _, part := range []string{"111", "\ufffd"} {
		if n := w.server.count(part); n > 0 {
			t.Errorf("the model got %d texts with %q, want none", n, part)
		}
	}
}

// After a put, values are embedded again if the server has another model, and only then.
func TestEmbedding_ModelReplaced(t *testing.T) {
	t.Parallel()
	w := newEmbeddingWorld(t)
	const values = 5
	for i := range values {
		w.store(t, fmt.Sprint(i), fmt.Sprintf("passage word%d", i))
	}
	awaitStatus(t, w.Client, `"embedded":5`)

	probes := w.server.count("")
	w.connect("local", w.server)
	if !harness.Poll(time.Minute, 20*time.Millisecond, func() bool { return w.server.count("") > probes }) {
		t.Fatal("got no request after a put, want a probe")
	}

	for round, weights := range []string{"other", "third"} {
		w.server.behave(embeddingBehaviour{weights: weights})
		w.connect("local", w.server)

		want := values * (round + 2)
		harness.Poll(time.Minute, 20*time.Millisecond, func() bool { return w.server.count("passage") >= want })
		awaitStatus(t, w.Client, `"embedded":5`)
		if got := w.server.count("passage"); got != want {
			t.Fatalf("the model got %d passages, want %d", got, want)
		}

		found := w.Want(t, 200, "POST", "/v1/memory/kb:search", `{"query":"word3","mode":"vector"}`)
		if found.Str("results.0.key") != "3" {
			t.Errorf("got %s, want the key 3 first", found.Body)
		}
	}
}

// A disabled tenant pays for nothing, and its values are sent nowhere, until it is enabled again.
func TestEmbedding_DisabledTenant(t *testing.T) {
	t.Parallel()
	w := newEmbeddingWorld(t)
	user := harness.NewTenant(t, w.Client, harness.UnlimitedQuotas())
	replaceModel := func(weights string) {
		w.server.behave(embeddingBehaviour{weights: weights})
		w.Want(t, 200, "PUT", "/v1/admin/backends/local",
			harness.JSON(`{"backend":{"kind":"vllm","url":"%s/v1"},"tenants":[%q]}`, w.server.URL, user.ID))
	}
	awaitTexts := func(part string, want int) {
		if !harness.Poll(time.Minute, 20*time.Millisecond, func() bool { return w.server.count(part) >= want }) {
			t.Fatalf("the model got %d texts with %q, want %d", w.server.count(part), part, want)
		}
	}

	replaceModel("")
	w.store(t, "a", "active")
	user.Want(t, 201, "PUT", "/v1/memory/kb/a", `{"value":"dormant"}`)
	awaitStatus(t, user.Client, `"embedded":1`)
	awaitStatus(t, w.Client, `"embedded":1`)
	w.Want(t, 200, "POST", "/v1/admin/tenants/"+user.ID+":disable", nil)

	for round, weights := range []string{"other", "third"} { // the second shows that the first pass has ended
		replaceModel(weights)
		awaitTexts("active", round+2)
		awaitStatus(t, w.Client, `"embedded":1`)
	}
	if got := w.server.count("dormant"); got != 1 {
		t.Fatalf("the model got the disabled tenant's value %d times, want once", got)
	}

	w.Want(t, 200, "POST", "/v1/admin/tenants/"+user.ID+":enable", nil)
	replaceModel("third")
	awaitTexts("dormant", 2)
}

// The tool, the status and the command line say when the model fails, and only then.
func TestEmbedding_Failures(t *testing.T) {
	t.Parallel()
	w := newEmbeddingWorld(t)
	const note = "compared only words"
	search := []string{"memory", "search", "kb", "--query", "lamp", "--mode", "hybrid"}

	w.store(t, "first", "a lamp")
	awaitStatus(t, w.Client, `"embedded":1`)
	w.cli("the model is healthy", "models", "test", "local")
	w.cli("the model is healthy", "models", "test", "local", "--model", "text-embed")
	healthy := w.callTool("lamp") + w.cli("first", search...) + w.cli("", "memory", "status", "kb")
	if strings.Contains(healthy, "note") || strings.Contains(healthy, "error") {
		t.Errorf("got %s, want no note and no error", healthy)
	}

	w.server.behave(embeddingBehaviour{down: true})
	if got := w.callTool("lamp"); !strings.Contains(got, note) || !strings.Contains(got, "a lamp") {
		t.Errorf("got %s, want the match and a note", got)
	}
	w.cli(note, search...)
	w.cli("was unavailable", "memory", "status", "kb")

	w.store(t, "second", "a chair")
	awaitStatus(t, w.Client, `"pending":1`, "out of memory")
	w.cli("last error: ", "memory", "status", "kb")

	w.server.behave(embeddingBehaviour{})
	awaitStatus(t, w.Client, `"embedded":2,"pending":0,"refused":0}`)
}

// A reranker isn't chosen if its name shows what it is. Otherwise its zeros count for nothing.
func TestEmbedding_Reranker(t *testing.T) {
	t.Parallel()
	w := newEmbeddingWorld(t)
	w.server.behave(embeddingBehaviour{zeros: true})

	w.store(t, "a", "a chair")
	w.store(t, "b", "a lamp")
	awaitStatus(t, w.Client, `"embedded":0,"pending":2`, "vectors of zeros")
	found := w.Want(t, 200, "POST", "/v1/memory/kb:search", `{"query":"lamp","mode":"hybrid"}`)
	if found.Str("results.0.key") != "b" || found.Str("note") == "" {
		t.Errorf("got %s, want b first and a note", found.Body)
	}
	if out := w.deployment.CLI(t, "models", "test", "local"); out.Code != 1 || !strings.Contains(out.Stderr, "zeros") {
		t.Errorf("models test: got %+v, want a failure that names the zeros", out)
	}

	w.Want(t, 204, "DELETE", "/v1/admin/backends/local", nil)
	if got := w.connect("named", startEmbeddingServer(t, "bge-reranker-v2-m3")); strings.Contains(got, "embedded by named") {
		t.Errorf("got %s, want the reranker not to be chosen", got)
	}
}

// A tier falls back only to the same embedding model, unless an operator has listed its models.
func TestEmbedding_Fallback(t *testing.T) {
	t.Parallel()
	w := newEmbeddingWorld(t)
	w.connect("other", startEmbeddingServer(t, "another-embed"))
	w.server.Close()

	const request = `{"model":"tier:fast","input":["lamp"]}`
	for range 8 { // also once its circuit is open
		w.Want(t, 503, "POST", "/v1/embeddings", request)
	}

	wantFrom := func(backend string) {
		t.Helper()
		if got := w.Want(t, 200, "POST", "/v1/embeddings", request).Str("route.backend"); got != backend {
			t.Errorf("got an answer from %s, want one from %s", got, backend)
		}
	}
	w.connect("copy", startEmbeddingServer(t, "text-embed"))
	wantFrom("copy")
	w.cli("", "models", "tier", "fast", "local/text-embed,other/another-embed")
	wantFrom("other")
}

// Background embedding leaves a fifth of the budget, even if one batch would take all of it.
func TestEmbedding_Budget(t *testing.T) {
	t.Parallel()
	w := newEmbeddingWorld(t)
	const budget, values, tokensEach = 5000, 60, 100

	quotas := harness.UnlimitedQuotas()
	quotas["models"] = harness.JSON(`{"token_budget":{"window":"month","max_tokens":%d}}`, budget)
	user := harness.NewTenant(t, w.Client, quotas)
	for i := range values {
		user.Want(t, 201, "PUT", fmt.Sprint("/v1/memory/kb/", i), harness.JSON(`{"value":%q}`, strings.Repeat("lamp ", tokensEach)))
	}
	w.Want(t, 200, "PUT", "/v1/admin/backends/local",
		harness.JSON(`{"backend":{"kind":"vllm","url":"%s/v1"},"tenants":[%q]}`, w.server.URL, user.ID))

	awaitStatus(t, user.Client, "per-month budget for tokens")
	if spent := w.server.count("lamp") * tokensEach; spent < budget*3/5 || spent > budget*4/5 {
		t.Errorf("embedding has spent %d of %d tokens, want nearly four fifths", spent, budget)
	}

	if run, _ := user.Complete(t, "hello", nil); run.Str("run.status") != "completed" {
		t.Errorf("got %s, want a completed run", run.Body)
	}
	found := user.Want(t, 200, "POST", "/v1/memory/kb:search", `{"query":"light","mode":"hybrid"}`)
	if got := found.Str("model"); got != "local/text-embed" {
		t.Errorf("got a search by %q, want one by the connected model", got)
	}
}
