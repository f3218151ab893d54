package signin_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// adapt makes the guides' examples fit each other, and one machine.
var adapt = strings.NewReplacer(
	"agentos.example.com", publicHost,
	"tnt_demo", "tnt_main",
	"b.acme.internal:8420", "b.acme.internal:8430",
	"c.acme.internal:8420", "c.acme.internal:8440",
	"stk_b: b.acme.internal", "stk_b: b.acme.internal:8430",
	"stk_c: c.acme.internal", "stk_c: c.acme.internal:8440",
)

// section is the text of a how-to guide between a heading and the next one.
type section struct {
	t    *testing.T
	text string
}

func guide(t *testing.T, page, heading string) section {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("..", "..", "..", "docs", "how-to", page))
	must(t, err)

	_, rest, found := strings.Cut(string(text), "## "+heading+"\n")
	if !found {
		t.Fatalf("%s must have the section %q", page, heading)
	}

	body, _, _ := strings.Cut(rest, "\n## ")
	return section{t, adapt.Replace(body)}
}

// all returns the first group of each match, of which there must be at least one.
func (s section) all(pattern string) (groups []string) {
	s.t.Helper()
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(s.text, -1) {
		groups = append(groups, match[1])
	}

	if len(groups) == 0 {
		s.t.Fatalf("got no match, want %s in this section:\n%s", pattern, s.text)
	}
	return groups
}

// block returns the first code block in a language, without the indentation of its first line.
func (s section) block(language string) string {
	s.t.Helper()
	return strings.TrimSpace(s.all("(?s)```" + language + "\n(.*?)```")[0]) + "\n"
}

// commands returns the agentos commands with the given name in their prompt, without comments.
func (s section) commands(prompt string) []string {
	s.t.Helper()
	return s.all(`(?m)^` + prompt + `\$ +(agentos (?:.*\\\n)*.*?)(?: +#.*)?$`)
}
