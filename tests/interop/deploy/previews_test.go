package deploy_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/interop/deploy/internal/deploytest"
)

// TestPackages_upgradePreview checks that apt and rpm take the packages for upgrades of the latest
// release's.
//
// Requirements: O8.
func TestPackages_upgradePreview(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "apt-get", "dpkg", "rpm", "useradd", "ldd", "chroot")
	harness.NeedsRoot(t)

	latest := fmt.Sprintf("1.02.0-preview.%d", len(harness.Releases()))
	next := fmt.Sprintf("1.02.0-preview.%d", len(harness.Releases())+1)
	before := deploytest.BuildReleased(t, harness.LatestRelease, t.TempDir(), latest, "deb,rpm")
	after := deploytest.Build(t, suite.Binary(t), t.TempDir(), next, "deb,rpm")

	wantNext := func(m *machine) {
		out := harness.Command(m.t, bound, "/", nil, "chroot", m.root, "/usr/bin/agentos", "version")
		if !strings.HasPrefix(out.Stdout, "agentos "+next+" ") {
			m.t.Errorf("got %q, want the version %s", out.Stdout, next)
		}
	}

	t.Run("apt", func(t *testing.T) {
		m := newMachine(t, "dpkg", "dpkg-deb", "dpkg-split", "tar", "rm", "diff", "install", "ldconfig", "start-stop-daemon")
		m.write("/before.deb", string(deploytest.Must(os.ReadFile(before+".deb"))), 0o644)
		m.write("/after.deb", string(deploytest.Must(os.ReadFile(after+".deb"))), 0o644)

		dpkg := []string{"chroot", m.root, "dpkg", "--force-depends"}
		m.run("install", "", "daemon-reload\n", append(dpkg, "-i", "/before.deb")...)

		// apt decides by the machine's packages and this one's others, which satisfy the dependencies.
		status := string(deploytest.Must(os.ReadFile("/var/lib/dpkg/status"))) + "\n" + m.read("/var/lib/dpkg/status")
		m.write("/status", status, 0o644)
		m.run("apt install", "1 upgraded, 0 newly installed", "", "env", "LC_ALL=C", "apt-get", "install", "--simulate",
			"-o", "Dir::State::status="+filepath.Join(m.root, "status"), "-o", "Dir::Cache="+t.TempDir(), after+".deb")

		m.run("upgrade", "systemctl restart agentos", "daemon-reload\n", append(dpkg, "--refuse-downgrade", "-i", "/after.deb")...)
		wantNext(m)
	})

	t.Run("rpm", func(t *testing.T) {
		m := newMachine(t)
		rpm := []string{"rpm", "--root", m.root, "--dbpath", "/var/lib/rpm", "--nodeps"}

		m.run("install", "", "daemon-reload\n", append(rpm, "-i", before+".rpm")...)
		m.run("upgrade", "systemctl restart agentos", "daemon-reload\n", append(rpm, "-U", after+".rpm")...)
		wantNext(m)

		m.run("roll back", "", "daemon-reload\n", append(rpm, "-U", "--oldpackage", before+".rpm")...)
	})
}
