package deploy_test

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
)

// guidePackage is the name under which the guides install the deb.
const guidePackage = "agentos-1.02.0-dev-linux-amd64.deb"

var memberNames = []string{"a", "b", "c"}

// site has a workstation, whose name is "", and the machines of memberNames.
type site struct {
	t        *testing.T
	network  *harness.Network
	machines map[string]*booted
}

// TestSystemd_Guides follows the guides on machines that run systemd. It installs the latest release,
// upgrades it, recovers from a lost quorum as root, loses every machine, and restores on new ones.
//
// Requirements: N7, O8.
func TestSystemd_Guides(t *testing.T) {
	s := newSite(t, harness.LatestRelease)
	if s == nil {
		return
	}

	s.machines[""].run("cat >acme.yaml <<EOF\n" + section(t, "install.md", "1. Describe the cluster", "yaml") + "EOF")
	s.follow(section(t, "install.md", "1. Describe the cluster", "console"))
	s.install(debOf(releasedVersion))
	s.follow(section(t, "install.md", "3. Create the cluster", "console"))
	s.follow(section(t, "install.md", "4. Check it", "console"))
	s.awaitMembers()

	s.upgrade(debOf(currentVersion))
	s.upgrade(debOf(nextVersion))

	// Each machine has its own name on loopback, which gossip must not advertise.
	s.machines["a"].await("agentos peers list | grep -E 'stk_[bc]' | grep -v unreachable", "\n", 2)

	s.machines["a"].run("agentos backup --out acme.backup")
	s.machines[""].receive(s.machines["a"].path("acme.backup"), "")

	s.machines["b"].powerOff()
	s.machines["c"].powerOff()
	s.machines["a"].run("sudo systemctl restart agentos") // it must not wait for a quorum

	recovery := section(t, "recover.md", "No quorum", "console")
	s.follow(strings.NewReplacer("b$", "a$", "sudo -u agentos", "sudo").Replace(recovery))
	s.machines["a"].await("agentos tenants list", "tnt_main", 1)

	s.machines["a"].powerOff()
	s.restore(debOf(currentVersion))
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
	m.receive(debOf(releasedVersion), guidePackage)
	m.run("sudo dpkg -i " + guidePackage)
	m.run("echo 'init: true' | sudo tee -a /etc/agentos/node.yaml; sudo systemctl enable --now agentos")

	s.upgradeMachine("a", debOf(currentVersion))
	s.upgradeMachine("a", debOf(nextVersion))
}

// newSite boots the machines, and gives the workstation a release. It returns nil outside of its namespace.
func newSite(t *testing.T, release string) *site {
	form.RequireLong(t)
	harness.NeedsRoot(t)
	if runtime.GOARCH != "amd64" {
		t.Skip("the guides install the package for amd64")
	}

	if !harness.InsideNamespace() { // these need the network
		debianTree(t)
		buildPackages(t, release, "deb")
	}
	if !harness.InNamespace(t, suite.Binary(t), 30*time.Minute) {
		return nil
	}

	s := &site{t: t, network: harness.NewNetwork(t, len(memberNames)+1), machines: map[string]*booted{}}
	s.machines[""] = boot(t, s.network.Hosts[len(memberNames)], "workstation", s.hosts("workstation"))
	s.installProgram(harness.ReleasedBinary(t, release))
	s.bootMembers()
	return s
}

// The versions of the packages. The first has a release, and the others have the binary under test.
const (
	releasedVersion = "1.1.0"
	currentVersion  = "1.2.0"
	nextVersion     = "1.2.1"
)

// envPackages tells the test inside its namespace where the packages are.
const envPackages = "TEST_PACKAGES"

func buildPackages(t *testing.T, release, format string) {
	dir := t.TempDir()
	t.Setenv(envPackages, dir)

	buildFrom(t, harness.Checkout(t, release), harness.ReleasedBinary(t, release), dir, releasedVersion, format)
	build(t, dir, currentVersion, format)
	build(t, dir, nextVersion, format)
}

func debOf(version string) string {
	return os.Getenv(envPackages) + "/agentos-" + version + "-linux-amd64.deb"
}

