package backend_test

import (
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/backend"
	"github.com/nexixai/agentos/model/known"
)

// TestChoice_Undisputed fails if the node chooses a model about whose price the two public lists disagree,
// although the server has another. Its calls could then be charged at a wrong price.
//
// Requirements: B5.
func TestChoice_Undisputed(t *testing.T) {
	raw, err := os.ReadFile("../known/disputed.json")
	if err != nil {
		t.Fatal(err)
	}

	var disputed map[string]map[string][2]float64
	if err := json.Unmarshal(raw, &disputed); err != nil || len(disputed) == 0 {
		t.Fatalf("got %d models and the error %v, want some models", len(disputed), err)
	}

	n := newNode(t, func(o *backend.Options) {
		o.Known = known.Info
		o.Disputed = known.Disputed
	})
	for id, rates := range disputed {
		kind, name, _ := strings.Cut(id, "/")
		record := &backend.Record{Name: "host", Kind: kind, Region: "eu-central-1"}
		if kind != "bedrock" {
			record.URL = backend.DefaultURL(kind)
		}

		first, successors := n.Choose(record, []model.Info{
			{Model: name}, {Model: "unknown-chat"}, {Model: "unknown-vectors", Capabilities: []string{model.OpEmbed}},
		})
		isFirst := slices.ContainsFunc(first, func(f backend.First) bool { return f.Model == name })
		if isFirst || len(successors) > 0 {
			t.Errorf("%s, with the prices %v: got %v and the successors %v, want other models", id, rates, first, successors)
		}
	}
}
