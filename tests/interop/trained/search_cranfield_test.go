package trained_test

import (
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// These tests use the Cranfield collection, by Cyril Cleverdon and colleagues. It isn't in the
// repository: docs/benchmarks.md describes the directory CRANFIELD.

// TestSearch_Cranfield measures the ranking, after the model has replaced another one of the same name.
func TestSearch_Cranfield(t *testing.T) {
	form.RequireLong(t)
	dir := cranfieldDir(t)
	model := miniLM().gguf(t)
	if !harness.InNamespace(t, suite.Binary(t), 30*time.Minute) {
		return
	}

	cache := newVectorCache(t, serve(t, model, "--embeddings").url, model)
	cache.reversed.Store(true)
	l := newLibrary(t, cache.url, cranfieldFiles(t, dir), 20)
	values := l.awaitVectors(t)

	cache.reversed.Store(false)
	cache.texts.Store(0)
	l.connect(t, cache.url)
	if !harness.Poll(time.Minute, 20*time.Millisecond, func() bool { return cache.texts.Load() > maxSample }) {
		t.Fatalf("the new model got %d texts within a minute, want more than a sample", cache.texts.Load())
	}
	if !harness.Poll(10*time.Minute, 20*time.Millisecond, func() bool { return cache.texts.Load() >= values }) {
		t.Fatalf("the new model got %d texts, want all %d", cache.texts.Load(), values)
	}
	l.awaitVectors(t)

	// The questions take long enough for a needless pass to show.
	cache.texts.Store(0)
	l.connect(t, cache.url)

	type question struct {
		Text     string
		Relevant []string
	}
	questions := readLines[question](t, filepath.Join(dir, "queries.jsonl"))
	mean := 0.0
	for _, q := range questions {
		mean += ndcgAt10(l.sources(t, q.Text), q.Relevant) / float64(len(questions))
	}

	t.Logf("nDCG@10 of %d questions: %.4f", len(questions), mean)
	if mean < 0.41 {
		t.Errorf("got an nDCG@10 of %.4f, want at least 0.41", mean)
	}
	if others := cache.texts.Load() - int64(len(questions)); others > maxSample {
		t.Errorf("the unchanged model got %d texts beside the questions, want at most a sample", others)
	}
}

// maxSample is how many texts a node may embed to learn whether a model has changed.
const maxSample = 10

// TestSearch_CranfieldBudget loads more than a seller's budget can embed. Its own runs and its buyer's
// must still work.
func TestSearch_CranfieldBudget(t *testing.T) {
	form.RequireLong(t)
	dir := cranfieldDir(t)
	model := miniLM().gguf(t)
	if !harness.InNamespace(t, suite.Binary(t), 30*time.Minute) {
		return
	}

	quotas := harness.UnlimitedQuotas()
	quotas["models"] = harness.JSON(`{"token_budget":{"window":"month","max_tokens":100000}}`)
	l := newSoldLibrary(t, quotas)
	l.connect(t, newVectorCache(t, serve(t, model, "--embeddings").url, model).url)
	l.load(t, cranfieldFiles(t, dir), 5)

	var status harness.Answer
	paused := func() bool {
		status = l.Want(t, 200, "GET", "/v1/memory/kb:status", nil)
		return strings.Contains(string(status.Body), "budget for tokens")
	}
	if !harness.Poll(10*time.Minute, 200*time.Millisecond, paused) {
		t.Fatalf("got the status %s, want it to name the budget", status.Body)
	}
	t.Logf("paused with %s", status.Body)

	l.offer(t, "agt_kb")
	l.offer(t, l.Agent)
	for name, reader := range map[string]*harness.Client{"owner": l.Client, "buyer": l.reader} {
		for range 10 {
			if found := (library{Tenant: l.Tenant, reader: reader}).sources(t, "heat transfer in a wind tunnel"); len(found) == 0 {
				t.Fatalf("the %s's search found nothing", name)
			}
		}

		runID := reader.Ask(t, l.Agent, "hello")
		reader.Journal(t, runID)
		run := reader.Want(t, 200, "GET", "/v1/runs/"+runID, nil)
		if run.Str("run.status") != "completed" || run.Int("run.usage.total_tokens") == 0 {
			t.Errorf("the %s got %s, want a completed run that has used tokens", name, run.Body)
		}
	}
}

// cranfieldFiles returns the collection's documents by the names of their files.
func cranfieldFiles(t *testing.T, dir string) map[string]string {
	t.Helper()
	type document struct{ ID, Text string }

	files := map[string]string{}
	for _, d := range readLines[document](t, filepath.Join(dir, "documents.jsonl")) {
		files[d.ID+".txt"] = d.Text
	}

	return files
}

// cranfieldDir returns the directory that CRANFIELD names, from the root of the repository.
func cranfieldDir(t *testing.T) string {
	t.Helper()
	dir := os.Getenv("CRANFIELD")
	if dir == "" {
		t.Skip("needs the Cranfield collection: set CRANFIELD to its directory")
	}
	if filepath.IsAbs(dir) {
		return dir
	}

	return filepath.Join("..", "..", "..", dir)
}

// ndcgAt10 rates a ranking of files, with a gain of 1 for each that has a relevant id.
func ndcgAt10(files, relevant []string) float64 {
	var gain, ideal float64
	for rank := range 10 {
		discount := 1 / math.Log2(float64(rank+2))
		if rank < len(files) && slices.Contains(relevant, strings.TrimSuffix(files[rank], ".txt")) {
			gain += discount
		}
		if rank < len(relevant) {
			ideal += discount
		}
	}

	return gain / ideal
}
