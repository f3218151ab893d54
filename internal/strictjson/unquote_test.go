package strictjson_test

import (
	"testing"

	"github.com/nexixai/agentos/internal/strictjson"
)

// TestUnquote_invalid checks the strings that only lenient readers pass on: no text behind an invalid
// byte may be lost, or policy wouldn't see it.
func TestUnquote_invalid(t *testing.T) {
	for quoted, want := range map[string]string{
		"\"a\xffb\"":          "a\xffb",
		"\"\xff\\nb\xe2\\t\"": "\xff\nb\xe2\t",
		`"\ud83d\u0041"`:      "\ufffdA",
		`"\ud83d"`:            "\ufffd",
		`"\ud83d\ude00"`:      "\U0001F600",
	} {
		if got := strictjson.Unquote([]byte(quoted)); got != want {
			t.Errorf("%q is unquoted as %q, want %q", quoted, got, want)
		}
	}
}
