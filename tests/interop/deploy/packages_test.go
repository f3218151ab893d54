package deploy_test

import (
	"bytes"
	"debug/buildinfo"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/interop/deploy/internal/deploytest"
)

// TestPackages makes the packages, and installs, upgrades, removes and purges them with dpkg and rpm. A package that restarted the
// service would take down a cluster whose machines are upgraded at once, and one that deleted keys or data would make a mistake final.
//
// Requirements: N7, O8.
func TestPackages(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "dpkg", "rpm", "lintian", "useradd", "ldd", "chroot")
	harness.NeedsRoot(t)
	dir := t.TempDir()
	before := deploytest.Build(t, suite.Binary(t), dir, "1.2.0-rc1", "deb,rpm,tar")
	after := deploytest.Build(t, suite.Binary(t), dir, "1.2.0", "deb,rpm")
	t.Run("lintian", func(t *testing.T) {
		t.Parallel()
		if out := harness.Command(t, 5*time.Minute, "", nil, "lintian", "--fail-on", "error,warning", before+".deb"); out.Code != 0 {
			t.Errorf("lintian: exit code %d\n%s%s", out.Code, out.Stdout, out.Stderr)
		}
	})
	t.Run("deb", func(t *testing.T) {
		m := newMachine(t, "dpkg", "dpkg-deb", "dpkg-split", "tar", "rm", "diff", "install", "ldconfig", "start-stop-daemon")
		m.write("/before.deb", string(deploytest.Must(os.ReadFile(before+".deb"))), 0o644)
		m.write("/after.deb", string(deploytest.Must(os.ReadFile(after+".deb"))), 0o644)
		dpkg := []string{"chroot", m.root, "dpkg", "--force-depends"} // its option --root would take users and groups from this machine
		m.live(append(dpkg, "-i", "/before.deb"), append(dpkg, "-i", "/after.deb"), append(dpkg, "-r", "agentos"), append(dpkg, "-P", "agentos"))
	})
	t.Run("deb with linked data", func(t *testing.T) {
		m := newMachine(t, "dpkg", "dpkg-deb", "dpkg-split", "tar", "rm", "diff", "install", "ldconfig", "start-stop-daemon")
		m.write("/after.deb", string(deploytest.Must(os.ReadFile(after+".deb"))), 0o644)
		m.write("/disk/data", "data", 0o600)
		if err := os.Symlink("../../disk", filepath.Join(m.root, "/var/lib/agentos")); err != nil {
			t.Fatal(err)
		}

		dpkg := []string{"chroot", m.root, "dpkg", "--force-depends"}
		m.run("install", "", "daemon-reload\n", append(dpkg, "-i", "/after.deb")...)
		m.run("remove", "", "disable --now agentos\ndaemon-reload\n", append(dpkg, "-r", "agentos")...)
		m.run("install again", "", "daemon-reload\n", append(dpkg, "-i", "/after.deb")...)
		if got := m.read("/var/lib/agentos/data"); got != "data" {
			t.Errorf("got the data %q, want what the link led to before", got)
		}
	})
	t.Run("rpm", func(t *testing.T) {
		m := newMachine(t)
		rpm := []string{"rpm", "--root", m.root, "--dbpath", "/var/lib/rpm"}
		m.live(append(rpm, "-i", "--nodeps", before+".rpm"), append(rpm, "-U", "--nodeps", after+".rpm"), append(rpm, "-e", "agentos"), nil)
	})
	t.Run("again", func(t *testing.T) {
		again := deploytest.Build(t, suite.Binary(t), t.TempDir(), "1.2.0-rc1", "deb")
		if !bytes.Equal(deploytest.Must(os.ReadFile(before+".deb")), deploytest.Must(os.ReadFile(again+".deb"))) {
			t.Error("the same binary gives another package")
		}
	})
	t.Run("tar", func(t *testing.T) { checkTar(t, dir, before+".tar.gz") })
}

// checkTar compares the checksum, starts the program, and looks for the licences of all modules that it contains.
func checkTar(t *testing.T, dir, archive string) {
	t.Helper()
	into := t.TempDir()
	for _, argv := range [][]string{
		{"sha256sum", "--check", "--ignore-missing", "SHA256SUMS"}, {"tar", "xzf", archive, "-C", into, "--strip-components=1"}, {into + "/agentos", "version"},
	} {
		if out := harness.Command(t, bound, dir, nil, argv...); out.Code != 0 {
			t.Fatalf("%v: exit code %d\n%s", argv, out.Code, out.Stderr)
		}
	}
	notices := deploytest.Must(os.ReadFile(filepath.Join(into, "THIRD_PARTY_NOTICES")))
	info, err := buildinfo.ReadFile(filepath.Join(into, "agentos"))
	if err != nil || len(info.Deps) == 0 {
		t.Fatalf("the binary names no modules: %v", err)
	}
	for _, m := range info.Deps {
		if !bytes.Contains(notices, []byte("\n"+m.Path+" "+m.Version+"\n")) {
			t.Errorf("the notices leave out %s %s", m.Path, m.Version)
		}
	}
}

// machine is a directory with copies of the few programs that an installation calls. dpkg and rpm install into it, and run the scripts of
// the packages with it as root directory. Nothing is mounted there: deleting the directory deletes the copies only.
type machine struct {
	t    *testing.T
	root string
}

