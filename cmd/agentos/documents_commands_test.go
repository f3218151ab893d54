package main

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/stable"
)

var (
	// typedCommand matches a command line after a prompt, or at the start of code or a quotation.
	typedCommand = regexp.MustCompile("(?m)(?:\\$ |[`'\"(]|: |&& |\\| |^ *)(?:sudo (?:-u agentos )?)?(?:bin/)?agentos ([^<&#\n]*?)(?:[<&#`|]|$)")
	// shortCommand matches code that may be a command without the program's name.
	shortCommand = regexp.MustCompile("`([a-z-]+ [a-z][^`<\n]*)[`<]")
)

// eachDocumented visits the commands in the documents, the console and the deployment files of a
// checkout. short says that the program's name is left out, so that it may be no command at all.
func eachDocumented(t *testing.T, root string, visit func(file, command string, short bool)) {
	t.Helper()
	tree, found := os.DirFS(root), 0
	err := fs.WalkDir(tree, ".", func(name string, d fs.DirEntry, err error) error {
		if slices.Contains([]string{"bin", "tests", "reports", "docs/api/released"}, name) || d.IsDir() && name[0] == '.' && name != "." {
			return fs.SkipDir
		}
		if err != nil || !slices.Contains([]string{".md", ".html", ".js", ".yaml", ".json", ".svg"}, path.Ext(name)) {
			return err
		}
		raw, err := fs.ReadFile(tree, name)
		for line := range strings.Lines(strings.NewReplacer("\\\n", " ", "$(", "\n", "<code>", "`").Replace(string(raw))) {
			if strings.Contains(line, "agentos ") {
				for _, m := range typedCommand.FindAllStringSubmatch(line, -1) {
					found++
					visit(name, m[1], false)
				}
			}
			for _, m := range shortCommand.FindAllStringSubmatch(line, -1) {
				visit(name, m[1], true)
			}
		}
		return err
	})
	if err != nil || found < 500 {
		t.Errorf("got %d commands (%v), want at least 500", found, err)
	}
}

func rootWithHelp() *cobra.Command {
	root := testApp().Root()
	root.InitDefaultHelpCmd()
	return root
}

// The documents and the console teach each command by the name that --help shows, with flags that it has.
func TestDocuments_commands(t *testing.T) {
	t.Parallel()
	root := rootWithHelp()
	eachDocumented(t, "../..", func(file, command string, short bool) {
		err := checkMention(root, command)
		if errors.Is(err, errFormerName) || err != nil && !short && !prose.MatchString(command) {
			t.Errorf("%s: %.80s: %v", file, command, err)
		}
	})
}

// Every command line in the documents of the latest release still names a command and its flags,
// unless the changelog names its removal.
func TestDocuments_releasedCommands(t *testing.T) {
	t.Parallel()
	removed, err := stable.ReadRemovals("../..")
	if err != nil {
		t.Fatal(err)
	}

	root := rootWithHelp()
	eachDocumented(t, harness.Checkout(t, harness.LatestRelease), func(file, command string, short bool) {
		err := checkMention(root, command)
		if err != nil && !short && !prose.MatchString(command) && !removed.Covers("agentos "+command) {
			t.Errorf("%s: %.80s: %v", file, command, err)
		}
	})
}
