package program_test

import (
	"encoding/json"
	"os"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/worker/program"
)

// Each run has a process of its own, which ends with the run. A run that has lost its process, by a
// crash or at the limit, gets a new one and is told.
func TestServer_Call_processPerRun(t *testing.T) {
	t.Setenv(growing, "1")
	s, err := program.Start(t.Context(), program.Options{Command: []string{os.Args[0]}, MaxSessions: 2})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	pidOf := func(runID string, wantLost bool) int {
		t.Helper()
		result, err := s.Call(t.Context(), client.FetchedCall{RunID: runID, Name: "pid", Input: json.RawMessage(`{}`)})
		pid, _ := strconv.Atoi(string(result.Output))
		if err != nil || pid <= 0 || result.SessionLost != wantLost {
			t.Fatalf("%s: %+v, %v", runID, result, err)
		}
		return pid
	}
	awaitExit := func(pid int) {
		t.Helper()
		for tick, deadline := time.Tick(2*time.Millisecond), time.After(time.Minute); syscall.Kill(pid, 0) == nil; {
			select {
			case <-tick:
			case <-deadline:
				t.Fatalf("process %d still runs", pid)
			}
		}
	}
	a, b := pidOf("run_a", false), pidOf("run_b", false)
	if a == b || pidOf("run_a", false) != a {
		t.Errorf("the runs have the processes %d and %d", a, b)
	}
	c := pidOf("run_c", false)
	awaitExit(b)
	s.End("run_c")
	awaitExit(c)
	if again := pidOf("run_b", true); again == a {
		t.Error("a run has got the process of another")
	}
	if err := syscall.Kill(a, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	awaitExit(a)
	pidOf("run_a", true)
	pidOf("run_a", false)
}
