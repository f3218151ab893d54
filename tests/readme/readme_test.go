package readme_test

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

var (
	consoleBlock = regexp.MustCompile("(?ms)^```console\n(.*?)^```")
	// readmeCommand matches a command after its prompt, with its here-document if it has one, and
	// then the lines up to the next prompt.
	readmeCommand = regexp.MustCompile(`(?m)^\$ (.*<<'END'\n(?s:.*?)\nEND$|.*)\n((?:(?:[^$\n].*)?\n)*)`)
	// idsAndTimes matches what differs between two runs of a command.
	idsAndTimes = regexp.MustCompile(strings.Join([]string{
		`\b[a-z]+_[0-9A-Z]{26}\b`,     // a generated id
		`\b\d\d:\d\d:\d\d\.\d+Z`,      // a time of day
		`\b(?:[\d.]+ ?(?:ms|s|m))+\b`, // a duration
	}, "|"))
	// pidAndLeader matches the columns of `status` from the state to the leader, which any node may be.
	pidAndLeader = regexp.MustCompile(`(ready) \d+ (\* \S+ stk_[a-z]+_node_)\d+`)
)

// TestReadme runs every command of the README as it is written, and compares the output that the
// README shows with the real one. It works in a network namespace of its own, and in a copy of the
// working tree without a repository. Only "make test" is a dry run, because this test is part of it.
// The short form brings its binary along, and tells make not to build one.
//
// Requirements: O1.
func TestReadme(t *testing.T) {
	t.Parallel()
	_ = os.Getenv("AGENTOS_TEST_TIME") // keeps the result out of Go's cache, which can't see what a child process reads
	harness.Needs(t, "mount", "ip")
	if !harness.InNamespace(t, suite.Binary(t), 15*time.Minute) {
		return
	}

	dir := copySource(t)
	readme, err := os.ReadFile(filepath.Join(dir, "README.md"))
	if err != nil {
		t.Fatal(err)
	}
	if !form.Long() {
		shell(t, dir, "mkdir bin && cp '"+suite.Binary(t)+"' bin/agentos")
	}

	edit := strings.NewReplacer("make test", "make -n test", "make ", form.Pick("make -o build ", "make "))
	var outputs, compared []string
	for _, block := range consoleBlock.FindAllStringSubmatch(string(readme), -1) {
		for _, step := range readmeCommand.FindAllStringSubmatch(block[1], -1) {
			command, shown := edit.Replace(step[1]), step[2]
			if shown == "" {
				out := shell(t, dir, command)
				outputs = append(outputs, out)
				if strings.HasPrefix(step[1], "make up") {
					checkAdvice(t, dir, out, string(readme))
				}
				continue
			}

			outputs = append(outputs, wantShown(t, dir, command, shown))
			compared = append(compared, command)
			if strings.Contains(command, "peers get") {
				checkFitsTerminal(t, outputs[len(outputs)-1])
			}
		}
	}

	for _, use := range []string{"agentos status", "agentos runs create", "agentos peers get"} {
		if !strings.Contains(strings.Join(compared, "\n"), use) {
			t.Errorf("got the output of %q in the README, want also that of %s", compared, use)
		}
	}
	checkReadmeRuns(t, outputs)
}

// checkFitsTerminal checks that an output fits 24 lines of 80 columns.
func checkFitsTerminal(t *testing.T, output string) {
	t.Helper()
	tooWide := regexp.MustCompile(`.{81}`).MatchString(output)
	if tooWide || strings.Count(output, "\n") > 24 {
		t.Errorf("got\n%s\nwant at most 24 lines of 80 columns", output)
	}
}

// checkAdvice checks that the first command that "make up" suggests can be pasted, and that it names the
// same key for the console as the README.
func checkAdvice(t *testing.T, dir, printed, readme string) {
	t.Helper()
	key := regexp.MustCompile(`(?m)^key .*(\.agentos/keys/\S+)$`).FindStringSubmatch(printed)
	if key == nil || !strings.Contains(readme, "sign in with the key in `"+key[1]+"`") {
		t.Errorf("got\n%s\nwant the key that the README names for the console", printed)
	}

	next := regexp.MustCompile(`(?m)^next +(.*)$`).FindStringSubmatch(printed)
	if next == nil {
		t.Fatalf("got\n%s\nwant a suggested command", printed)
	}

	out := shell(t, dir, next[1])
	if !strings.Contains(out, "run.forwarded") || !strings.Contains(out, "run.completed") {
		t.Errorf("%s: got\n%s\nwant a forwarded run that completes", next[1], out)
	}
}