func (s *site) installProgram(binary string) {
	s.machines[""].receive(binary, "agentos")
	s.machines[""].run("sudo mv agentos /usr/local/bin")
}

func (s *site) bootMembers() {
	for i, name := range memberNames {
		s.machines[name] = boot(s.t, s.network.Hosts[i], name, s.hosts(name))
	}
}

// hosts returns a machine's /etc/hosts, which has its own name on loopback, as Debian's installer writes it.
func (s *site) hosts(own string) string {
	text := fmt.Sprintf("127.0.0.1 localhost\n127.0.1.1 %s.acme.internal %[1]s\n", own)
	for i, name := range memberNames {
		if name != own {
			text += fmt.Sprintf("%s %s.acme.internal\n", s.network.Hosts[i].Addr, name)
		}
	}
	return text
}

// section returns the first block of a language after a heading of a guide, which is a regular expression.
func section(t *testing.T, guide, heading, language string) string {
	t.Helper()
	page := string(must(os.ReadFile("../../../docs/how-to/" + guide)))
	block := regexp.MustCompile("(?s)\n## " + heading + "\\b.*?```" + language + "\n(.*?)```").FindStringSubmatch(page)
	if block == nil {
		t.Fatalf("%s has no %s block under %q", guide, language, heading)
	}
	return block[1]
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
			s.machines[name].run(command)
			continue
		}

		files := strings.Fields(strings.TrimPrefix(args, "-r "))
		last := len(files) - 1
		for i := range last {
			files[i] = s.machines[name].path(files[i])
		}

		target, dir, _ := strings.Cut(files[last], ".acme.internal:")
		s.machines[target].receive(append(files[:last], dir)...)
	}
}

// likewise returns commands for the machine a as they are for another machine.
func likewise(block, name string) string {
	return strings.NewReplacer("a$", name+"$", "stk_a", "stk_"+name, "a.acme", name+".acme").Replace(block)
}

func (s *site) install(deb string) {
	for _, name := range memberNames {
		s.machines[name].receive(deb, guidePackage)
		s.follow(likewise(section(s.t, "install.md", "2. Start the nodes", "console"), name))
	}
}

func (s *site) awaitMembers() {
	s.t.Helper()
	s.machines["a"].await(`agentos cluster status | grep -E '^stk_.* voter +alive '`, "\n", len(memberNames))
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
	settings := m.run(show)

	m.receive(deb, guidePackage)
	s.follow(strings.ReplaceAll(section(s.t, "upgrade.md", "2. Upgrade each node", "console"), "c$", name+"$"))

	if got := m.run(show); got != settings {
		s.t.Errorf("%s: got the settings\n%s\nwant\n%s", name, got, settings)
	}
}

// restore begins with new machines, and with only the files that the guide says to keep.
func (s *site) restore(deb string) {
	s.bootMembers()
	s.installProgram(suite.Binary(s.t))
	s.machines[""].run("mv acme/keys/seal.key acme/admin.key acme/ca.fingerprint .; rm -r acme")
	s.follow(section(s.t, "backup.md", "Restore", "console"))

	prepare, start, _ := strings.Cut(section(s.t, "install.md", "2. Start the nodes", "console"), "a$ sudo systemctl")
	for _, name := range memberNames {
		s.machines[name].receive(deb, guidePackage)
		s.follow(likewise(prepare, name))
	}

	a := s.machines["a"]
	a.receive(s.machines[""].path("acme.backup"), "")
	a.run("sudo install -D --owner agentos acme.backup /mnt/backups")

	page := string(must(os.ReadFile("../../../docs/how-to/backup.md")))
	s.follow(regexp.MustCompile(`(?m)^a\$ sudo -u agentos agentos restore .*`).FindString(page))
	for _, name := range memberNames {
		s.machines[name].run("sudo systemctl" + start)
	}

	a.receive(s.machines[""].path("admin.key"), "")
	const admin = "export AGENTOS_API_URL=https://127.0.0.1:8424 AGENTOS_KEY_FILE=admin.key AGENTOS_CA_FILE=acme/keys/api.crt; "
	a.await(admin+"agentos tenants list", "tnt_main", 1)
	a.await(admin+`agentos cluster status | grep -E '^stk_.* voter +alive '`, "\n", len(memberNames))
}
