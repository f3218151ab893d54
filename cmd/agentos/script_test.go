package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/fleet"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/ports"
)

// binary returns the path of the agentos binary that the scripts run: the one that AGENTOS_TEST_BINARY names, or one built for
// them.
func binary(tb testing.TB) string {
	tb.Helper()
	if given := os.Getenv("AGENTOS_TEST_BINARY"); given != "" {
		return given
	}
	out := filepath.Join(tb.TempDir(), "agentos")
	cmd := exec.Command("go", "build", "-o", out, ".") // with the settings of go test, whose packages it reuses
	if text, err := cmd.CombinedOutput(); err != nil {
		tb.Fatalf("build agentos: %v\n%s", err, text)
	}
	return out
}

// TestScripts runs the scripts in testdata/script, which use the built binary like a person would.
// Lines that begin with [long] run only in the long form. In the short form, exits and json run
// most commands in this process: starting the binary costs more than they do.
//
// Requirements: V3, O1.
func TestScripts(t *testing.T) {
	bin := binary(t)
	scripts, err := filepath.Abs("testdata/script") // runInProcess changes the working directory
	if err != nil {
		t.Fatal(err)
	}
	testscript.Run(t, testscript.Params{
		Dir:                 scripts,
		RequireExplicitExec: true,
		Condition: func(name string) (bool, error) {
			if name != "long" {
				return false, fmt.Errorf("unknown condition %q", name)
			}
			return form.Long(), nil
		},
		Setup: func(env *testscript.Env) error {
			port, err := ports.Free(30) // for three nodes
			if err != nil {
				return err
			}
			env.Setenv("PATH", filepath.Dir(bin)+string(os.PathListSeparator)+env.Getenv("PATH"))
			env.Setenv("PORT", strconv.Itoa(port))
			env.Setenv("PORT2", strconv.Itoa(port+10))
			env.Setenv("ADMIN_PORT", strconv.Itoa(port+4))
			for i := range 6 { // for two nodes that are started by hand
				env.Setenv("A"+strconv.Itoa(i), strconv.Itoa(port+i))
				env.Setenv("B"+strconv.Itoa(i), strconv.Itoa(port+10+i))
			}
			env.Defer(func() { end(env.WorkDir) })
			return nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"exits": exits, "json": printsJSON, "await": awaitRun, "eventually": eventually, "killnode": killNode, "pidis": pidIs, "cancelall": cancelAll,
			"prints": prints,
		},
	})
}

// exits runs agentos and checks its exit code: exits CODE ARG...
func exits(ts *testscript.TestScript, neg bool, args []string) { outputOf(ts, neg, args) }

// outputOf is exits, and returns the command's standard output.
func outputOf(ts *testscript.TestScript, neg bool, args []string) (stdout string) {
	if neg || len(args) < 1 {
		ts.Fatalf("usage: exits CODE ARG...")
	}
	want, err := strconv.Atoi(args[0])
	ts.Check(err)
	var got int
	if form.Long() || want == cli.ExitUnreachable || needsProcess(args[1:]) { // retries would hold up the other scripts
		got = exitCode(ts, args[1:])
		stdout = ts.ReadFile("stdout")
	} else {
		got, stdout = runInProcess(ts, args[1:])
	}
	if got != want {
		ts.Fatalf("agentos %q: exit code %d, want %d", args[1:], got, want)
	}
	return stdout
}

func exitCode(ts *testscript.TestScript, args []string) int {
	err := ts.Exec("agentos", args...)
	if exit, ok := err.(*exec.ExitError); ok {
		return exit.ExitCode()
	}
	ts.Check(err)
	return 0
}

// printsJSON is exits with --output json, and requires standard output to contain only JSON values.
func printsJSON(ts *testscript.TestScript, neg bool, args []string) {
	stdout := outputOf(ts, neg, append(args, "--output", "json"))
	for d := json.NewDecoder(strings.NewReader(stdout)); ; {
		var v any
		err := d.Decode(&v)
		if errors.Is(err, io.EOF) {
			return
		}
		if err != nil {
			ts.Fatalf("agentos %q prints what is no JSON: %v", args[1:], err)
		}
	}
}

