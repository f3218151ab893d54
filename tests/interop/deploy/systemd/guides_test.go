package systemd_test

import (
	"fmt"
	"os"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/interop/deploy/internal/deploytest"
)

// guidePackage is the name under which the guides install the deb.
const guidePackage = "agentos-1.02.0-preview.11-linux-amd64.deb"

var memberNames = []string{"a", "b", "c"}

// site has a workstation, whose name is "", and the machines of memberNames.
type site struct {
	t        *testing.T
	network  *harness.Network
	machines map[string]*deploytest.Machine
}

// TestSystemd_Guides follows the guides with a cluster file, on machines that run systemd.
// It installs the latest release,
// upgrades it, recovers from a lost quorum as root, loses every machine, and restores on new ones.
//
// Requirements: N7, O8.
func TestSystemd_Guides(t *testing.T) {
	s := newSite(t, harness.LatestRelease)
	if s == nil {
		return
	}

	s.machines[""].Run("cat >acme.yaml <<EOF\n" + deploytest.Section(t, "../reference/cluster-files.md", "1. Describe the cluster", "yaml") + "EOF")
	s.follow(deploytest.Section(t, "../reference/cluster-files.md", "1. Describe the cluster", "console"))
	s.install(debOf(deploytest.ReleasedVersion))
	s.follow(deploytest.Section(t, "../reference/cluster-files.md", "3. Create the cluster", "console"))
	check := deploytest.Section(t, "../reference/cluster-files.md", "4. Check it", "console")
	s.follow(strings.Replace(check, "a$ agentos status\n", "", 1)) // which fails until all have joined
	s.awaitMembers()

	s.upgrade(debOf(deploytest.CurrentVersion))
	s.upgrade(debOf(deploytest.NextVersion))

	// Each machine has its own name on loopback, which gossip must not advertise.
	s.machines["a"].Await("agentos peers list | grep -E 'stk_[bc]' | grep -v unreachable", "\n", 2)

	s.machines["a"].Run("agentos backup --out acme.backup")
	s.machines[""].Receive(s.machines["a"].Path("acme.backup"), "")

	s.machines["b"].PowerOff()
	s.machines["c"].PowerOff()
	s.machines["a"].Run("sudo systemctl restart agentos") // it must not wait for a quorum

	recovery := deploytest.Section(t, "recover.md", "No quorum", "console")
	s.follow(strings.NewReplacer("b$", "a$", "sudo -u agentos", "sudo").Replace(recovery))
	s.machines["a"].Await("agentos tenants list", "tnt_main", 1)

	s.machines["a"].PowerOff()
	s.restore(debOf(deploytest.CurrentVersion))
}

// TestSystemd_OlderRelease upgrades the deb of Preview 5, whose example settings differ from today's.
//
// Requirements: N7, O8.
func TestSystemd_OlderRelease(t *testing.T) {
	s := newSite(t, harness.FifthRelease)
	if s == nil {
		return
	}

	m := s.machines["a"]
	m.Receive(debOf(deploytest.ReleasedVersion), guidePackage)
	m.Run("sudo dpkg -i " + guidePackage)
	m.Run("echo 'init: true' | sudo tee -a /etc/agentos/node.yaml; sudo systemctl enable --now agentos")

	s.upgradeMachine("a", debOf(deploytest.CurrentVersion))
	s.upgradeMachine("a", debOf(deploytest.NextVersion))
}

// newSite boots the machines, and gives the workstation a release. Without one, there is a
// fourth member, d, in its place. It returns nil outside of its namespace.
func newSite(t *testing.T, release string) *site {
	form.RequireLong(t)
	harness.NeedsRoot(t)
	if runtime.GOARCH != "amd64" {
		t.Skip("the guides install the package for amd64")
	}

	if !harness.InsideNamespace() { // these need the network
		deploytest.DebianTree(t)
		if release != "" {
			deploytest.BuildPackages(t, suite.Binary(t), release, "deb")
		} else {
			t.Setenv(deploytest.EnvPackages, t.TempDir())
			deploytest.Build(t, suite.Binary(t), os.Getenv(deploytest.EnvPackages), deploytest.CurrentVersion, "deb")
		}
	}
	if !harness.InNamespace(t, suite.Binary(t), 30*time.Minute) {
		return nil
	}

	s := &site{t: t, network: harness.NewNetwork(t, len(memberNames)+1), machines: map[string]*deploytest.Machine{}}
	s.bootMembers()
	if release == "" {
		s.boot("d")
		return s
	}

	s.machines[""] = deploytest.Boot(t, s.network.Hosts[len(memberNames)], "workstation", s.hosts("workstation"))
	s.installProgram(harness.ReleasedBinary(t, release))
	return s
}

func debOf(version string) string {
	return os.Getenv(deploytest.EnvPackages) + "/agentos-" + version + "-linux-amd64.deb"
}

