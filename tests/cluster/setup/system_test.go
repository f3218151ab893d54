package setup_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// callerID is the user and the group of ann, who may use sudo.
const callerID = 4321

// system is a machine whose commands see an /etc of the test's own: its users, its rules for sudo, and its
// host names, without DNS. The node's directory is /etc/agentos there.
type system struct {
	*machine
	dir string
}

func newSystem(t *testing.T, letter string) *system {
	harness.NeedsRoot(t)
	harness.Needs(t, "unshare", "setpriv")

	dir, err := os.MkdirTemp("/tmp", "agentos-system-") // only root can enter the suite's directory
	must(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })

	s := &system{machine: newMachine(t, letter), dir: dir}
	s.run(fmt.Sprintf("chmod 755 %[1]s && cd %[1]s && mkdir -p etc/agentos etc/pam.d bin root ann && chown %[2]d ann && "+
		"touch bin/agentos", s.dir, callerID))

	s.put("etc/passwd", fmt.Sprintf("root:x:0:0::%[1]s/root:/bin/sh\nann:x:%[2]d:%[2]d::%[1]s/ann:/bin/sh\n", s.dir, callerID))
	s.put("etc/group", fmt.Sprintf("root:x:0:\nann:x:%d:\n", callerID))
	s.put("etc/nsswitch.conf", "hosts: files\npasswd: files\ngroup: files\n")
	s.put("etc/hosts", "127.0.0.1 localhost a.acme.test b.acme.test\n")
	s.put("etc/pam.d/other", "auth required pam_permit.so\naccount required pam_permit.so\nsession required pam_permit.so\n")
	s.put("etc/sudoers", fmt.Sprintf("Defaults !fqdn, !syslog, secure_path=%s/bin:/usr/bin:/bin\nann ALL=(ALL) NOPASSWD: ALL\n", s.dir))

	// enter runs its arguments in the system, with a clean environment.
	s.put("enter", fmt.Sprintf(`#!/bin/sh
exec unshare --mount sh -ec 'mount --bind %[1]s %[2]s/bin/agentos; mount --bind %[3]s %[2]s/etc/agentos; mount --rbind %[2]s/etc /etc
exec env -i PATH=%[2]s/bin:/usr/bin:/bin HOME=%[2]s/root "$@"' sh "$@"
`, suite.Binary(t), s.dir, s.etc))
	must(t, os.Chmod(s.dir+"/enter", 0o755))

	s.write("node.yaml", "data_dir: "+s.etc+"/data\n")
	return s
}

func (s *system) put(name, text string) {
	must(s.t, os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o644))
}

// asRoot returns a command line that runs a command in the system.
func (s *system) asRoot(command string) string {
	return s.dir + "/enter sh -c '" + strings.ReplaceAll(command, "'", `'\''`) + "'"
}

// asAnn is asRoot for ann, in her home directory.
func (s *system) asAnn(command string) string {
	return s.asRoot(fmt.Sprintf("cd %[1]s/ann && HOME=%[1]s/ann exec setpriv --reuid %[2]d --regid %[2]d --clear-groups sh -c \"%[3]s\"",
		s.dir, callerID, command))
}

func (s *system) startNode() {
	s.node = s.launch(s.asRoot("exec agentos node run --config /etc/agentos/node.yaml"))
	s.await("agentos admin status --data-dir $ETC/data 2>&1 | grep '^status'")
}