// eventually is exits for results that take a while: it repeats the command until the exit code matches: eventually CODE ARG...
func eventually(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 1 {
		ts.Fatalf("usage: eventually CODE ARG...")
	}
	want, err := strconv.Atoi(args[0])
	ts.Check(err)
	if !repeat(func() bool { return exitCode(ts, args[1:]) == want }) {
		ts.Fatalf("agentos %q: never the exit code %d", args[1:], want)
	}
}

// repeat calls done until it returns true, and reports whether it did within a minute.
func repeat(done func() bool) bool {
	for end := time.Now().Add(time.Minute); !done(); <-time.After(50 * time.Millisecond) {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}

// prints repeats the command until it succeeds and its standard output matches: prints PATTERN ARG...
func prints(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 1 {
		ts.Fatalf("usage: prints PATTERN ARG...")
	}
	want, err := regexp.Compile("(?m)" + args[0])
	ts.Check(err)
	if !repeat(func() bool { return exitCode(ts, args[1:]) == 0 && want.MatchString(ts.ReadFile("stdout")) }) {
		ts.Fatalf("agentos %q never prints %q", args[1:], args[0])
	}
}

// awaitRun repeats the command until its standard output contains a run: await ARG...
func awaitRun(ts *testscript.TestScript, _ bool, args []string) {
	prints(ts, false, append([]string{"run_id"}, args...))
}

// cancelAll cancels every run that has not ended, once there is one.
func cancelAll(ts *testscript.TestScript, _ bool, _ []string) {
	awaitRun(ts, false, []string{"runs", "list", "--status", "running", "--output", "json"})
	var list struct {
		Runs []struct {
			ID string `json:"run_id"`
		} `json:"runs"`
	}
	ts.Check(json.Unmarshal([]byte(ts.ReadFile("stdout")), &list))
	for _, r := range list.Runs {
		if code := exitCode(ts, []string{"runs", "cancel", r.ID}); code != 0 && code != cli.ExitConflict { // it may have ended by itself
			ts.Fatalf("canceling %s: exit code %d", r.ID, code)
		}
	}
}

// theNode opens the deployment in the script's directory and returns its only node's process.
func theNode(ts *testscript.TestScript) (f *fleet.Fleet, stackID string) {
	dir := ts.MkAbs(".agentos")
	f, err := fleet.Open(fleet.Options{StateDir: dir, ReportDir: ts.MkAbs("reports"), Binary: "agentos"})
	ts.Check(err)
	access, err := fleet.ReadAccess(dir)
	ts.Check(err)
	return f, access.Organizations[0].Nodes[0].StackID
}

// killNode ends the node without warning: killnode
func killNode(ts *testscript.TestScript, neg bool, args []string) {
	f, id := theNode(ts)
	ts.Check(kill(f, id))
}

// pidIs compares the node's process with an earlier one: pidis NAME records it the first time and compares it after that; ! pidis
// NAME expects another one.
func pidIs(ts *testscript.TestScript, neg bool, args []string) {
	f, id := theNode(ts)
	who, alive, err := f.ProcessOf(id)
	ts.Check(err)
	if !alive {
		ts.Fatalf("the node does not run")
	}
	now, was := strconv.Itoa(who.PID), ts.Getenv("PID_"+args[0])
	if was == "" {
		ts.Setenv("PID_"+args[0], now)
		return
	}
	if (was == now) == neg {
		ts.Fatalf("the node was process %s and is %s", was, now)
	}
}

// end stops whatever a script has left running, in any state directory.
func end(dir string) {
	_ = filepath.WalkDir(dir, func(name string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Base(name) != "plan.json" {
			return nil
		}
		f, err := fleet.Open(fleet.Options{StateDir: filepath.Dir(name), ReportDir: filepath.Join(dir, "reports"), Binary: "agentos"})
		if err != nil {
			return nil
		}
		files, err := f.LogFiles("")
		if err != nil {
			return nil
		}
		for id := range files {
			_ = kill(f, id)
		}
		return nil
	})
}
