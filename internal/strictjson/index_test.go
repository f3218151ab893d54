package strictjson_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/nexixai/agentos/internal/strictjson"
)

// FuzzIndex checks that an index gives the members, items and strings that encoding/json finds.
func FuzzIndex(f *testing.F) {
	for _, text := range []string{
		` {"a": [1, {"b":"x\n\ud800"}, []], "\u0063": {}} `, `[{"a":1},{"a":1,"a":2}]`, `"\u00e9"`, `{"a":[1 2]}`,
		strings.Repeat(`[`, 10) + `"deep"` + strings.Repeat(`]`, 10),
	} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		index, err := strictjson.NewIndex(text)
		if (err == nil) != strictjson.Valid(text) {
			t.Fatalf("%q: the index says %v", text, err)
		}
		if err == nil {
			compareIndex(t, index, text, 1)
		}
	})
}

func compareIndex(t *testing.T, index *strictjson.Index, raw []byte, depth int) {
	var (
		text    string
		members map[string]json.RawMessage
		items   []json.RawMessage
	)
	if raw[0] == '"' && (json.Unmarshal(raw, &text) != nil || strictjson.Unquote(raw) != text) {
		t.Fatalf("%s is unquoted as %q", raw, strictjson.Unquote(raw))
	}
	isObject, isArray := json.Unmarshal(raw, &members) == nil && members != nil, json.Unmarshal(raw, &items) == nil && items != nil
	open := map[bool]byte{true: '{', false: '['}[isObject]
	parts, ok := index.Parts(raw, open)
	if ok != ((isObject || isArray) && depth <= 6) || ok && len(parts) != len(members)+len(items) {
		t.Fatalf("%s at depth %d: indexed %v, with %d parts", raw, depth, ok, len(parts))
	}
	for i, p := range parts {
		want := members[string(p.Name)]
		if isArray {
			want = items[i]
		}
		if string(p.Value) != string(want) {
			t.Fatalf("part %d of %s is %s", i, raw, p.Value)
		}
		compareIndex(t, index, p.Value, depth+1)
	}
}
