package running_test

import (
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/nexixai/agentos/internal/running"
)

// child is set in the environment of the process that TestClock_Stopped stops.
const child = "RUNNING_TEST_CHILD"

func TestMain(m *testing.M) {
	if os.Getenv(child) != "" {
		measure()
		return
	}
	goleak.VerifyTestMain(m)
}

// measure says when it is ready and, after a line of input, for how long it has been running since.
func measure() {
	c := running.NewClock()
	defer c.Close()
	began := c.Now()
	_, _ = os.Stdout.WriteString("ready\n")
	_, _ = os.Stdin.Read(make([]byte, 1))
	_, _ = os.Stdout.WriteString(c.Now().Sub(began).String() + "\n")
}

// TestClock_Running checks that the clock shows ordinary time in a process that isn't stopped.
func TestClock_Running(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := running.NewClock()
		defer c.Close()
		began := c.Now()
		time.Sleep(time.Hour)
		if took := c.Now().Sub(began); took != time.Hour {
			t.Errorf("an hour took %v", took)
		}
		if at := c.Resumed(); !at.IsZero() {
			t.Errorf("resumed at %v, without a pause", at)
		}
	})
}

// TestClock_Stopped stops a process by a signal, and checks that the clock has stood still.
func TestClock_Stopped(t *testing.T) {
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), child+"=1")
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	line := func() string {
		b := make([]byte, 64)
		n, err := out.Read(b)
		if err != nil {
			t.Fatal(err)
		}
		return strings.TrimSpace(string(b[:n]))
	}
	if got := line(); got != "ready" {
		t.Fatalf("it says %q", got)
	}
	const stopped = 3 * time.Second
	for _, step := range []func() error{
		func() error { return cmd.Process.Signal(syscall.SIGSTOP) },
		func() error { <-time.After(stopped); return nil },
		func() error { return cmd.Process.Signal(syscall.SIGCONT) },
		func() error { _, err := in.Write([]byte("\n")); return err },
	} {
		if err := step(); err != nil {
			t.Fatal(err)
		}
	}
	ran, err := time.ParseDuration(line())
	if lived := time.Since(began); err != nil || lived-ran < stopped*3/4 {
		t.Errorf("running for %v of %v, although it was stopped for %v: %v", ran, lived, stopped, err)
	}
	if err := cmd.Wait(); err != nil {
		t.Error(err)
	}
}
