package mcp

import (
	"encoding/json"
	"testing"
	"unicode/utf8"
)

// Whatever a server sends as a result, the output is JSON and the reason of a failure is bounded text.
func FuzzCallResult(f *testing.F) {
	f.Add([]byte(`{"content":[{"type":"image","data":"AA/A","mimeType":"image/png"}],"structuredContent":{"\\":"AA\/A","b":["\""]}}`))
	f.Add([]byte(`{"isError":true,"content":[{"type":"resource","resource":{"blob":"!"}},{"type":"text","text":"[1]"}],"structuredContent":[1]}`))
	f.Add([]byte(`{"content":[null,{}],"structuredContent":"x"}`))
	f.Fuzz(func(t *testing.T, raw []byte) {
		r, ok := decodeResult((*json.RawMessage)(&raw))
		if !ok {
			return
		}
		if result, err := r.success(); err != nil || !json.Valid(result.Output) {
			t.Errorf("output %q, %v", result.Output, err)
		}
		if why := r.failure(); why == "" || len(why) > maxFailure+len("…") || !utf8.ValidString(why) {
			t.Errorf("failure %q", why)
		}
	})
}

// A text repeats structured content if it has the same value, however that is written.
func TestRepeatedTexts(t *testing.T) {
	const structured = `{"result":[{"a":1,"b":[1,2,{"c":"d"}]},"é",10000000000000001,[]]}`
	for text, want := range map[string]bool{
		structured:                         true,
		`{"b": [1, 2, {"c":"d"}], "a": 1}`: true,
		`é`:                                true,
		`"\u00e9"`:                         true,
		`10000000000000001`:                true,
		`[]`:                               true,
		`{"a":1,"b":[2,1,{"c":"d"}]}`:      false,
		`{"b":1,"a":[1,2,{"c":"d"}]}`:      false,
		`10000000000000000`:                false,
		`{}`:                               false,
		`result`:                           false,
		`[1,2,{"c":"d"}]`:                  false, // it is too deep
	} {
		if got := repeatedTexts([]part{{Type: "text", Text: text}}, []byte(structured))[text]; got != want {
			t.Errorf("%s: got %v, want %v", text, got, want)
		}
	}
}
