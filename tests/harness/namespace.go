package harness

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"
)

// envInside marks a test process started by InNamespace.
const envInside = "AGENTOS_TEST_APART"

// OutsideAddress looks like a public internet address to a process inside InNamespace, but is served by the test itself. A guard
// against private addresses accepts it.
const OutsideAddress = "93.184.216.34"

// InNamespace runs the calling test again in a process with its own mount and network namespaces, where it may mount file systems and
// no packet leaves the machine, and reports the result. It returns false in the outer process, where the test must then return,
// and true in the inner one. bound is the time limit. InNamespace needs root, or a kernel that allows unprivileged user namespaces
// (see Needs).
func InNamespace(tb testing.TB, binary string, bound time.Duration) bool {
	tb.Helper()
	if InsideNamespace() {
		for _, argv := range [][]string{
			{"mount", "--make-rprivate", "/"},
			{"ip", "link", "set", "lo", "up"},
			{"ip", "addr", "add", OutsideAddress + "/32", "dev", "lo"},
		} {
			if out := Command(tb, time.Minute, "", nil, argv...); out.Code != 0 {
				tb.Fatalf("%v: %s", argv, out.Stderr)
			}
		}
		return true
	}
	Needs(tb, "mount", "ip")
	ctx, cancel := context.WithTimeout(context.Background(), bound)
	defer cancel()
	cmd := exec.CommandContext(ctx, "/proc/self/exe", "-test.run", "^"+tb.Name()+"$", "-test.v", "-test.timeout", bound.String())
	cmd.Env = append(os.Environ(), envInside+"=1", EnvBinary+"="+binary)
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWNET}
	if uid := os.Getuid(); uid != 0 {
		cmd.SysProcAttr.Cloneflags |= syscall.CLONE_NEWUSER
		cmd.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{ContainerID: 0, HostID: uid, Size: 1}}
		cmd.SysProcAttr.GidMappings = []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getgid(), Size: 1}}
	}
	marker := tb.TempDir() // used to find processes left running inside
	cmd.Env = append(cmd.Env, "TMPDIR="+marker)
	cmd.WaitDelay = 30 * time.Second
	text, err := cmd.CombinedOutput()
	if errors.Is(err, syscall.EPERM) {
		missing(tb, "the right to make namespaces (root)", err)
	}
	for _, pid := range Holders(marker) {
		_ = syscall.Kill(pid, syscall.SIGKILL)
	}
	if err != nil {
		tb.Errorf("inside: %v\n%s", err, tail(string(text), 20000))
		return false
	}
	tb.Logf("inside:\n%s", tail(string(text), 4000))
	repeatSkips(tb, string(text))
	return false
}

// repeatSkips skips what the inner process has skipped according to its verbose output, so that the
// report lists it: the test itself, or a subtest of the same name.
func repeatSkips(tb testing.TB, output string) {
	tb.Helper()
	var current string
	lastMessage := map[string]string{} // by test
	for line := range strings.Lines(output) {
		line = strings.TrimSpace(line)
		fields := strings.Fields(line)

		switch {
		case len(fields) == 3 && fields[0] == "===":
			current = fields[2]
		case strings.HasPrefix(line, "--- SKIP: "):
			repeatSkip(tb, fields[2], lastMessage[fields[2]])
		default:
			if _, message, found := strings.Cut(line, ": "); found && !strings.HasPrefix(line, "--- ") {
				lastMessage[current] = message
			}
		}
	}
}

func repeatSkip(tb testing.TB, name, reason string) {
	tb.Helper()
	if name == tb.Name() {
		tb.Skip(reason)
	}

	subtest, isSubtest := strings.CutPrefix(name, tb.Name()+"/")
	if t, ok := tb.(*testing.T); ok && isSubtest {
		t.Run(subtest, func(t *testing.T) { t.Skip(reason) })
	}
}

// InsideNamespace reports whether this process is the inner process of InNamespace.
func InsideNamespace() bool { return os.Getenv(envInside) != "" }

// MountMemory mounts an in-memory file system of the given size (such as "64m") at dir until the end of the test. It must be
// called inside InNamespace.
func MountMemory(tb testing.TB, dir, size string) {
	tb.Helper()
	if err := os.MkdirAll(dir, 0o700); err != nil {
		tb.Fatal(err)
	}
	if err := syscall.Mount("none", dir, "tmpfs", 0, "mode=0700,size="+size); err != nil {
		tb.Fatalf("mount a file system of %s: %v", size, err)
	}
	tb.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) })
}
