package main

import (
	"context"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
)

// needsProcess reports whether a command has to run in the binary: it deals with the processes or
// the settings of nodes, or uses the name or the standard streams of the process.
func needsProcess(args []string) bool {
	commands := []string{"up", "down", "nuke", "redeploy", "restart", "validate", "node", "restore", "completion"}
	suggestsCommands := slices.Contains(args, "status") && slices.Contains(args, "--verbose")

	return len(args) == 0 || suggestsCommands || slices.Contains(commands, args[0]) || slices.Contains(args, "-")
}

// workingDirectory guards this process's working directory, which parallel scripts share.
var workingDirectory sync.Mutex

// runInProcess runs a command as main does, with the script's directory, environment and output.
func runInProcess(ts *testscript.TestScript, args []string) (code int, stdout string) {
	workingDirectory.Lock()
	defer workingDirectory.Unlock()
	before, err := os.Getwd()
	ts.Check(err)
	ts.Check(os.Chdir(ts.MkAbs(".")))
	defer func() { ts.Check(os.Chdir(before)) }()

	var out strings.Builder
	env := func(name string) (string, bool) { return ts.Getenv(name), ts.Getenv(name) != "" }
	a := newApp(strings.NewReader(""), io.MultiWriter(&out, ts.Stdout()), &serialWriter{w: ts.Stderr()}, env)
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	return a.Run(ctx, args), out.String()
}

// serialWriter accepts concurrent writes, as a file does. Commands report delays from timers.
type serialWriter struct {
	mu sync.Mutex
	w  io.Writer
}

func (s *serialWriter) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.w.Write(p)
}
