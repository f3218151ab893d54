package onenode_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	_ "github.com/openai/openai-go/v3" // needed to build a program from the document

	"github.com/nexixai/agentos/tests/harness"
)

// block is a code block of a document, with the texts that it must print.
type block struct {
	document       string
	language, code string
	prints         []string
	shown          string // the output that the page shows right below it
	line           int
}

// blocks extracts the code blocks of a document. It fails the test if one has no expected output, because nobody would
// notice if that block failed. Blocks of plain text aren't code: one that directly follows a block shows its output.
func blocks(t *testing.T, name string) (found []block) {
	t.Helper()
	root, err := harness.Root()
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(filepath.Join(root, "docs", name))
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range regexp.MustCompile("(?ms)^(?:<!-- prints: ([^\n]*) -->\n)?```([a-z]+)\n(.*?)^```$").FindAllSubmatchIndex(text, -1) {
		b := block{document: name, language: string(text[m[4]:m[5]]), code: string(text[m[6]:m[7]]), line: 1 + strings.Count(string(text[:m[0]]), "\n")}
		if b.language == "text" {
			if len(found) > 0 && strings.HasSuffix(string(text[:m[0]]), "```\n\n") {
				found[len(found)-1].shown = b.code
			}
			continue
		}
		if m[2] >= 0 {
			b.prints = strings.Fields(string(text[m[2]:m[3]]))
		} else if b.language != "bash" { // those only write settings
			t.Errorf("docs/%s:%d: nothing says what this block prints", name, b.line)
		}
		found = append(found, b)
	}
	return found
}

// printed fails the test unless out contains the expected texts in order.
func printed(t *testing.T, b block, out string) {
	t.Helper()
	if !harness.Shows(out, b.shown) {
		t.Errorf("docs/%s:%d: the page shows\n%sbut the output is\n%s", b.document, b.line, b.shown, out)
	}
	rest := out
	for _, word := range b.prints {
		_, after, ok := strings.Cut(rest, word)
		if !ok {
			t.Errorf("docs/%s:%d: %q of %q is not printed, or not in this order:\n%s", b.document, b.line, word, b.prints, out)
			return
		}
		rest = after
	}
}

// TestIntegrating_Document runs every code block of docs/how-to/call-the-api.md unchanged and checks its output. The
// commands run in one shell, in a directory with a deployment; the programs run with the environment that the commands set.
//
// Requirements: V3, B1, Q2.
func TestIntegrating_Document(t *testing.T) { runDocument(t, "how-to/call-the-api.md", 5, 2) }

// TestClients_Document does the same for docs/how-to/sdks.md.
//
// Requirements: B1, Q2.
func TestClients_Document(t *testing.T) { runDocument(t, "how-to/sdks.md", 3, 1) }

// runDocument runs the commands and Go programs of a document, which must have at least so many of each.
func runDocument(t *testing.T, document string, leastCommands, leastPrograms int) {
	harness.Needs(t, "bash", "curl", "jq", "go")
	d := suite.Shared(t)
	dir := t.TempDir()
	if err := os.Symlink(d.StateDir, filepath.Join(dir, ".agentos")); err != nil {
		t.Fatal(err)
	}
	root, err := harness.Root()
	if err != nil {
		t.Fatal(err)
	}
	const cut = "=== the next block ==="
	var commands []block
	script := "set -euo pipefail\n"
	programs := 0
	for _, b := range blocks(t, document) {
		switch b.language {
		case "sh":
			commands = append(commands, b)
			script += strings.ReplaceAll(b.code, "http://localhost:8420", d.Node().APIURL) + "echo; echo '" + cut + "'\n"
		case "go":
			programs++
			t.Run(fmt.Sprintf("go at line %d", b.line), func(t *testing.T) {
				file := filepath.Join(t.TempDir(), "main.go")
				if err := os.WriteFile(file, []byte(b.code), 0o600); err != nil {
					t.Fatal(err)
				}
				out := harness.Command(t, 5*time.Minute, root, environment(t, d), "go", "run", file)
				if out.Code != 0 {
					t.Errorf("docs/%s:%d: exit code %d\n%s", b.document, b.line, out.Code, out.Stderr)
				}
				printed(t, b, out.Stdout)
			})
		case "js": // TestClients_JavaScript
		case "ts": // TestTypeScriptClients in tests/interop/tools
		case "bash": // TestCoding in tests/interop/coding
		default:
			t.Errorf("docs/%s:%d: nothing runs a block of %s", document, b.line, b.language)
		}
	}
	out := harness.Command(t, 2*time.Minute, dir, nil, "bash", "-c", script)
	parts := strings.Split(out.Stdout, cut)
	if out.Code != 0 || len(parts) != len(commands)+1 {
		t.Fatalf("exit code %d in block %d\n%s\n%s", out.Code, len(parts), out.Stdout, out.Stderr)
	}
	if len(commands) < leastCommands || programs < leastPrograms {
		t.Errorf("%d blocks of commands and %d programs were found: the search is broken", len(commands), programs)
	}
	for i, b := range commands {
		printed(t, b, parts[i])
	}
}

// TestClients_JavaScript runs the JavaScript of docs/how-to/sdks.md with the published npm packages (install them with `npm ci
// --prefix tests/js`).
//
// Requirements: B1, Q2.
func TestClients_JavaScript(t *testing.T) {
	harness.Needs(t, "node")
	root, err := harness.Root()
	if err != nil {
		t.Fatal(err)
	}
	modules := filepath.Join(root, "tests", "js", "node_modules")
	harness.NeedsFile(t, filepath.Join(modules, "openai", "package.json"))
	d := suite.Shared(t)
	found := 0
	for _, b := range blocks(t, "how-to/sdks.md") {
		if b.language != "js" {
			continue
		}
		found++
		dir := t.TempDir()
		if err := os.Symlink(modules, filepath.Join(dir, "node_modules")); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, "main.mjs"), []byte(b.code), 0o600); err != nil {
			t.Fatal(err)
		}
		out := harness.Command(t, 2*time.Minute, dir, environment(t, d), "node", "main.mjs")
		if out.Code != 0 {
			t.Errorf("docs/%s:%d: exit code %d\n%s", b.document, b.line, out.Code, out.Stderr)
		}
		printed(t, b, out.Stdout)
	}
	if found == 0 {
		t.Error("the document has no JavaScript: the search is broken")
	}
}

// environment returns the variables that the document's commands set.
func environment(t *testing.T, d *harness.Deployment) []string {
	t.Helper()
	return []string{"AGENTOS_URL=" + d.Node().APIURL, "AGENTOS_KEY=" + d.Key(t, "tnt_demo", "tenant_user")}
}
