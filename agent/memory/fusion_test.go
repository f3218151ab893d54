package memory_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/nexixai/agentos/agent/memory"
)

// What only one method can find isn't displaced by what both find mediocre, and the lack of a vector
// neither promotes a weak match nor buries an exact one.
func TestStore_Search_fusion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newConnected(t, &letters{model: "letters"}, &clever{model: "far/one"}, 1<<20)
		w.store.Start()
		for i := range 250 {
			w.mustPut(t, "n", fmt.Sprintf("filler%03d", i), fmt.Sprintf(`"order %d for one car"`, 1000+i), ``)
		}
		for key, text := range map[string]string{
			"exact":           "order 4711 for one umbrella against weather",
			"exact-no-vector": "order 4712 for one thing was refused",
			"meaning":         "hound",
			"best":            "blue lamp weather",
			"weak-no-vector":  "blue lamp refused yesterday",
		} {
			w.mustPut(t, "n", key, `"`+text+`"`, ``)
		}
		synctest.Wait()

		for query, want := range map[string]string{
			"automobile order 4711": "exact",
			"automobile order 4712": "exact-no-vector",
			"blue lamp automobile":  "best",
		} {
			got := w.search(t, "tnt_a", memory.Query{Query: query, Mode: memory.Hybrid, Limit: 5})
			if got[0] != want {
				t.Errorf("%s: got %v, want %s first", query, got, want)
			}
		}

		if got := w.search(t, "tnt_a", memory.Query{Query: "one puppy", Mode: memory.Hybrid, Limit: 5}); !slices.Contains(got, "meaning") {
			t.Errorf("got %v, want the match by meaning among them", got)
		}
	})
}

// The only keyword match comes first, even if it has no vector.
func TestStore_Search_onlyMatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newConnected(t, &letters{model: "letters"}, &clever{model: "far/one"}, 1<<20)
		w.store.Start()
		w.mustPut(t, "n", "a", `"lamp"`, ``)
		w.mustPut(t, "n", "exact", `"4712 was refused"`, ``)
		w.mustPut(t, "n", "z", `"hound"`, ``)
		synctest.Wait()

		if got := w.search(t, "tnt_a", memory.Query{Query: "4712", Mode: memory.Hybrid, Limit: 1}); got[0] != "exact" {
			t.Errorf("got %v, want exact", got)
		}
	})
}
