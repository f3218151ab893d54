package rawjson_test

import (
	"encoding/json"
	"testing"

	"github.com/nexixai/agentos/internal/rawjson"
)

func TestMarshal(t *testing.T) {
	got, err := rawjson.Marshal([]any{"<a>", json.RawMessage(`"&"`)})
	if err != nil || string(got) != `["<a>","&"]` {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestDeeper(t *testing.T) {
	for raw, want := range map[string]int{`1`: 0, `[[],[]]`: 2, `{"a":[{}]}`: 3, `["[\"[","\\",[]]`: 2} {
		if rawjson.Deeper([]byte(raw), want) || want > 0 && !rawjson.Deeper([]byte(raw), want-1) {
			t.Errorf("%s is not taken to be %d deep", raw, want)
		}
	}
}

func TestMembers(t *testing.T) {
	const raw = `{"z":1.50,"<":{"b":1,"a":2},"a":null}`
	members, err := rawjson.Members([]byte(raw))
	if got := rawjson.Object(members); err != nil || len(members) != 3 || string(got) != raw {
		t.Errorf("got %s, %v", got, err)
	}
	for _, raw := range []string{``, `null`, `[]`, `{"a":`, `{1:2}`} {
		if _, err := rawjson.Members([]byte(raw)); err == nil {
			t.Errorf("%q was taken for an object", raw)
		}
	}
}

// Decoders refuse a text by this count, so punctuation in strings must not raise it.
func TestCountValues(t *testing.T) {
	const limit = 5
	for text, want := range map[string]int{
		``:                     0,
		`"[{,},]"`:             1,
		`{"a":1,"a":[]}`:       3,
		`[{},{},{},{}]`:        5,
		`[1,2,3,4,5,6,7,8,9]`:  limit + 1,
		`[null,true,oops,1,2]`: 3,
	} {
		if got := rawjson.CountValues([]byte(text), limit); got != want {
			t.Errorf("CountValues(%s) = %d, want %d", text, got, want)
		}
	}
}

func TestMarshalAfter(t *testing.T) {
	rest := struct{ Next string }{"<b>"}
	got, err := rawjson.MarshalAfter("first", []byte(`{"a":[1]}`), rest)
	if want := `{"first":{"a":[1]},"Next":"<b>"}`; err != nil || string(got) != want {
		t.Errorf("got %s and %v, want %s", got, err, want)
	}
}
