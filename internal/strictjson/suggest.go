package strictjson

import (
	"slices"
	"strings"
)

// nested lists the fields of raw JSON objects that people tend to write beside the object.
var nested = []struct{ object, fields string }{
	{"config", "url headers signing_secret timeout_ms oauth agent_id queue"},
	{"run_defaults", "timeout_ms max_steps max_wait_ms max_cost_usd max_tokens priority"},
}

// Nearest returns the known field that the last name in path most likely stands for, or "".
func Nearest(path string, known []string) string {
	name := path[strings.LastIndexByte(path, '.')+1:]
	for _, n := range nested {
		if slices.Contains(known, n.object) && slices.Contains(strings.Fields(n.fields), name) {
			return n.object + "." + name
		}
	}
	plain := strings.NewReplacer("_", "", "-", "", " ", "")
	name = plain.Replace(strings.ToLower(name))
	nearest, least := "", min(len(name)/4, 2)+1
	for _, field := range known {
		d := Distance(name, plain.Replace(field))
		if stem, _, ok := strings.Cut(field, "_"); ok && stem == strings.TrimSuffix(name, "s") { // model for model_ref
			d = min(d, 1)
		}
		if d < least {
			nearest, least = field, d
		}
	}
	return nearest
}

// Distance counts the insertions, deletions, substitutions and transpositions that turn a into b.
func Distance(a, b string) int {
	d := make([][]int, len(a)+1)
	for i := range d {
		d[i] = make([]int, len(b)+1)
		for j := range d[i] {
			switch {
			case i == 0 || j == 0:
				d[i][j] = i + j
			case a[i-1] == b[j-1]:
				d[i][j] = d[i-1][j-1]
			case i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1]:
				d[i][j] = 1 + min(d[i-2][j-2], d[i-1][j], d[i][j-1])
			default:
				d[i][j] = 1 + min(d[i-1][j-1], d[i-1][j], d[i][j-1])
			}
		}
	}
	return d[len(a)][len(b)]
}
