package memory_test

import (
	"testing"

	"github.com/nexixai/agentos/agent/memory"
)

// A number or a boolean equals its text, but no id of a caller equals another.
func TestStore_Search_filterTypes(t *testing.T) {
	w := newWorld(t, &letters{model: "m"}, 1<<20)
	for _, c := range []struct {
		stored string
		filter any
		want   int
	}{
		{`"2025"`, 2025.0, 1},
		{`2025`, "2025", 1},
		{`2025.0`, 2025, 1},
		{`"1.50"`, 1.5, 1},
		{`"03"`, 3, 1},
		{`"true"`, true, 1},
		{`false`, "false", 1},
		{`null`, nil, 1},
		{`{"b":[1.0],"a":2}`, map[string]any{"a": 2, "b": []any{1}}, 1},
		{`"007"`, "7", 0},
		{`7`, "007", 0},
		{`"1e3"`, 1000, 0},
		{`"Ann"`, "ann", 0},
		{`null`, "null", 0},
		{`["a"]`, "a", 0},
		{`9007199254740993`, "9007199254740992", 0},
		{`"9007199254740993"`, 9007199254740992.0, 0},
		{`1e999`, 1, 0},
	} {
		w.mustPut(t, "n", "k", `"lamp"`, `{"v":`+c.stored+`}`)
		for _, mode := range []string{memory.Keyword, memory.Vector, memory.Hybrid} {
			if got := w.search(t, "tnt_a", memory.Query{Query: "lamp", Mode: mode, Filters: map[string]any{"v": c.filter}}); len(got) != c.want {
				t.Errorf("%s, filter %#v on %s: got %v, want %d results", mode, c.filter, c.stored, got, c.want)
			}
		}
	}
}
