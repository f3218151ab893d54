package main

import (
	"bytes"
	"context"
	"io"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/creack/pty"

	"github.com/nexixai/agentos/cmd/agentos/internal/terminal"
	"github.com/nexixai/agentos/tests/ports"
)

// inTerminal runs agentos in a terminal of so many columns, and returns the lines that are left on it.
func inTerminal(t *testing.T, dir string, columns int, args ...string) []string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, filepath.Join(dir, "agentos"), args...)
	cmd.Dir = dir
	cmd.Args[0] = "bin/agentos" // as make up starts it; suggested commands begin with this
	screen, err := pty.StartWithSize(cmd, &pty.Winsize{Rows: 50, Cols: uint16(columns)})
	if err != nil {
		t.Fatal(err)
	}
	defer screen.Close()
	var b bytes.Buffer
	_, _ = io.Copy(&b, screen) // it ends with EIO, when the process has closed its side
	if err := cmd.Wait(); err != nil {
		t.Fatalf("agentos %q: %v\n%s", args, err, b.String())
	}
	const clearLine = "\r\x1b[2K"
	var lines []string
	for line := range strings.SplitSeq(strings.TrimSuffix(b.String(), "\r\n"), "\r\n") {
		if i := strings.LastIndex(line, clearLine); i >= 0 {
			line = line[i+len(clearLine):]
		}
		lines = append(lines, line)
	}
	return lines
}

// TestTerminal: what the commands print fits terminals of 80 and of 200 columns, progress leaves nothing behind, and up ends with ten
// lines at most.
//
// Requirements: O1, O3.
func TestTerminal(t *testing.T) {
	dir := t.TempDir()
	port, err := ports.Free(30)
	if err != nil {
		t.Fatal(err)
	}
	if err := exec.Command("ln", "-s", binary(t), filepath.Join(dir, "agentos")).Run(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { end(dir) })

	up := inTerminal(t, dir, 80, "up", "--nodes", "1", "--base-port", strconv.Itoa(port))
	if m := checked.FindStringSubmatch(strings.Join(up, "\n")); len(up) > 10 || m == nil || m[1] != m[2] {
		t.Errorf("up ends with %d lines:\n%s", len(up), strings.Join(up, "\n"))
	}
	fits(t, 80, up)
	const summarizer = "agt_globex_summarizer_v1"
	answer := strings.Repeat("wide 宽 ", 20) + "end"
	for _, columns := range []int{80, 200} {
		watched := inTerminal(t, dir, columns, "runs", "create", "--agent", summarizer, "--text", answer, "--watch")
		fits(t, columns, watched[:len(watched)-2]) // the answer itself is printed as it is
		if !strings.HasPrefix(watched[0], "agentos: run run_") {
			t.Fatalf("runs create prints %q", watched)
		}
		runID := strings.TrimPrefix(watched[0], "agentos: run ")
		for _, c := range []struct {
			args string
			has  []string // in this order
		}{
			{"status", []string{"stk_acme_node_01", "ready", "http://127.0.0.1:" + strconv.Itoa(port)}},
			{"status --verbose", []string{"/metrics", "tnt_demo.tenant_user.key", "prg_", "keys rotate"}},
			{"validate", []string{"passed"}},
			{"runs list", []string{"ORG", runID, summarizer, "globex", "completed", "wide 宽"}},
			{"runs list --all", []string{runID, "echo: agentos validate"}},
			{"runs get " + runID, []string{"stk_globex_node_01"}},
			{"peers list", []string{"STATE", "stk_globex_node_01", "usable", summarizer}},
			{"peers get globex", []string{"usable", "healthy", "model tiers", "all agents", "stk_globex_node_01", "agreed features"}},
			{"peers get stk_globex_node_01 --all", []string{"agreed features"}},
			{"peers compare stk_acme_node_01 stk_globex_node_01", []string{"differs"}},
			{"usage", []string{"builtin/echo-1", "tokens per day", "5000000"}},
			{"usage --group-by agent", []string{"agentos validate", "tokens per day"}},
			{"routes explain --agent " + summarizer, []string{"target", "stk_globex_node_01", "not selected", "stk_acme_node_01"}},
			{"calls list", []string{"no calls found"}},
			{"agents list", []string{summarizer}},
			{"tools list", []string{"tool.http.fetch"}},
			{"models list", []string{"builtin/echo-1"}},
			{"offers list", []string{"globex/agt_globex_translator_v1", "available"}},
			{"offers list --own --org globex", []string{"agt_globex_translator_v1", "acme/tnt_demo"}},
			{"offers get globex/agt_globex_translator_v1", []string{"input schema", "withheld"}},
			{"routes list", []string{"rte_globex_summarizer"}},
			{"peerings list", []string{"prg_", "active", "globex"}},
			{"cluster members", []string{"stk_acme_node_01 (leader)"}},
			{"keys list", []string{"key_", "usr_tnt_demo_user"}},
			{"audit list --newest --limit 20", []string{"run.create"}},
			{"runs create --help", []string{"Examples:", "--max-wait"}},
			{"runs --help", []string{"Examples:", "agentos runs list"}},
			{"up --help", []string{"--base-port", "Flags of every command"}},
		} {
			t.Run(strconv.Itoa(columns)+" "+c.args, func(t *testing.T) {
				lines := inTerminal(t, dir, columns, strings.Fields(c.args)...)
				table, _, _ := strings.Cut(strings.Join(lines, "\n"), "\n\necho: ") // the answer itself is printed as it is
				fits(t, columns, strings.Split(table, "\n"))
				rest := strings.Join(lines, "\n")
				for _, what := range c.has {
					_, after, ok := strings.Cut(rest, what)
					if !ok {
						t.Fatalf("no %q, or not in this order:\n%s", what, strings.Join(lines, "\n"))
					}
					rest = after
				}
			})
		}
	}
}

// checked matches how many checks have passed.
var checked = regexp.MustCompile(`checks: (\d+) of (\d+) passed\n`)

// fits checks the width of lines. Only a value that is one long word may be wider, because it's never cut.
func fits(t *testing.T, columns int, lines []string) {
	t.Helper()
	for _, line := range lines {
		words := strings.Fields(line)
		if w := terminal.TextWidth(line); w > columns && terminal.TextWidth(words[len(words)-1]) < 64 {
			t.Errorf("a line takes %d of %d columns: %s", w, columns, line)
		}
	}
}
