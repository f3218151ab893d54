package replica_test

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/replica"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/seed"
)

// Some tests need a separate process: to kill it, to watch it terminate itself, or because the damage they cause is permanent.
// The test binary then runs itself again with childEnv set to the role of the process.
const childEnv = "REPLICA_TEST_CHILD"

func TestMain(m *testing.M) {
	if part := os.Getenv(childEnv); part != "" {
		parts := map[string]func() error{
			"load": childLoad, "eio": childEIO, "flip": childFlip, "member": childMember, "bench": childBench,
			"copy": childCopy, "size": childSize,
		}
		if err := parts[part](); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(3)
		}
		os.Exit(0)
	}
	if os.Getenv(alone) != "" {
		os.Exit(m.Run()) // the test leaves goroutines behind
	}
	goleak.VerifyTestMain(m)
}

// alone is the environment variable that marks a process that runs a single test.
const alone = "REPLICA_TEST_ALONE"

// inItsOwn runs the test t in a separate process, and reports whether this is that process. In the original process, it returns
// the output and exit status of the other.
func inItsOwn(t *testing.T) (here bool, out string, err error) {
	t.Helper()
	if os.Getenv(alone) != "" {
		return true, "", nil
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), self, "-test.run=^"+t.Name()+"$", "-test.v", "-test.timeout=5m")
	cmd.Env = append(os.Environ(), alone+"=1")
	raw, err := cmd.CombinedOutput()
	return false, string(raw), err
}

// child returns a command that runs this binary in the role part, with env as "NAME=value".
func child(t *testing.T, part string, env ...string) *exec.Cmd {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), self)
	cmd.Env = append(append(os.Environ(), childEnv+"="+part), env...)
	cmd.Stderr = os.Stderr
	return cmd
}

// childLoad counts keys as fast as possible and prints each one to stdout once it is acknowledged, until it is killed.
func childLoad() error {
	reg := storage.NewRegistry()
	count := counter(reg)
	s, err := replica.Open(replica.Options{
		Dir: os.Getenv("DIR"), ServerID: "one", ClusterID: "test", Registry: reg, Fast: true, DiskFloorBytes: -1,
		SnapshotInterval: 80 * time.Millisecond, MemTableBytes: 64 << 10, Bootstrap: os.Getenv("INIT") != "", FS: nil,
		RequestTimeout: time.Minute,
	})
	if err != nil {
		return err
	}
	if err := s.Start(context.Background()); err != nil {
		return err
	}
	var wg sync.WaitGroup
	for w := range 16 {
		wg.Go(func() {
			for i := 0; ; i++ {
				key := fmt.Sprintf("%s/%d/%d", os.Getenv("ROUND"), w, i)
				if _, _, err := count.Do(context.Background(), s, "", key); err != nil {
					fmt.Fprintln(os.Stderr, "child:", err)
					return
				}
				if _, err := os.Stdout.WriteString(key + "\n"); err != nil { // a single system call, so a kill can't lose it
					return
				}
			}
		})
	}
	wg.Wait()
	return nil
}

// TestStore_Kill kills the process at random moments under load, with tiny write buffers and a truncation of the log every 80
// ms. Every acknowledged command must be there exactly once.
// Requirements: Q3.
func TestStore_Kill(t *testing.T) {
	t.Parallel()
	rounds := form.Pick(3, 60)
	rng := seed.Rand(t)
	dir := t.TempDir()
	acked := make(map[string]bool)
	reg := storage.NewRegistry()
	counter(reg)
	for round := range rounds {
		cmd := child(t, "load", "DIR="+dir, "ROUND="+strconv.Itoa(round), "INIT="+strings.Repeat("1", 1-min(round, 1)))
		out, err := cmd.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		lines := bufio.NewScanner(out)
		var timer *time.Timer
		n := 0
		for lines.Scan() {
			if timer == nil { // kill it at a random time after the first response
				timer = time.AfterFunc(time.Duration(rng.Int64N(int64(400*time.Millisecond))), func() { _ = cmd.Process.Kill() })
			}
			acked[lines.Text()] = true
			n++
		}
		_ = cmd.Wait() // the error is expected: the process was killed
		if n == 0 {
			t.Fatal("the child acknowledged nothing")
		}
		s := mustOpen(t, replica.Options{Dir: dir, Registry: reg})
		began := time.Now()
		mustStart(t, s)
		took := time.Since(began)
		total, keys := mustCount(t, s)
		for key := range acked {
			if !keys[key] {
				t.Errorf("round %d: %s was acknowledged and is gone", round, key)
			}
		}
		t.Logf("round %d: %d acknowledged, %d in all are there, ready after %v", round, n, total, took)
		mustClose(t, s)
	}
}
