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
