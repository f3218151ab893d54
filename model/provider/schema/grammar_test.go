package schema_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/nexixai/agentos/model/provider/schema"
)

func TestForLlamaCpp_Patterns(t *testing.T) {
	for pattern, kept := range map[string]bool{
		`^[0-9]+$`: true, `^[A-Za-z0-9._-]{1,256}$`: true, `^(?:a|b)\.c?$`: true, `^$`: true,
		`^\d+$`: false, `[0-9]+`: false, `^a`: false, `^.*$`: false, `^[^a]$`: false, `^[ -~]$`: false, `^[a\-z]$`: false,
		`^a\/b$`: false, `^a"b$`: false, `^a}$`: false, `^(a$`: false, `^a+?$`: false, `^(?!x)a$`: false, `^a$|^b$`: false,
		`^a{3000}$`: false, `^(a{100}){100}$`: false, `^a\$`: false,
	} {
		quoted, _ := json.Marshal(pattern)
		got := schema.ForLlamaCpp(json.RawMessage(`{"pattern":` + string(quoted) + `}`))
		if strings.HasPrefix(string(got), `{"pattern"`) != kept {
			t.Errorf("%s became %s", pattern, got)
		}
	}
}

// Schemas are changed at any depth. Properties and values that are named like keywords are not.
func TestForLlamaCpp(t *testing.T) {
	const given = `{"properties":{"pattern":{"items":[{"pattern":"x"},true]},"b":{"const":{"pattern":"x"},"maxLength":9}},` +
		`"$defs":{"c":{"anyOf":[{"description":"Text.","maxLength":2000}],"additionalProperties":true}}}`
	const want = `{"properties":{"pattern":{"items":[{"description":"(pattern: \"x\")"},{}]},"b":{"const":{"pattern":"x"},"maxLength":9}},` +
		`"$defs":{"c":{"anyOf":[{"description":"Text. (maxLength: 2000)"}],"additionalProperties":true}}}`
	if got := schema.ForLlamaCpp(json.RawMessage(given)); string(got) != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func FuzzForLlamaCpp(f *testing.F) {
	f.Add(`{"properties":{"a":{"pattern":7,"items":[true,null]}},"anyOf":{"maxItems":1e9},"$defs":[]}`)
	f.Fuzz(func(t *testing.T, text string) {
		if got := schema.ForLlamaCpp(json.RawMessage(text)); json.Valid([]byte(text)) && !json.Valid(got) {
			t.Errorf("%s became %s", text, got)
		}
	})
}