func (s *site) installProgram(binary string) {
	s.machines[""].Receive(binary, "agentos")
	s.machines[""].Run("sudo mv agentos /usr/local/bin")
}

func (s *site) bootMembers() {
	for _, name := range memberNames {
		s.boot(name)
	}
}

// boot starts a new machine with one of the names a to d.
func (s *site) boot(name string) {
	s.machines[name] = deploytest.Boot(s.t, s.network.Hosts[name[0]-'a'], name, s.hosts(name))
}

// hosts returns a machine's /etc/hosts, which has its own name on loopback, as Debian's installer writes it.
func (s *site) hosts(own string) string {
	text := fmt.Sprintf("127.0.0.1 localhost\n127.0.1.1 %s.acme.internal %[1]s\n", own)
	for i, name := range []string{"a", "b", "c", "d"} {
		if name != own {
			text += fmt.Sprintf("%s %s.acme.internal\n", s.network.Hosts[i].Addr, name)
		}
	}
	return text
}

// follow runs each command of a block on the machine that its prompt names. Only scp is imitated.
func (s *site) follow(block string) {
	s.t.Helper()
	for line := range strings.Lines(block) {
		name, command, isCommand := strings.Cut(line, "$ ")
		if !isCommand {
			continue
		}

		args, copies := strings.CutPrefix(command, "scp ")
		if !copies {
			s.machines[name].Run(command)
			continue
		}

		files := strings.Fields(strings.TrimPrefix(args, "-r "))
		last := len(files) - 1
		for i := range last {
			files[i] = s.machines[name].Path(files[i])
		}

		target, dir, _ := strings.Cut(files[last], ".acme.internal:")
		s.machines[target].Receive(append(files[:last], dir)...)
	}
}

// likewise returns commands for the machine a as they are for another machine.
func likewise(block, name string) string {
	return strings.NewReplacer("a$", name+"$", "stk_a", "stk_"+name, "a.acme", name+".acme").Replace(block)
}

func (s *site) install(deb string) {
	for _, name := range memberNames {
		s.machines[name].Receive(deb, guidePackage)
		s.follow(likewise(deploytest.Section(s.t, "../reference/cluster-files.md", "2. Start the nodes", "console"), name))
	}
}

func (s *site) awaitMembers() {
	s.t.Helper()
	s.machines["a"].Await(`agentos cluster status | grep -E '^stk_.* voter +alive '`, "\n", len(memberNames))
}

func (s *site) upgrade(deb string) {
	for _, name := range memberNames {
		s.upgradeMachine(name, deb)
		s.awaitMembers()
	}
}

// upgradeMachine fails if dpkg asks a question, because there is no terminal.
func (s *site) upgradeMachine(name, deb string) {
	s.t.Helper()
	const show = "sudo cat /etc/agentos/node.yaml"
	m := s.machines[name]
	settings := m.Run(show)

	m.Receive(deb, guidePackage)
	s.follow(strings.ReplaceAll(deploytest.Section(s.t, "upgrade.md", "2. Upgrade each node", "console"), "c$", name+"$"))

	if got := m.Run(show); got != settings {
		s.t.Errorf("%s: got the settings\n%s\nwant\n%s", name, got, settings)
	}
}

// restore begins with new machines, and with only the files that the guide says to keep.
func (s *site) restore(deb string) {
	s.bootMembers()
	s.installProgram(suite.Binary(s.t))
	s.machines[""].Run("mv acme/keys/seal.key acme/admin.key acme/ca.fingerprint .; rm -r acme")
	s.follow(deploytest.Section(s.t, "../reference/cluster-files.md", "Restore", "console"))

	prepare, start, _ := strings.Cut(deploytest.Section(s.t, "../reference/cluster-files.md", "2. Start the nodes", "console"), "a$ sudo systemctl")
	for _, name := range memberNames {
		s.machines[name].Receive(deb, guidePackage)
		s.follow(likewise(prepare, name))
	}

	a := s.machines["a"]
	a.Receive(s.machines[""].Path("acme.backup"), "")
	a.Run("sudo install -D --owner agentos acme.backup /mnt/backups")

	page := string(deploytest.Must(os.ReadFile("../../../../docs/how-to/backup.md")))
	s.follow(regexp.MustCompile(`(?m)^a\$ sudo -u agentos agentos restore .*`).FindString(page))
	for _, name := range memberNames {
		s.machines[name].Run("sudo systemctl" + start)
	}

	a.Receive(s.machines[""].Path("admin.key"), "")
	const admin = "export AGENTOS_API_URL=https://127.0.0.1:8424 AGENTOS_KEY_FILE=admin.key AGENTOS_CA_FILE=acme/keys/api.crt; "
	a.Await(admin+"agentos tenants list", "tnt_main", 1)
	a.Await(admin+`agentos cluster status | grep -E '^stk_.* voter +alive '`, "\n", len(memberNames))
}
