package llamacpp_test

import (
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// testModels checks what the node finds out about the models, and that each serves the right tiers.
func (w *world) testModels(t *testing.T) {
	list := decode[struct {
		Models []struct {
			ID           string `json:"model_id"`
			Context      int    `json:"context_window_tokens"`
			Capabilities []string
		}
	}](t, w.Want(t, 200, "GET", "/v1/models", nil).Body)
	want := map[string]string{"local/tiny": "chat", "generic/tiny": "chat", "vectors/sentences": "embed"}
	for _, m := range list.Models {
		if m.Context == contextTokens && slices.Equal(m.Capabilities, []string{want[m.ID]}) {
			delete(want, m.ID)
		}
	}
	if len(want) > 0 {
		t.Errorf("%v are missing or wrong in %+v", want, list.Models)
	}
	req := ask("hi")
	req.Model = "tier:fast"
	if a := w.Want(t, 200, "POST", "/v1/chat/completions", req); a.Str("model") != "local/tiny" {
		t.Errorf("the tier is served by %s", a.Body)
	}
}

// testLoading checks the advice for a server that is loading its model. A named pipe keeps it there.
func (w *world) testLoading(t *testing.T) {
	pipe := filepath.Join(t.TempDir(), "model.gguf")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	out := w.deployment.CLI(t, "models", "put", "slow", "--kind", "llamacpp", "--url", serve(t, pipe, 503))
	if out.Code == 0 || !strings.Contains(out.Stderr, "Retry later") || strings.Contains(strings.ToLower(out.Stderr), "start ") {
		t.Errorf("%+v", out)
	}
}

func (w *world) testEmbeddings(t *testing.T) {
	embed := func(status int, members string) harness.Answer {
		t.Helper()
		return w.Want(t, status, "POST", "/v1/embeddings", `{"model":"vectors/sentences",`+members+`}`)
	}
	for range failuresToOpen { // it fits the context, but not the server's batch
		a := embed(400, `"input":"`+strings.Repeat("x", 600)+`"`)
		if a.Str("error.details.reason") != "context_length_exceeded" {
			t.Fatalf("a long text: %s", a.Body)
		}
	}
	a := embed(200, `"input":["hi","other","hi"],"dimensions":64`)
	data := decode[struct {
		Data []struct{ Embedding []float32 }
	}](t, a.Body).Data
	if len(data) != 3 || len(data[0].Embedding) != width || a.Int("usage.prompt_tokens") != 12 ||
		slices.Equal(data[0].Embedding, data[1].Embedding) || !slices.Equal(data[0].Embedding, data[2].Embedding) {
		t.Errorf("vectors: %s", a.Body)
	}
	if a := embed(400, `"input":"hi","dimensions":16`); a.Str("error.param") != "dimensions" {
		t.Errorf("a length that the server ignores: %s", a.Body)
	}
	a = w.Want(t, 400, "POST", "/v1/embeddings", `{"model":"local/tiny","input":"hi"}`)
	if !strings.Contains(a.Str("error.message"), "model_settings") {
		t.Errorf("a chat model: %s", a.Body)
	}
}

// testReranker connects a server that reranks. It answers requests for embeddings too, with garbage.
func (w *world) testReranker(t *testing.T) {
	const path = "/v1/admin/backends/ranks"
	w.connect(t, "ranks", "llamacpp", serve(t, writeModel(t, true), 200, "--reranking"))
	defer w.Root.Want(t, 204, "DELETE", path, nil)

	if got := w.Root.Want(t, 200, "GET", path, nil); got.At("backend.models.0") != nil {
		t.Errorf("got %s, want no model", got.Body)
	}
}
