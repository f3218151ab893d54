package models_test

import (
	"encoding/json"
	"math"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/harness"
)

// TestEmbed_Tokens embeds texts that arrive as numbers of a vocabulary, as LangChain for Python sends them. They are filtered like texts, and
// refused where nobody knows the vocabulary.
//
// Requirements: B1, B4.
func TestEmbed_Tokens(t *testing.T) {
	t.Parallel()
	b := connect(t, "openai")
	hello, address := []int{15339, 1917}, []int{5040, 311, 3008, 36587, 916, 3432} // "hello world", "write to ann@example.com today"
	a := b.Want(t, 200, "POST", "/v1/embeddings", map[string]any{"model": b.embedRef(), "input": [][]int{hello, address}})
	if got := vector(t, a, "data.0.embedding"); !near(got, vendors.Vector("hello world")) {
		t.Errorf("%v", got)
	}
	for _, c := range b.Server.Calls() {
		if strings.Contains(string(c.Body), "ann@example.com") {
			t.Errorf("policy let an address pass: %s", c.Body)
		}
	}
	b.Want(t, 200, "POST", "/v1/embeddings", map[string]any{"model": b.embedRef(), "input": hello})

	b.attach(t, vendors.Start(t, "mistral"))
	refused := b.Do(t, "POST", "/v1/embeddings", map[string]any{"model": b.embedRef(), "input": [][]int{hello}})
	if err := refused.CheckError(400, "invalid_request"); err != nil || refused.Str("error.param") != "input" {
		t.Errorf("%v: %s", err, refused.Body)
	}
}

func vector(t *testing.T, a harness.Answer, path string) (v []float32) {
	t.Helper()
	raw, err := json.Marshal(a.At(path))
	if err == nil {
		err = json.Unmarshal(raw, &v)
	}
	if err != nil {
		t.Fatal(err)
	}
	return v
}

func near(a, b []float32) bool {
	for i := range b {
		if len(a) != len(b) || math.Abs(float64(a[i]-b[i])) > 1e-5 {
			return false
		}
	}
	return true
}
