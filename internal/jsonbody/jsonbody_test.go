package jsonbody_test

import (
	"bytes"
	"encoding/json"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/nexixai/agentos/internal/jsonbody"
	"github.com/nexixai/agentos/internal/memo"
	"github.com/nexixai/agentos/internal/rawjson"
)

type document struct {
	Text    string            `json:"text,omitempty"`
	Pointer *string           `json:"pointer"`
	Raw     json.RawMessage   `json:"raw"`
	Missing json.RawMessage   `json:"missing"`
	List    []any             `json:"list"`
	Map     map[string]string `json:"map"`
	Data    []byte            `json:"data"`
}

// Marshal writes what encoding/json writes, and refuses what it refuses, with and without a memo.
func FuzzMarshal(f *testing.F) {
	for _, repeat := range []int{0, 1, 30, 9000} {
		f.Add(strings.Repeat("<a> \"é\"\n\x00\xff\u2028", repeat), []byte(`{ "a": "`+strings.Repeat(`\u00e9<`, repeat)+`", "a": 1.50 }`))
		f.Add("text", []byte(`["`+strings.Repeat("compact", repeat)+`"]`))
		f.Add("text", []byte(`["`+strings.Repeat("broken", repeat)))
	}
	// encoding/json escapes these characters in strings, which makes no difference to a reader.
	unescape := strings.NewReplacer(`\\`, `\\`, `\ufffd`, "\ufffd", `\u2028`, "\u2028", `\u2029`, "\u2029").Replace
	f.Fuzz(func(t *testing.T, text string, raw []byte) {
		v := document{
			Text: text, Pointer: &text, Raw: raw, List: []any{text, json.RawMessage(raw), nil, 1.5},
			Map: map[string]string{text: text, "other": "", "z" + text: text}, Data: raw,
		}
		want, wantErr := rawjson.Marshal(v)
		m := new(memo.Memo)
		for _, m := range []*memo.Memo{nil, m, m} {
			body, err := jsonbody.Marshal(m, v)
			if (err == nil) != (wantErr == nil) {
				t.Fatalf("error %v, want %v", err, wantErr)
			}
			got := bytes.Join(body, nil)
			if unescape(string(got)) != unescape(string(want)) || body.Len() != len(got) {
				t.Fatalf("got %.300q with the length %d, want %.300q", got, body.Len(), want)
			}
			if read, err := io.ReadAll(iotest.HalfReader(body.Reader())); err != nil || !bytes.Equal(read, got) {
				t.Fatalf("the reader returns %.300q, %v", read, err)
			}
		}
	})
}

func TestRemember(t *testing.T) {
	m, text, quoted := new(memo.Memo), strings.Repeat("é", 100), `"`+strings.Repeat(`\u00e9`, 100)+`"`
	jsonbody.Remember(m, text, []byte(quoted))
	body, err := jsonbody.Marshal(m, []string{text, text + "!"})
	if got, want := string(bytes.Join(body, nil)), "["+quoted+`,"`+text+`!"]`; err != nil || got != want {
		t.Errorf("got %s, %v; want %s", got, err, want)
	}
}
