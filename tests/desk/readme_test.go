package desk_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// readmeCommand matches a command after its prompt, with its here-document if it has one.
var readmeCommand = regexp.MustCompile(`(?m)^\$ (.*<<'END'\n(?s:.*?)\nEND$|.*)`)

// TestReadme runs every command of the README as it is written, in a copy of the working tree and a
// network namespace of its own. Only "make test" is a dry run, because this test is part of it. The
// short form brings its binary along, and tells make not to build one.
//
// Requirements: O1.
func TestReadme(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "mount", "ip")
	if !harness.InNamespace(t, suite.Binary(t), 15*time.Minute) {
		return
	}
	root, err := harness.Root()
	if err != nil {
		t.Fatal(err)
	}
	readme, err := os.ReadFile(filepath.Join(root, "README.md"))
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	shell := func(in, line string) string {
		out := harness.Command(t, 10*time.Minute, in, []string{"XDG_CONFIG_HOME=" + t.TempDir(), "COPY=" + dir}, "sh", "-c", line)
		if out.Code != 0 {
			t.Fatalf("%s: exit code %d\n%s%s", line, out.Code, out.Stdout, out.Stderr)
		}
		return out.Stdout
	}
	shell(root, `git ls-files -co --exclude-standard -z | tar --null --ignore-failed-read -T - -cf - | tar -xf - -C "$COPY"`)
	if !form.Long() {
		shell(dir, "mkdir bin && cp '"+suite.Binary(t)+"' bin/agentos")
	}
	edit := strings.NewReplacer("make test", "make -n test", "make ", form.Pick("make -o build ", "make "))
	forwarded, calledTool := 0, false
	for _, command := range readmeCommand.FindAllStringSubmatch(string(readme), -1) {
		out := shell(dir, edit.Replace(command[1]))
		if !strings.Contains(out, "run.completed") {
			continue
		}
		if strings.Contains(out, "run.forwarded") {
			forwarded++
		}
		calledTool = calledTool || strings.Contains(out, "tool.kv.put ok")
	}
	if forwarded != 2 {
		t.Errorf("%d runs were forwarded and completed, want 2", forwarded)
	}
	if !calledTool {
		t.Error("the agent that the README defines completed no run with a call of its tool")
	}
}
