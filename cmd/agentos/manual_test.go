package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// consoleBlock is a block of commands as a reader would type them, with what they print.
var consoleBlock = regexp.MustCompile("(?ms)^```console\n(.*?)^```")

// TestCommands_inManual checks that the commands in the manual exist and take the arguments and flags that they are shown with.
// It doesn't run them.
//
// Requirements: O1.
func TestCommands_inManual(t *testing.T) {
	var pages []string
	for _, dir := range []string{"docs", "docs/tutorials", "docs/how-to", "docs/reference"} {
		found, err := filepath.Glob("../../" + dir + "/*.md")
		if err != nil || len(found) == 0 {
			t.Fatalf("no pages in %s: %v", dir, err)
		}
		pages = append(pages, found...)
	}
	checked := 0
	for _, page := range append(pages, "../../README.md") {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, block := range consoleBlock.FindAllStringSubmatch(string(text), -1) {
			for line := range strings.Lines(strings.ReplaceAll(block[1], "\\\n", " ")) {
				_, typed, isCommand := strings.Cut(line, "$ ")
				if !isCommand || strings.Contains(line[:len(line)-len(typed)-2], " ") { // output
					continue
				}
				for _, words := range shellCommands(typed) {
					if filepath.Base(words[0]) != "agentos" {
						continue
					}
					checked++
					cmd, rest, err := testApp().Root().Find(words[1:])
					if err == nil {
						if err = cmd.ParseFlags(rest); err == nil {
							err = cmd.ValidateArgs(cmd.Flags().Args())
						}
					}
					group := cmd.HasSubCommands() && cmd.ValidateArgs([]string{"x"}) == nil // which an unknown command leads to
					if err != nil || group {
						t.Errorf("%s: %s: %v", filepath.Base(page), strings.Join(words, " "), err)
					}
				}
			}
		}
	}
	if checked < 100 {
		t.Errorf("only %d commands found: the reader is broken", checked)
	}
}

// shellCommands splits a line into commands and their words. It knows quotes, pipes, lists, comments and redirections, which is what
// the manual uses.
func shellCommands(line string) (commands [][]string) {
	var words []string
	end := func() {
		if len(words) > 0 {
			commands = append(commands, words)
		}
		words = nil
	}
	for _, word := range shellWord.FindAllString(line, -1) {
		switch {
		case strings.HasPrefix(word, "#"):
			end()
			return commands
		case word == "|" || word == ";" || word == "&&" || word == "&":
			end()
		case word == "2>&1":
		case word == "…" || strings.HasPrefix(word, "<") || strings.HasPrefix(word, ">"): // left out, or a redirection with its file
		default:
			words = append(words, strings.NewReplacer(`"`, "", `'`, "").Replace(word))
		}
	}
	end()
	return commands
}

var shellWord = regexp.MustCompile(`[<>]+ *[^ \n]+|(?:'[^']*'?|"[^"]*"?|[^ \n'"|;])+|[|;]`)
