package main

import (
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

func TestMain(m *testing.M) { os.Exit(harness.Isolated(m.Run)) }

// TestMain_interrupted: a second signal ends a command that is waiting for standard input, which no context can interrupt.
//
// Requirements: O1.
func TestMain_interrupted(t *testing.T) {
	cmd := exec.Command(binary(t), "runs", "create", "--agent", "agt_a", "--text", "-")
	cmd.Dir = t.TempDir()
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	if _, err := in.Write(make([]byte, 1<<20)); err != nil { // more than a pipe holds, so it is being read
		t.Fatal(err)
	}
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for late := time.After(time.Minute); ; {
		_ = cmd.Process.Signal(os.Interrupt)
		select {
		case <-ended:
			if status := cmd.ProcessState.Sys().(syscall.WaitStatus); status.Signal() != syscall.SIGINT {
				t.Errorf("it ended with %v", cmd.ProcessState)
			}
			return
		case <-late:
			_ = cmd.Process.Kill()
			<-ended
			t.Fatal("it has not ended")
		case <-tick.C:
		}
	}
}
