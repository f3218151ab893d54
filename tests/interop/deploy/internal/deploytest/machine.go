package deploytest

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// bootScript boots a machine. It finds kubelet.sh beside itself.
const bootScript = "tests/interop/deploy/internal/deploytest/testdata/boot.sh"

// debianPackages are installed in addition to a minimal Debian.
const debianPackages = "systemd,systemd-sysv,dbus,sudo,procps,iproute2,curl,ca-certificates," +
	"containerd,runc,containernetworking-plugins,iptables,busybox-static"

// DebianTree returns the root directory of a Debian system, which is kept in the user's cache. It is
// downloaded on first use, so call DebianTree before harness.InNamespace.
func DebianTree(t *testing.T) string {
	t.Helper()
	harness.Needs(t, "debootstrap")
	tree := filepath.Join(Must(os.UserCacheDir()), "agentos-tests", fmt.Sprintf("debian-%.8x", sha256.Sum256([]byte(debianPackages))))
	if _, err := os.Stat(tree); err == nil {
		return tree
	}

	const script = `rm -rf "$0.new"; debootstrap --variant=minbase --include="$1" bookworm "$0.new"; mv "$0.new" "$0"`
	if out := harness.Command(t, 30*time.Minute, "", nil, "sh", "-ec", script, tree, debianPackages); out.Code != 0 {
		t.Fatalf("debootstrap: got the exit code %d, want 0\n%s%s", out.Code, out.Stdout, out.Stderr)
	}
	return tree
}

// Machine is a machine that runs in namespaces of its own, on an overlay of DebianTree.
type Machine struct {
	t    *testing.T
	name string
	// init is the process id of its first process.
	init    int
	process *harness.Process
}

// Boot starts a machine with systemd on a host of the network. hosts is the content of its /etc/hosts.
func Boot(t *testing.T, host *harness.Host, name, hosts string) *Machine {
	t.Helper()
	hierarchy := t.TempDir()
	if err := syscall.Mount("none", hierarchy, "cgroup2", 0, ""); err != nil {
		t.Fatalf("mount cgroup2: %v", err)
	}
	t.Cleanup(func() { _ = syscall.Unmount(hierarchy, syscall.MNT_DETACH) })

	group := NewCgroup(t, filepath.Join(hierarchy, OwnCgroups()[""]))
	m := LaunchMachine(t, host, name, []string{"HOSTS=" + hosts}, []string{group})
	m.AwaitInit("systemd", "systemctl is-active multi-user.target")
	return m
}

// LaunchMachine starts boot.sh with its settings and control groups.
func LaunchMachine(t *testing.T, host *harness.Host, name string, settings, groups []string) *Machine {
	t.Helper()
	argv := slices.Concat(
		[]string{"env", "-i", "PATH=" + os.Getenv("PATH"), "TREE=" + DebianTree(t), "NAME=" + name}, settings,
		[]string{"nsenter", "--net=/run/netns/" + host.Netns, "sh", inRepository(bootScript)}, groups)

	var starter harness.Starter
	m := &Machine{t: t, name: name, process: starter.Launch(t, t.TempDir(), nil, argv)}
	t.Cleanup(m.PowerOff)
	return m
}

// AwaitInit waits until the machine's first process is a program, and a command succeeds there.
func (m *Machine) AwaitInit(program, command string) {
	m.t.Helper()
	children := fmt.Sprintf("/proc/%d/task/%[1]d/children", m.process.Pid())
	if !harness.Poll(2*bound, 200*time.Millisecond, func() bool {
		child, _ := os.ReadFile(children)
		m.init, _ = strconv.Atoi(strings.TrimSpace(string(child)))

		running, _ := os.ReadFile(fmt.Sprintf("/proc/%d/comm", m.init))
		return string(running) == program+"\n" && m.try(command).Code == 0
	}) {
		m.t.Fatalf("%s doesn't boot", m.name)
	}
}

// OwnCgroups returns the control groups of this process by their controllers, which are "" for version 2.
func OwnCgroups() map[string]string {
	groups := map[string]string{}
	for line := range strings.Lines(string(Must(os.ReadFile("/proc/self/cgroup")))) {
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3)
		groups[fields[1]] = fields[2]
	}
	return groups
}

// NewCgroup returns the directory of a new control group below another.
func NewCgroup(t *testing.T, parent string) string {
	t.Helper()
	group := Must(os.MkdirTemp(parent, "agentos-test-"))
	t.Cleanup(func() {
		if out := harness.Command(t, bound, "", nil, "find", group, "-depth", "-type", "d", "-delete"); out.Code != 0 {
			t.Errorf("removing the control group: %s", out.Stderr)
		}
	})
	return group
}

// PowerOff ends all processes of the machine at once.
func (m *Machine) PowerOff() {
	if output := m.process.Output(); m.t.Failed() && output != "" {
		m.t.Logf("the output of %s ends:\n%s", m.name, output[max(0, len(output)-3000):])
	}

	select {
	case <-m.process.Done():
		return
	default:
	}

	if m.t.Failed() && m.init != 0 {
		m.t.Logf("the journal of %s ends:\n%s", m.name, m.try("sudo journalctl --unit agentos --lines 15 --output cat").Stdout)
	}

	if m.init == 0 {
		m.process.Signal(m.t, syscall.SIGKILL)
	} else {
		_ = syscall.Kill(m.init, syscall.SIGKILL)
	}
	m.process.Wait(m.t, bound)
}

// try runs a shell command without a terminal, as a user who may use sudo.
func (m *Machine) try(command string) harness.Outcome {
	m.t.Helper()
	return harness.Command(m.t, 3*bound, "/", nil, "nsenter", "--target", strconv.Itoa(m.init), "-n", "-m", "-p", "-u", "-i",
		"setpriv", "--reuid=1000", "--regid=1000", "--clear-groups",
		"env", "-i", "--chdir="+home, "HOME="+home, "PATH=/usr/local/bin:/usr/bin:/bin", "sh", "-ec", command)
}

// home is the directory of that user.
const home = "/home/ann"

// Run is try for a command that must succeed. It returns the output.
func (m *Machine) Run(command string) string {
	m.t.Helper()
	out := m.try(command)
	if out.Code != 0 {
		m.t.Fatalf("%s$ %s\ngot the exit code %d, want 0\n%s%s", m.name, command, out.Code, out.Stdout, out.Stderr)
	}
	return out.Stdout
}

// Await repeats a command until its output has a text count times.
func (m *Machine) Await(command, text string, count int) {
	m.t.Helper()
	var out harness.Outcome
	if !harness.Poll(3*bound, time.Second, func() bool {
		out = m.try(command)
		return strings.Count(out.Stdout, text) == count
	}) {
		m.t.Fatalf("%s$ %s\ngot %s%s\nwant %q %d times", m.name, command, out.Stdout, out.Stderr, text, count)
	}
}

// Path returns where this process finds a file of the user's directory.
func (m *Machine) Path(name string) string {
	return fmt.Sprintf("/proc/%d/root%s/%s", m.init, home, name)
}

// Receive copies files into the user's directory. The last argument is their destination there.
func (m *Machine) Receive(args ...string) {
	m.t.Helper()
	last := len(args) - 1
	argv := append([]string{"cp", "--recursive"}, args[:last]...)
	if out := harness.Command(m.t, bound, "", nil, append(argv, m.Path(args[last]))...); out.Code != 0 {
		m.t.Fatalf("copying %v to %s: %s", args, m.name, out.Stderr)
	}
	m.Run("sudo chown --recursive ann: .")
}
