package docs_test

import (
	"flag"
	"os"
	"regexp"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "quote the examples in the manual anew")

// most is the number of lines that an example must stay below, including empty lines and comments.
const most = 100

// The manual must quote exactly the code that passes the conformance suites, and each example must stay short. To
// update the quotes: make generate
//
// Requirements: V3.
func TestExtending_Quotes(t *testing.T) {
	if quoted := checkQuotes(t, "how-to/extend.md") + checkQuotes(t, "extension-examples.md"); quoted != 4 {
		t.Errorf("%d examples are quoted, want a program, a tool, a backend and an engine", quoted)
	}
}

// checkQuotes compares the quotes of a page with the examples, or updates them, and returns their number.
func checkQuotes(t *testing.T, name string) int {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	quote := regexp.MustCompile("(?s)<!-- (examples/[a-z/_]+\\.go) -->\n```go\n(.*?)```\n")
	quoted := 0
	want := quote.ReplaceAllStringFunc(string(text), func(block string) string {
		quoted++
		file := quote.FindStringSubmatch(block)[1]
		code, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if lines := strings.Count(string(code), "\n"); lines >= most {
			t.Errorf("%s has %d lines, want fewer than %d", file, lines, most)
		}
		return "<!-- " + file + " -->\n```go\n" + string(code) + "```\n"
	})
	if want == string(text) {
		return quoted
	}
	if !*update {
		t.Fatalf("docs/%s quotes another code than docs/examples holds: make generate", name)
	}
	if err := os.WriteFile(name, []byte(want), 0o644); err != nil {
		t.Fatal(err)
	}
	return quoted
}
