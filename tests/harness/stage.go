package harness

import (
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"sync"
	"syscall"
	"testing"
	"time"
)

// Stage implements testing.TB for resources that are shared by a whole test package and outlive each single test. Close runs
// its cleanups in reverse order. Fatal prints the reason and ends the calling goroutine.
type Stage struct {
	testing.TB // nil: methods not overridden below panic
	mu         sync.Mutex
	cleanups   []func()
	failed     bool
}

// Helper does nothing.
func (s *Stage) Helper() {}

// Logf prints to standard error.
func (s *Stage) Logf(format string, args ...any) { fmt.Fprintf(os.Stderr, format+"\n", args...) }

// Errorf prints the message and marks the stage as failed.
func (s *Stage) Errorf(format string, args ...any) {
	s.mu.Lock()
	s.failed = true
	s.mu.Unlock()
	s.Logf(format, args...)
}

// Fatalf is like Errorf, but also ends the calling goroutine.
func (s *Stage) Fatalf(format string, args ...any) {
	s.Errorf(format, args...)
	runtime.Goexit()
}

// Fatal is like Fatalf without a format.
func (s *Stage) Fatal(args ...any) { s.Fatalf("%s", fmt.Sprintln(args...)) }

// Skip is like Fatal: what a stage provides can't be omitted.
func (s *Stage) Skip(args ...any) { s.Fatal(args...) }

// Failed reports whether Errorf, Fatalf or Fatal was called.
func (s *Stage) Failed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.failed
}

// Cleanup registers f to be called by Close.
func (s *Stage) Cleanup(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cleanups = append(s.cleanups, f)
}

// TempDir creates a directory that Close removes.
func (s *Stage) TempDir() string {
	dir, err := os.MkdirTemp("", "agentos-test-")
	if err != nil {
		s.Fatal(err)
	}
	s.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

// Close runs the cleanups in reverse order.
func (s *Stage) Close() {
	s.mu.Lock()
	fs := s.cleanups
	s.cleanups = nil
	s.mu.Unlock()
	for i := len(fs) - 1; i >= 0; i-- {
		fs[i]()
	}
}

// Suite holds the binary and the deployment shared by the tests of a package. Both are created on first use.
type Suite struct {
	Build Build
	// Shape is the Shape of the deployment; nil means one organisation with one node.
	Shape []string
	// Target is the command that runs a slow suite: "make test-slow", "make test-clients" or, for one
	// that CI omits, "make faults PART=FOLDER". It is empty for a suite of `make test-all`. The
	// Makefile finds its suites by this text.
	//
	// A slow suite runs only the tests that the flag -run selects, so that
	// `go test ./...` skips it. A flag is part of the key of Go's test cache, which a variable that
	// TestMain reads is not.
	Target string
	stage  Stage
	once   sync.Once
	up     *Deployment
}

// Run runs m's tests, stops everything that the suite started, and returns the code for os.Exit.
func (s *Suite) Run(m *testing.M) int {
	s.Build.keepsCgo = s.Target == "" // a second compilation would use up the timeout of `go test ./...`

	return Guarded(func() int {
		s.skipUnlessSelected()
		code := m.Run()
		s.stage.Close()
		s.Build.Close()
		return code
	})
}

// SuiteSkipped begins the line that a slow suite prints instead of running its tests.
const SuiteSkipped = "SKIP: this suite is slow."

// skipUnlessSelected deselects all tests of a slow suite that was started without -run.
func (s *Suite) skipUnlessSelected() {
	flag.Parse()
	selection := flag.Lookup("test.run").Value
	if s.Target == "" || selection.String() != "" {
		return
	}

	fmt.Printf("%s Run it with `%s`, or select its tests with -run.\n", SuiteSkipped, s.Target)
	_ = selection.Set("^$")
}

// Guarded runs do with a single temporary directory for all files that it creates, and starts a guard, a second copy of this
// program that waits for this process to end. If that happens without clean-up (because of a timeout panic or a kill), the
// guard kills all processes that refer to the directory and removes it. do runs under Isolated.
func Guarded(do func() int) int {
	if root := os.Getenv(envGuard); root != "" {
		return guard(root)
	}
	root, err := os.MkdirTemp("", "agentos-suite-")
	if err == nil {
		err = os.Setenv("TMPDIR", root)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	cmd := exec.Command("/proc/self/exe")
	cmd.Env = append(os.Environ(), envGuard+"="+root)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	leash, err := cmd.StdinPipe() // closed when this process ends
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "guard:", err)
		return 1
	}
	code := Isolated(do)
	_ = leash.Close()
	_ = cmd.Wait()
	return code
}

// envGuard turns a test binary into the guard of the directory it names.
const envGuard = "AGENTOS_TEST_GUARD"

func guard(root string) int {
	_, _ = io.Copy(io.Discard, os.Stdin)
	for range 3 { // a killed process may just have started another
		for _, pid := range Holders(root) {
			if pid != os.Getpid() && syscall.Kill(pid, syscall.SIGKILL) == nil {
				_ = AwaitExit(pid, 20*time.Second)
			}
		}
	}
	_ = os.RemoveAll(root)
	return 0
}

// Binary returns the path of the binary under test.
func (s *Suite) Binary(tb testing.TB) string {
	tb.Helper()
	return s.Build.Binary(tb)
}

// Shared returns the package's shared deployment, for tests that create their own tenant and leave the node unchanged.
func (s *Suite) Shared(tb testing.TB) *Deployment {
	tb.Helper()
	bin := s.Binary(tb)
	s.once.Do(func() {
		d := NewDeployment(&s.stage, bin)
		d.Shape = s.Shape
		done := make(chan struct{})
		go func() { // runs in its own goroutine because Fatal must not end the one that once is called from
			defer close(done)
			d.Up(&s.stage)
			s.up = d
		}()
		<-done
	})
	if s.up == nil {
		tb.Fatal("the shared deployment did not come up")
	}
	return s.up
}

// Tenant creates a tenant in the shared deployment.
func (s *Suite) Tenant(tb testing.TB, quotas map[string]any) *Tenant {
	tb.Helper()
	return NewTenant(tb, s.Shared(tb).Admin(tb), quotas)
}

// Name implements testing.TB.
func (s *Stage) Name() string { return "stage" }
