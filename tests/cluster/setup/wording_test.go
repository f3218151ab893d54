package setup_test

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

func TestPath_Length(t *testing.T) {
	t.Parallel()

	words := 0
	for _, name := range pathPages {
		path, rest := pathPage(t, name)
		words += len(strings.Fields(path + rest))
	}

	if words > 4000 {
		t.Errorf("the five pages have %d words, want at most 4,000; move exceptions to the reference", words)
	}
}

// The README and the manual's index link to the five pages, in their order, before any other page of the manual.
func TestPath_ComesFirst(t *testing.T) {
	t.Parallel()
	link := regexp.MustCompile(`\]\((?:docs/)?(?:how-to|tutorials|reference)/([\w-]+\.md)`)

	for _, index := range []string{"README.md", "docs/README.md"} {
		text, err := os.ReadFile("../../../" + index)
		must(t, err)

		var first []string
		for _, match := range link.FindAllStringSubmatch(string(text), len(pathPages)) {
			first = append(first, match[1])
		}

		if got, want := strings.Join(first, " "), strings.Join(pathPages, " "); got != want {
			t.Errorf("%s begins with %s, want %s", index, got, want)
		}
	}
}

// On the five pages and in the help of their commands, the other organisation is always called a peer.
func TestPath_OneWordForAPeer(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "a")
	commandName := regexp.MustCompile(`agentos( [a-z]+){1,2}\b`)

	texts := map[string]string{}
	for _, name := range pathPages {
		path, rest := pathPage(t, name)
		texts[name] = path + rest

		for line := range promptedCommands(path + rest) {
			if command := commandName.FindString(line); command != "" && texts[command] == "" {
				texts[command] = m.run(command + " --help")
			}
		}
	}

	// Flags, values and anchors keep their names.
	names := regexp.MustCompile(`--partner|"origin"|"executor"|\]\([^)]*\)`)
	otherWords := regexp.MustCompile(`(?i).{0,30}\b(partners?|sellers?|suppliers?|executors?|origin)\b.{0,30}`)

	for source, text := range texts {
		for _, found := range otherWords.FindAllString(names.ReplaceAllString(text, ""), -1) {
			t.Errorf("%s: got %q, want the word peer", source, found)
		}
	}
}
