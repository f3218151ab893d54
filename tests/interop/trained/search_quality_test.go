package trained_test

import (
	"bytes"
	"encoding/json"
	"os"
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
// The library's owner asks, and then a buyer.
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
	l := newSoldLibrary(t, nil)
	l.connect(t, cache.url)
	l.load(t, files, 5)
	l.awaitVectors(t)
	l.offer(t, "agt_kb")

	for name, reader := range map[string]*harness.Client{"owner": l.Client, "buyer": l.reader} {
		asked := library{Tenant: l.Tenant, reader: reader}
		for _, kind := range []string{"orders", "addresses"} {
			found := 0
			for _, q := range questions[kind] {
				if slices.Contains(asked.sources(t, q.Query), q.Answer) {
					found++
				}
			}

			t.Logf("%s, %s: found %d of %d", name, kind, found, len(questions[kind]))
			if found < 29 {
				t.Errorf("the %s got %d %s, want at least 29", name, found, kind)
			}
		}
	}

	if cache.sawAddress.Load() {
		t.Error("the model got an address, want none")
	}
}