func newMachine(t *testing.T, programs ...string) *machine {
	t.Helper()
	m := &machine{t, t.TempDir()}
	for _, program := range append(programs, "sh", "getent", "groupadd", "useradd") {
		ldd := harness.Command(t, bound, "", nil, "sh", "-c", `p=$(command -v "$0") && echo "$p" && { ldd "$p" || true; }`, program) // it fails for static ones
		if ldd.Code != 0 {
			t.Fatalf("%s: %s", program, ldd.Stderr)
		}
		for _, file := range strings.Fields(ldd.Stdout) {
			if filepath.IsAbs(file) {
				m.write(file, string(deploytest.Must(os.ReadFile(file))), 0o755)
			}
		}
	}
	m.write("/bin/sh", string(deploytest.Must(os.ReadFile("/bin/sh"))), 0o755) // which command -v may find elsewhere
	m.write("/usr/bin/systemctl", "#!/bin/sh\necho \"$*\" >>/called\n", 0o755)
	m.write("/etc/passwd", "root:x:0:0:root:/root:/bin/sh\n", 0o644)
	m.write("/etc/group", "root:x:0:\n", 0o644)
	for _, dir := range []string{"dev", "tmp", "run/systemd/system", "var/lib/rpm", "var/lib/dpkg/info", "var/lib/dpkg/updates", "var/log"} {
		if err := os.MkdirAll(filepath.Join(m.root, dir), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	m.write("/var/lib/dpkg/status", "", 0o644)
	m.write("/dev/null", "", 0o666)
	return m
}

func (m *machine) write(name, text string, mode os.FileMode) {
	m.t.Helper()
	name = filepath.Join(m.root, name)
	err := os.MkdirAll(filepath.Dir(name), 0o755)
	if err == nil {
		err = os.WriteFile(name, []byte(text), mode)
	}
	if err != nil {
		m.t.Fatal(err)
	}
}

// read returns a file of the machine, or "" if it doesn't exist.
func (m *machine) read(name string) string {
	text, _ := os.ReadFile(filepath.Join(m.root, name))
	return string(text)
}

// run runs a command, which must print says, and call systemctl with the lines in calls.
func (m *machine) run(step, says, calls string, argv ...string) {
	m.t.Helper()
	m.write("/called", "", 0o644)
	out := harness.Command(m.t, 2*time.Minute, "/", nil, argv...)
	if out.Code != 0 {
		m.t.Fatalf("%s: exit code %d\n%s%s", step, out.Code, out.Stdout, out.Stderr)
	}
	if called := m.read("/called"); !strings.Contains(out.Stdout, says) || called != calls {
		m.t.Errorf("%s: it says %q, and calls systemctl with %q, want %q", step, out.Stdout, called, calls)
	}
}

// live installs the package, uses it, upgrades and removes it, each by the given command. purge may be nil.
func (m *machine) live(install, upgrade, remove, purge []string) {
	t := m.t
	t.Helper()
	const settings = "/etc/agentos/node.yaml"
	m.run("install", "agentos cluster create", "daemon-reload\n", install...)
	m.run("check the settings", "", "", "chroot", m.root, "/usr/bin/agentos", "node", "config", "--check", "--config", settings)
	for name, mode := range map[string]os.FileMode{filepath.Dir(settings): 0o750, settings: 0o640} {
		info := deploytest.Must(os.Stat(filepath.Join(m.root, name)))
		stat := info.Sys().(*syscall.Stat_t)
		if group := fmt.Sprintf("\nagentos:x:%d:", stat.Gid); info.Mode().Perm() != mode || stat.Uid != 0 || !strings.Contains(m.read("/etc/group"), group) {
			t.Errorf("%s has mode %o and belongs to %d:%d", name, info.Mode().Perm(), stat.Uid, stat.Gid)
		}
	}

	data := deploytest.Must(os.Stat(filepath.Join(m.root, "/var/lib/agentos")))
	owner := fmt.Sprintf("\nagentos:!:%d:", data.Sys().(*syscall.Stat_t).Uid) // the machine has no /etc/shadow
	if data.Mode().Perm() != 0o700 || !strings.Contains(m.read("/etc/passwd"), owner) {
		t.Errorf("got a data directory with the mode %o of the user %q, want 700 of agentos", data.Mode().Perm(), owner)
	}

	edited := m.read(settings) + "region: mine\n"
	m.write(settings, edited, 0o640)
	m.write("/etc/agentos/seal.key", "secret", 0o600)
	m.write("/var/lib/agentos/data", "data", 0o600)

	m.run("upgrade", "systemctl restart agentos", "daemon-reload\n", upgrade...)
	if m.read(settings) != edited {
		t.Errorf("the upgrade changes the settings to\n%s", m.read(settings))
	}
	m.run("remove", "", "disable --now agentos\ndaemon-reload\n", remove...)
	if purge != nil {
		m.run("purge", "are kept", "daemon-reload\n", purge...)
	}
	if m.read("/usr/bin/agentos") != "" || m.read(settings) != "" {
		t.Error("the program or its settings are left")
	}
	if m.read("/etc/agentos/seal.key") != "secret" || m.read("/var/lib/agentos/data") != "data" || !strings.Contains(m.read("/etc/passwd"), "\nagentos:") {
		t.Error("a key, data or the user is gone")
	}
}
