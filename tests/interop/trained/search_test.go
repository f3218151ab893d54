package trained_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// miniLM is an embedding model for English, which takes 512 tokens.
func miniLM() trainedModel {
	return trainedModel{
		repository: "sentence-transformers/all-MiniLM-L6-v2",
		revision:   "1110a243fdf4706b3f48f1d95db1a4f5529b4d41",
		files:      []string{"config.json", "vocab.txt", "model.safetensors"},
		converter:  "python/bert_to_gguf.py",
	}
}

// library is a tenant whose documents an embedding model has embedded, and an agent that searches them.
type library struct {
	*harness.Tenant
	reader *harness.Client // runs the agent: the tenant itself, or a buyer
}

// newLibrary loads files, and waits for their vectors. limit is that of the search tool.
func newLibrary(t *testing.T, modelURL string, files map[string]string, limit int) library {
	t.Helper()
	owner := harness.NewTenant(t, harness.Up(t, suite.Binary(t)).Admin(t), nil)
	l := library{Tenant: owner, reader: owner.Client}

	l.connect(t, modelURL)
	l.load(t, files, limit)
	l.awaitVectors(t)

	return l
}

// connect puts the backend of the tenant's embedding model.
func (l library) connect(t *testing.T, modelURL string) {
	t.Helper()
	backend := harness.JSON(`{"backend":{"kind":"llamacpp","url":%q},"tenants":[%q]}`, modelURL, l.ID)
	if put := l.Root.Do(t, "PUT", "/v1/admin/backends/local", backend); put.Status/100 != 2 {
		t.Fatalf("got %d for the backend, want success: %s", put.Status, put.Body)
	}
}

// load stores files with `memory load`, and creates the agent agt_kb, which searches them.
func (l library) load(t *testing.T, files map[string]string, limit int) {
	t.Helper()
	dir := t.TempDir()
	keyFile := filepath.Join(t.TempDir(), "key")
	write := func(path, text string) {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(keyFile, l.Key)
	for name, text := range files {
		write(filepath.Join(dir, name), text)
	}

	env := []string{"AGENTOS_API_URL=" + l.Base, "AGENTOS_KEY_FILE=" + keyFile}
	if out := harness.Command(t, 10*time.Minute, dir, env, suite.Binary(t), "memory", "load", "kb", "."); out.Code != 0 {
		t.Fatalf("memory load: got %+v, want success", out)
	}

	l.Want(t, 201, "PUT", "/v1/tools/tool.kb", harness.JSON(`{"tool":{"kind":"search","config":{"namespace":"kb","limit":%d}}}`, limit))
	l.Want(t, 201, "PUT", "/v1/agents/agt_kb", `{"agent":{"only_tool":"tool.kb"}}`)
}

// awaitVectors waits until all values are embedded, and returns their number.
func (l library) awaitVectors(t *testing.T) int64 {
	t.Helper()
	var status harness.Answer
	harness.Poll(form.Pick(2*time.Minute, 25*time.Minute), 200*time.Millisecond, func() bool {
		status = l.Want(t, 200, "GET", "/v1/memory/kb:status", nil)
		return status.Int("memory_status.pending") == 0
	})
	if status.Int("memory_status.embedded") != status.Int("memory_status.values") {
		t.Fatalf("got %s, want all values embedded", status.Body)
	}

	return status.Int("memory_status.values")
}

// sources returns the distinct files that the search tool finds, the best first.
func (l library) sources(t *testing.T, query string) (files []string) {
	t.Helper()
	runID := l.reader.Ask(t, "agt_kb", fmt.Sprintf(`{"query":%q}`, query))
	l.reader.Journal(t, runID)
	text := l.reader.Want(t, 200, "GET", "/v1/runs/"+runID, nil).Str("run.output.text")

	var output struct {
		Results []struct{ Metadata struct{ Source string } }
		Note    string
	}
	if err := json.Unmarshal([]byte(text), &output); err != nil || output.Note != "" {
		t.Fatalf("%s: got %s (%v), want results without a note", query, text, err)
	}

	for _, r := range output.Results {
		if !slices.Contains(files, r.Metadata.Source) {
			files = append(files, r.Metadata.Source)
		}
	}

	return files
}

// TestSearch_ByMeaning asks questions that share no word with their answers. The price list has more
// tokens than the model takes.
//
// Requirements: A5.
func TestSearch_ByMeaning(t *testing.T) {
	model := miniLM().gguf(t)
	if !harness.InNamespace(t, suite.Binary(t), 5*time.Minute) {
		return
	}

	var prices strings.Builder
	for i := range 40 {
		fmt.Fprintf(&prices, "Lamp LM-%d: %dx%d, %d.%02d EUR\n", 1000+7*i, 10+i, 20+i, 19+i, i)
	}
	l := newLibrary(t, serve(t, model, "--embeddings").url, map[string]string{
		"refunds.txt":  "Purchases are refunded within thirty days.",
		"pets.txt":     "Dogs must stay outside our shop.",
		"delivery.txt": "Parcels arrive after two working days.",
		"login.txt":    "Reset a forgotten password on our website.",
		"prices.txt":   prices.String(),
	}, 5)

	for query, want := range map[string]string{
		"Can I get my money back?":     "refunds.txt",
		"May I bring my puppy?":        "pets.txt",
		"How long does shipping take?": "delivery.txt",
		"I cannot sign in":             "login.txt",
		"light bulbs":                  "prices.txt",
	} {
		if got := l.sources(t, query); len(got) == 0 || got[0] != want {
			t.Errorf("%s: got %v, want %s first", query, got, want)
		}
	}
}
