package markdown_test

import (
	"strings"
	"testing"

	"github.com/nexixai/agentos/web/console/internal/markdown"
)

// A preview has an answer's words without its markup, and loses no character that isn't markup.
func TestPlain(t *testing.T) {
	for text, want := range map[string]string{
		"## Total\n\n**$5** for [two](https://a.example) `a_b`\n- one\n- two": "Total $5 for two a_b one two",
		"| a | b |\n|---|---|\n| 1 | 2 |":                                     "a b 1 2",
		"```go\nx := 2 * 3\n```":                                              "x := 2 * 3",
		"2 * 3 \\* snake_case <b> &amp;\nnext":                                "2 * 3 * snake_case <b> & next",
		`{"a":"*b*"}`:                                                         `{"a":"*b*"}`,
	} {
		if got := strings.Join(strings.Fields(markdown.Plain(text)), " "); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}