// TestSudo_context checks that the commands after "sudo agentos cluster create" find its context.
func TestSudo_context(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "sudo")
	s := newSystem(t, "a")

	create := "agentos cluster create --organization acme " + s.host()
	s.run(s.asAnn("sudo -i " + create))
	s.startNode()
	s.run(s.asAnn("sudo -i "+create), "ready", s.dir+"/ann/.config/agentos/acme")

	for _, prefix := range []string{"", "sudo ", "sudo -i "} {
		s.run(s.asAnn(prefix+"agentos status && "+prefix+"agentos runs list && "+prefix+"agentos contexts use acme"), "stk_a")
	}
	s.run("cd " + s.dir + " && test ! -e root/.config && test -z \"$(find ann -user root)\"")

	// sudo drops XDG_CONFIG_HOME.
	const elsewhere = `export XDG_CONFIG_HOME=\$HOME/other; `
	s.want(3, s.asAnn(elsewhere+"agentos status"), "XDG_CONFIG_HOME hides", "--preserve-env=XDG_CONFIG_HOME")
	s.want(3, s.asAnn(elsewhere+"agentos runs list"), "XDG_CONFIG_HOME hides")

	// Root reads the caller's context with the caller's rights, and still has the node's socket.
	key := s.dir + "/ann/.config/agentos/acme/admin.key"
	s.run("chown root " + key)
	s.want(1, s.asAnn("sudo -i agentos tenants list"), "the caller of sudo must be able to read")
	s.run(s.asAnn("sudo agentos cluster status"), "stk_a")
	s.run(fmt.Sprint("chown ", callerID, " ", key))

	// Steps 2 and 4 of "Recover from a leak".
	s.run(s.asAnn("cp -r .config/agentos/acme leaked"))
	s.run(s.asAnn("sudo agentos admin recover --data-dir " + s.etc + "/data --revoke-others >/dev/null"))
	s.run(s.asAnn("sudo agentos node context && agentos keys list --tenant tnt_main --all && agentos runs list"), "refuses the key")
	s.want(4, s.asAnn("agentos tenants list --key-file leaked/admin.key"))

	// A user of a directory service is missing from /etc/passwd.
	const remote = "SUDO_UID=4400 SUDO_GID=4400 SUDO_USER=bob agentos node context"
	s.run(fmt.Sprintf("mkdir %[1]s/bob && chown 4400 %[1]s/bob", s.dir))
	s.put("bin/getent", "#!/bin/sh\necho bob:x:4400:4400::"+s.dir+"/bob:/bin/sh\n")
	must(t, os.Chmod(s.dir+"/bin/getent", 0o755))
	s.run(s.asRoot(remote), s.dir+"/bob/.config/agentos/acme")

	must(t, os.Remove(s.dir+"/bin/getent"))
	s.run(s.asRoot(remote), "the home directory of bob is unknown", "SUDO_HOME")
	s.run(s.asAnn("sudo -i agentos node context"), "root has contexts of its own")
	s.run(s.asAnn(elsewhere + "sudo --preserve-env=XDG_CONFIG_HOME agentos node context && agentos runs list"))
}

// TestRestore_hints follows the hints of a restore with the package's settings.
func TestRestore_hints(t *testing.T) {
	t.Parallel()
	s := newSystem(t, "a")

	create := "agentos cluster create --organization acme " + s.host()
	s.run(s.asRoot(create))
	s.startNode()
	s.run(s.asRoot(create + " && agentos backup --out " + s.dir + "/acme.backup"))
	s.kill()
	s.run("rm -r $ETC/data")

	restore := "agentos restore --from " + s.dir + "/acme.backup"
	s.want(1, s.asAnn(restore+" --data-dir data"), "permission denied", "sudo install --owner agentos")

	next := fmt.Sprint("agentos cluster create --organization acme 127.0.0.1:", s.port)
	s.run(s.asRoot(restore+" --config /etc/agentos/node.yaml"), "sudo "+next)
	s.startNode()
	s.run(s.asRoot(next), "ready")
}

// TestHosts_names uses a name with a final dot, and one that is misspelt.
func TestHosts_names(t *testing.T) {
	t.Parallel()
	a, b, c := newSystem(t, "a"), newMachine(t, "b"), newSystem(t, "c")

	create := fmt.Sprintf("agentos cluster create --organization acme --names agents.acme.example. "+
		"a.acme.test.:%d b.acme.test:%d c.acme.tset:%d",
		a.port, b.port, c.port)
	if output := a.run(a.asRoot(create), "c.acme.tset doesn't resolve"); strings.Contains(output, "b.acme.test doesn't") {
		t.Errorf("got %s, want no warning for a name that resolves", output)
	}

	names := readCertificates(t, a.etc+"/keys/api.crt")[0].DNSNames
	if got, want := strings.Join(names, " "), "a.acme.test agents.acme.example localhost"; got != want {
		t.Errorf("got the names %q, want %q", got, want)
	}

	a.startNode()
	c.receive(a.run(a.asRoot(create), "ready"))
	c.want(7, c.asRoot("agentos cluster join < token"), "can't resolve c.acme.tset", "agentos cluster add")
}
