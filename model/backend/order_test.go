package backend_test

import (
	"encoding/json"
	"maps"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/backend"
	"github.com/nexixai/agentos/model/known"
	"github.com/nexixai/agentos/tests/seed"
)

// publicList returns the models of a kind that the public lists have, and two that they don't.
func publicList(t *testing.T, kind string) []model.Info {
	raw, err := os.ReadFile("../known/models.json")
	if err != nil {
		t.Fatal(err)
	}
	var entries map[string]json.RawMessage
	if err := json.Unmarshal(raw, &entries); err != nil {
		t.Fatal(err)
	}

	list := []model.Info{{Model: "unknown-a"}, {Model: "unknown-b"}}
	for _, id := range slices.Sorted(maps.Keys(entries)) {
		if name, ok := strings.CutPrefix(id, kind+"/"); ok {
			list = append(list, model.Info{Model: name})
		}
	}
	return list
}

// TestChoice_AnyOrder shuffles each provider's whole list, and parts of it. The chat model, the embedding
// model and the successors must stay the same, and Bedrock's must stay in Europe.
//
// Requirements: B2.
func TestChoice_AnyOrder(t *testing.T) {
	n := newNode(t, func(o *backend.Options) { o.Known = known.Info })
	random := seed.Rand(t)
	abroad := regexp.MustCompile(`^(global|us|us-gov|apac|jp|au|ca|in)\.`)

	for _, kind := range strings.Fields("anthropic azure bedrock deepseek gemini groq mistral openai openrouter together xai") {
		list := publicList(t, kind)
		choose := func(listed []model.Info) (names []string) {
			random.Shuffle(len(listed), func(i, j int) { listed[i], listed[j] = listed[j], listed[i] })
			record := &backend.Record{Name: "host", Kind: kind, Region: "eu-central-1"}
			if kind != "bedrock" {
				record.URL = backend.DefaultURL(kind)
			}

			first, successors := n.Choose(record, listed)
			for _, f := range first {
				names = append(names, f.Model)
			}
			for _, m := range successors {
				names = append(names, m.Model)
			}
			return names
		}

		for _, size := range []int{len(list), 30, 30, 10, 10} {
			part := append(slices.Clone(list[:min(size, len(list))]), model.Info{Model: "unknown-c"})
			want := choose(part)
			if got := choose(part); !reflect.DeepEqual(got, want) {
				t.Errorf("%s: got %q, and in another order %q", kind, got, want)
			}
			if i := slices.IndexFunc(want, abroad.MatchString); i >= 0 {
				t.Errorf("%s: got %s, want only models that stay in Europe", kind, want[i])
			}
			random.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
		}
	}
}
