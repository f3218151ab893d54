package main

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

var (
	mention     = regexp.MustCompile(`(?:^|[\s'"(` + "`" + `])agentos `)
	endOfClause = regexp.MustCompile(`[;\n|)` + "`" + `]|[,.:] |['"](?:[ ,.:]|$)| -- `)
	commandWord = regexp.MustCompile(`^[a-z][a-z-]*$`)
	// prose matches what follows the program's name in a sentence, and the versioned labels of signatures.
	prose    = regexp.MustCompile(`^((runs nodes|has|command|reads|checks|that) |join$|[a-z ]+ 1($|[:\n"]))`)
	flagWord = regexp.MustCompile(`^--([a-z][a-z0-9-]*)`)
)

// Every command that a hint, an error or a help text names exists under that name, and has the flags that follow it.
//
// Requirements: O1.
func TestHints_commandsExist(t *testing.T) {
	root, files, checked := testApp().Root(), token.NewFileSet(), 0
	root.InitDefaultHelpCmd()
	for _, wrong := range []string{"run-list", "runs lsit", "runs list --colour red", "peering list", "peers show x"} {
		if checkMention(root, wrong) == nil {
			t.Errorf("%q passes", wrong)
		}
	}
	err := filepath.WalkDir("../..", func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && (path == "../../tests" || path == "../../bin" || strings.HasPrefix(path, "../../.")) {
			return fs.SkipDir
		}
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		ast.Inspect(file, func(n ast.Node) bool {
			commands := mention.Split(stringOf(n), -1)[1:]
			for _, command := range commands {
				checked++
				if err := checkMention(root, command); err != nil && !prose.MatchString(command) {
					t.Errorf("%s: agentos %.80s: %v", files.Position(n.Pos()), command, err)
				}
			}
			return len(commands) == 0
		})
		return nil
	})
	if err != nil || checked < 400 {
		t.Errorf("%d commands found: %v", checked, err)
	}
}

var errFormerName = errors.New("a former name")

// stringOf returns the text of a literal or a concatenation, with X for anything else.
func stringOf(n ast.Node) string {
	switch n := n.(type) {
	case *ast.BasicLit:
		if text, err := strconv.Unquote(n.Value); err == nil && text != "" {
			return text
		}
	case *ast.BinaryExpr:
		if n.Op == token.ADD {
			return stringOf(n.X) + stringOf(n.Y)
		}
	}
	return "X"
}

// checkMention checks the command that text begins with, and the flags in the same clause.
// It returns errFormerName for the former name of a command.
func checkMention(cmd *cobra.Command, text string) error {
	words := strings.Fields(endOfClause.Split(text+" ", 2)[0])
	for ; len(words) > 0 && cmd.HasSubCommands(); words = words[1:] {
		sub, _, _ := cmd.Find(words[:1])
		if sub != cmd {
			cmd = sub
		} else if successor := successorOf(cmd, words[0]); successor != "" {
			return fmt.Errorf("%w: got %s, want %s", errFormerName, words[0], successor)
		} else if cmd.HasLocalFlags() && cmd.HasParent() { // a command in its own right
			break
		} else if commandWord.MatchString(words[0]) {
			return fmt.Errorf("%s has no command %s", cmd.CommandPath(), words[0])
		} else {
			return nil // the command is a variable
		}
	}
	for _, word := range words {
		if m := flagWord.FindStringSubmatch(word); m != nil && m[1] != "help" && cmd.Flag(m[1]) == nil {
			return fmt.Errorf("%s has no flag %s", cmd.CommandPath(), m[0])
		}
	}
	return nil
}
