package trained_test

import (
	"bytes"
	"encoding/json"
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

// readLines decodes a file in the format JSON Lines.
func readLines[T any](t *testing.T, path string) (lines []T) {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}

	for line := range bytes.Lines(text) {
		var value T
		if err := json.Unmarshal(line, &value); err != nil {
			t.Fatalf("%s: %v", path, err)
		}
		lines = append(lines, value)
	}

	return lines
}

// TestSearch_Tickets looks for 30 order numbers and 30 addresses in 300 invented tickets. The model
// can't tell the numbers apart and gets no address, so its ranking must not displace the exact match.
func TestSearch_Tickets(t *testing.T) {
	form.RequireLong(t)
	model := miniLM().gguf(t)
	if !harness.InNamespace(t, suite.Binary(t), 30*time.Minute) {
		return
	}

	type line struct{ File, Text, Query, Answer string } // a ticket, or a question
	files := map[string]string{}
	questions := map[string][]line{}
	for _, l := range readLines[line](t, "testdata/tickets.jsonl") {
		switch {
		case l.File != "":
			files[l.File] = l.Text
		case strings.Contains(l.Query, "@"):
			questions["addresses"] = append(questions["addresses"], l)
		default:
			questions["orders"] = append(questions["orders"], l)
		}
	}

	cache := newVectorCache(t, serve(t, model, "--embeddings").url, model)
	l := newLibrary(t, cache.url, files, 5)

	for _, kind := range []string{"orders", "addresses"} {
		found := 0
		for _, q := range questions[kind] {
			if slices.Contains(l.sources(t, q.Query), q.Answer) {
				found++
			}
		}

		t.Logf("%s: found %d of %d", kind, found, len(questions[kind]))
		if found < 29 {
			t.Errorf("got %d %s, want at least 29", found, kind)
		}
	}

	if cache.sawAddress.Load() {
		t.Error("the model got an address, want none")
	}
}

// TestSearch_Cranfield measures the ranking on the Cranfield collection, by Cyril Cleverdon and
// colleagues. It isn't in the repository: docs/benchmarks.md describes the directory CRANFIELD.
func TestSearch_Cranfield(t *testing.T) {
	form.RequireLong(t)
	dir := cranfieldDir(t)
	model := miniLM().gguf(t)
	if !harness.InNamespace(t, suite.Binary(t), 30*time.Minute) {
		return
	}

	type document struct{ ID, Text string }
	files := map[string]string{}
	for _, d := range readLines[document](t, filepath.Join(dir, "documents.jsonl")) {
		files[d.ID+".txt"] = d.Text
	}
	l := newLibrary(t, newVectorCache(t, serve(t, model, "--embeddings").url, model).url, files, 20)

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

	return filepath.Join("..", "..", dir)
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
