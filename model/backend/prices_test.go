package backend_test

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/nexixai/agentos/model/backend"
)

// TestPreferred_Undisputed fails if the two public lists disagree about the price of a model that the node
// prefers. Its calls could then be charged at a wrong price, although nobody has chosen that model.
//
// Requirements: B5.
func TestPreferred_Undisputed(t *testing.T) {
	raw, err := os.ReadFile("../known/testdata/disputed.json")
	if err != nil {
		t.Fatal(err)
	}

	var disputed map[string]map[string][2]float64
	if err := json.Unmarshal(raw, &disputed); err != nil || len(disputed) == 0 {
		t.Fatalf("got %d models and the error %v, want some models", len(disputed), err)
	}

	for id, rates := range disputed {
		if kind, name, _ := strings.Cut(id, "/"); backend.Prefers(kind, name) {
			t.Errorf("%s: got the prices %v in LiteLLM and genai-prices, want equal ones, or another preferred model", id, rates)
		}
	}
}