// checkReadmeRuns checks that the runs of the README do what its text says.
func checkReadmeRuns(t *testing.T, outputs []string) {
	t.Helper()
	forwarded, calledTool := 0, false
	for _, out := range outputs {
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

// wantShown runs a command, checks that it prints exactly what the README shows, and returns its output.
// A command that only reads is repeated, because a busy machine can delay an election or a poll.
func wantShown(t *testing.T, dir, command, shown string) string {
	t.Helper()
	var out harness.Outcome
	matches := func() bool {
		out = tryShell(t, dir, command)
		return out.Code == 0 && maskOutput(out.Stdout) == maskOutput(shown)
	}

	var matched bool
	if strings.Contains(command, "runs create") {
		matched = matches()
	} else {
		matched = harness.Poll(bound, time.Second, matches)
	}

	if !matched {
		t.Errorf("%s: got the exit code %d and\n%s\nwant 0 and, apart from ids and times,\n%s",
			command, out.Code, out.Stdout, shown)
	}
	return out.Stdout
}

// maskOutput removes ids, times and the widths of columns from a command's output.
func maskOutput(text string) string {
	var lines []string
	for line := range strings.Lines(text) {
		line = strings.Join(strings.Fields(line), " ")
		line = idsAndTimes.ReplaceAllString(line, "*")
		lines = append(lines, pidAndLeader.ReplaceAllString(line, "$1 * $2*"))
	}
	return strings.Join(lines, "\n")
}

// A mask that hid too much would let the README show anything.
func TestReadme_mask(t *testing.T) {
	const shown = "stk_acme_node_01  ready  17934  16s  1.02.0-dev  stk_acme_node_01\n01:09:15.815Z  2  ok in 1 ms, 21+6 tokens\n"
	for edit, wantEqual := range map[[2]string]bool{
		{"17934  16s", "7 1m2s"}:              true,
		{"01:09:15.815Z", "23:59:00.001Z"}:    true,
		{"1 ms", "1204 ms"}:                   true,
		{"dev  stk_acme_node_01", "dev none"}: false,
		{"01  ready", "02  ready"}:            false,
		{"ready", "down"}:                     false,
		{"21+6", "21+7"}:                      false,
		{"tokens\n", "tokens\none more\n"}:    false,
	} {
		out := strings.Replace(shown, edit[0], edit[1], 1)
		if got := maskOutput(out) == maskOutput(shown); got != wantEqual {
			t.Errorf("with %q for %q: got equal %t, want %t", edit[1], edit[0], got, wantEqual)
		}
	}
}

// copySource copies the working tree into a new directory, without the repository, build output and a demo.
func copySource(t *testing.T) string {
	t.Helper()
	root, err := harness.Root()
	if err != nil {
		t.Fatal(err)
	}

	dir := t.TempDir()
	const excluded = "--exclude=./.git --exclude='./.agentos*' --exclude=./bin --exclude=./dist --exclude=./reports " +
		"--exclude=node_modules"
	shell(t, root, "tar "+excluded+" -cf - . | tar -xf - -C '"+dir+"'")
	return dir
}

// tryShell runs a command line. Stdout has all of its output, as a terminal would show it.
func tryShell(t *testing.T, dir, line string) harness.Outcome {
	t.Helper()
	env := []string{"XDG_CONFIG_HOME=" + t.TempDir(), "MAKEFLAGS="}
	return harness.Command(t, 10*time.Minute, dir, env, "sh", "-c", "exec 2>&1\n"+line)
}

// shell runs a command line that has to succeed, and returns its output.
func shell(t *testing.T, dir, line string) string {
	t.Helper()
	out := tryShell(t, dir, line)
	if out.Code != 0 {
		t.Fatalf("%s: got the exit code %d, want 0\n%s", line, out.Code, out.Stdout)
	}
	return out.Stdout
}
