package systemd_test

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/interop/deploy/internal/deploytest"
)

// setUp follows the guides for "cluster create", "cluster add" and "cluster join".
type setUp struct {
	*site
	// tokens are the latest ones that were printed, by machine.
	tokens map[string]string
}

// TestSystemd_SetUp installs three nodes with one command each. It then adds and removes a node, changes
// a setting, replaces the first machine, and restores a backup twice.
//
// Requirements: N7, O8.
func TestSystemd_SetUp(t *testing.T) {
	machines := newSite(t, "")
	if machines == nil {
		return
	}
	s := &setUp{site: machines, tokens: map[string]string{}}

	for _, name := range []string{"a", "b", "c", "d"} {
		s.installOn(name)
	}
	s.refuseWhatTheUnitForbids()
	s.guide("install.md", "2. Create the cluster")
	s.guide("install.md", "4. Check it")
	s.awaitMembers()
	s.checkRights()

	a := s.machines["a"]
	saved := map[string]string{
		"seal.key": a.Run("sudo cat /etc/agentos/keys/seal.key"), "api-ca.pem": a.Run("sudo cat /etc/agentos/api-ca.pem"),
	}

	s.guide("administer.md", "Change a node's settings")
	s.awaitMembers()
	s.guide("members.md", "Add a node")
	s.machines["d"].Run("sudo grep 10.20.0.0/16 /etc/agentos/node.yaml")
	s.removeAndReturn()

	a.PowerOff()
	s.boot("a")
	s.installOn("a")
	s.machines["a"].Run("sudo agentos cluster create --organization acme a.acme.internal b.acme.internal || test $? = 5")
	s.machines["a"].Run("sudo test ! -e /etc/agentos/keys")

	s.write("b", "api-ca.pem", saved["api-ca.pem"])
	s.guide("members.md", "Replace a lost machine")
	s.guide("administer.md", "Get a context on any member")
	s.machines["b"].Await(`agentos status | grep -E '^stk_.* voter +alive '`, "\n", len(memberNames))

	s.restoreTwice(saved)
}

// TestSystemd_RecoverFromLeak follows the section of certificates.md on three machines. No unit restarts,
// and the new files have the rights of those that they replace.
func TestSystemd_RecoverFromLeak(t *testing.T) {
	machines := newSite(t, "")
	if machines == nil {
		return
	}
	s := &setUp{site: machines, tokens: map[string]string{}}

	for _, name := range memberNames {
		s.installOn(name)
	}
	s.guide("install.md", "2. Create the cluster")
	s.awaitMembers()

	const state = `systemctl show --property InvocationID agentos; sudo sh -c 'stat --format "%n %U:%G %a" /etc/agentos/keys/*'`
	before := map[string]string{}
	for _, name := range memberNames {
		before[name] = s.machines[name].Run(state)
		s.machines[name].Run("sudo cp -r /etc/agentos/keys /var/lib/agentos/trust /tmp")
	}

	a := s.machines["a"]
	a.Run("cp -r .config/agentos/acme leaked")
	s.followLeakSection()

	for _, name := range memberNames {
		m := s.machines[name]
		if got := m.Run(state); got != before[name] {
			t.Errorf("%s: got\n%s\nwant\n%s", name, got, before[name])
		}
		m.Run(`sudo sh -ec 'for file in seal.key gossip.key join.secret api.pem; do cmp -s /tmp/keys/$file /etc/agentos/keys/$file && exit 1; done
			! cmp -s /tmp/trust/node.key /var/lib/agentos/trust/node.key'`)
	}

	a.Run("agentos whoami --key-file leaked/tnt_main.key && exit 1 || test $? = 4")
	a.Run("agentos runs list && agentos backup verify acme.backup --seal-key-file new-keys/seal.key")

	a.Run("sudo systemctl restart agentos")
	s.awaitMembers()
}

// followLeakSection runs the commands of acme's machines, and does what the text between them says.
func (s *setUp) followLeakSection() {
	page := string(deploytest.Must(os.ReadFile("../../../../docs/how-to/certificates.md")))
	_, section, _ := strings.Cut(page, "\n## Recover from a leak\n")
	a := s.machines["a"]

	var output string
	for _, line := range regexp.MustCompile(`(?m)^([abc])\$ (.*)$`).FindAllStringSubmatch(section, -1) {
		name, command := line[1], line[2]
		if strings.Contains(command, "keys delete") {
			command = strings.Join(regexp.MustCompile(`agentos keys delete \S+ --tenant \S+`).FindAllString(output, -1), " && ")
		}

		output = s.machines[name].Run(command)
		s.t.Logf("%s$ %s\n%s", name, command, output)

		if strings.Contains(command, "--new") {
			archive := a.Run("tar -c new-keys | base64")
			for _, other := range memberNames[1:] {
				s.machines[other].Run("base64 -d <<'END' | tar -x\n" + archive + "END")
			}
		}
	}
}

// installOn installs the package, and gives the machine a second interface, as a container runtime does.
func (s *setUp) installOn(name string) {
	m := s.machines[name]
	m.Run("[ -e /sys/class/net/other0 ] || " + // a new machine keeps the former one's interfaces
		"sudo sh -ec 'ip link add other0 type veth; ip address add 172.17.0.1/16 dev other0; ip link set other0 up'")

	m.Receive(debOf(deploytest.CurrentVersion), guidePackage)
	s.follow(likewise(deploytest.Section(s.t, "install.md", "1. Install the package", "console"), name))
}

// refuseWhatTheUnitForbids checks that create names the unit's limits before it writes a key.
func (s *setUp) refuseWhatTheUnitForbids() {
	a := s.machines["a"]
	a.Run("sudo cp -p /etc/agentos/node.yaml /tmp/node.yaml")

	for line, remedy := range map[string]string{"api_listen: :443": "CAP_NET_BIND_SERVICE", "data_dir: store": "ReadWritePaths=/etc/agentos/store"} {
		a.Run("echo '" + line + "' | sudo tee /etc/agentos/node.yaml")
		a.Run("! sudo agentos cluster create --organization acme a.acme.internal 2>/tmp/refusal && grep " + remedy + " /tmp/refusal")
		a.Run("sudo test ! -e /etc/agentos/keys")
	}
	a.Run("sudo cp -p /tmp/node.yaml /etc/agentos/node.yaml")
}

func (s *setUp) write(machine, name, text string) {
	s.machines[machine].Run("cat >" + name + " <<'END'\n" + text + "END")
}

func (s *setUp) guide(page, heading string) {
	s.t.Helper()
	s.run(deploytest.Section(s.t, page, heading, "console"))
}

// run runs a block of commands, and compares what they print. It pastes the tokens into a terminal.
func (s *setUp) run(block string) {
	s.t.Helper()
	prompts := regexp.MustCompile(`(?m)^(\w+)\$ `).ReplaceAllString(block, "$$ $1 ")

	for line, shown := range harness.ConsoleCommands("```console\n" + prompts + "```\n") {
		name, command, _ := strings.Cut(strings.TrimSpace(line), " ")
		if command == "sudo agentos cluster join" {
			s.beginJoin(name)
			s.endJoin(name, strings.TrimSpace(shown))
			continue
		}

		output := s.machines[name].Run(command)
		s.t.Logf("%s$ %s\n%s", name, command, output)
		if !harness.Shows(output, strings.ReplaceAll(shown, "5581", "")) {
			s.t.Fatalf("%s$ %s\ngot\n%s\nwant\n%s", name, command, output, shown)
		}

		for _, match := range regexp.MustCompile(`(?m)^(\w+)\.acme\.internal +(ajn_\S+)`).FindAllStringSubmatch(output, -1) {
			s.tokens[match[1]] = match[2]
		}
	}
}

// beginJoin starts "cluster join" on a terminal, and types the token when it asks.
func (s *setUp) beginJoin(name string) {
	s.machines[name].Run(`: >screen; rm -f code
		(until grep -q "^Token.*: " screen; do sleep 0.1; done; echo ` + s.tokens[name] + `; until [ -e code ]; do sleep 0.1; done) 2>/dev/null |
		TERM=xterm script --quiet --flush --command 'sudo agentos cluster join; echo exit=$? >code' screen >/dev/null 2>&1 &`)
}

func (s *setUp) endJoin(name, want string) {
	s.t.Helper()
	m := s.machines[name]
	m.Await("cat screen", "Script done", 1)

	screen := m.Run("cat code screen")
	for _, text := range []string{"exit=0", "1/3 starting", want} {
		if !strings.Contains(screen, text) || strings.Contains(screen, "ajn_") {
			s.t.Fatalf("%s: got %q, want %q and no token", name, screen, text)
		}
	}
}

// checkRights checks who owns the files, and that no secret has reached a log or a home directory.
func (s *setUp) checkRights() {
	const list = "sudo sh -c 'cd /etc/agentos; stat --format \"%n %U:%G %a\" * keys/*'; stat --format '%n %U %a' .config/agentos/acme/*"
	want := `api-ca.pem root:root 600
cluster.id root:root 600
keys root:agentos 750
node.yaml root:agentos 640
keys/api-ca.crt root:agentos 640
keys/api.crt root:agentos 640
keys/api.pem root:agentos 640
keys/gossip.key root:agentos 640
keys/join.secret root:agentos 640
keys/seal.key root:agentos 640
.config/agentos/acme/admin.key ann 600
.config/agentos/acme/api-ca.crt ann 644
.config/agentos/acme/api-urls ann 600
.config/agentos/acme/api.crt ann 644
.config/agentos/acme/owner.key ann 600
.config/agentos/acme/tnt_main.key ann 600
`
	if got := s.machines["a"].Run(list); got != want {
		s.t.Errorf("got\n%s\nwant\n%s", got, want)
	}

	for _, name := range memberNames {
		s.machines[name].Run(`sudo sh -ec 'journalctl >/tmp/log
			grep -r -e ajn_ey -f /etc/agentos/keys/seal.key /tmp/log /home /root /var/lib/agentos || test $? = 1'`)
		s.machines[name].Run("systemctl is-enabled agentos")
	}
	s.machines["b"].Run("agentos cluster add x.acme.internal || test $? = 4")
}

// removeAndReturn removes d, which then waits in vain with its files until it gets a new token.
func (s *setUp) removeAndReturn() {
	remove := strings.ReplaceAll(deploytest.Section(s.t, "members.md", "Replace or remove a node", "console"), "stk_c", "stk_d")
	s.run(remove)

	d := s.machines["d"]
	s.wipe("d")
	d.Run("sudo systemctl start agentos")
	d.Await("sudo agentos admin status --data-dir /var/lib/agentos | grep 'was revoked'", "\n", 1)

	s.guide("members.md", "Add a node")
	s.run(remove)
	d.PowerOff()
	s.awaitMembers()
}

// wipe stops a node, and empties its data directory.
func (s *setUp) wipe(name string) {
	s.machines[name].Run("sudo systemctl stop agentos; sudo find /var/lib/agentos -mindepth 1 -delete")
}

// restoreTwice restores a backup on a machine that has kept its files, and on a fresh one. Each time, two
// machines then join at once.
func (s *setUp) restoreTwice(saved map[string]string) {
	b := s.machines["b"]
	b.Run("agentos backup --out acme.backup")

	page := string(deploytest.Must(os.ReadFile("../../../../docs/how-to/backup.md")))
	_, section, _ := strings.Cut(page, "\n## Restore\n")
	blocks := regexp.MustCompile("(?s)```console\n(.*?)```").FindAllStringSubmatch(section, 3)

	for _, fresh := range []bool{false, true} {
		for _, name := range memberNames {
			s.wipe(name)
		}

		if fresh {
			s.machines["a"].PowerOff()
			s.boot("a")
			s.installOn("a")
			s.write("a", "seal.key", saved["seal.key"])
		}

		a := s.machines["a"]
		s.write("a", "api-ca.pem", saved["api-ca.pem"])
		add := "a$ sudo agentos cluster add b.acme.internal c.acme.internal"
		if fresh {
			s.run(blocks[0][1])
		} else {
			add += " --api-ca api-ca.pem"
		}

		a.Receive(b.Path("acme.backup"), "")
		a.Run("sudo install -D --owner agentos acme.backup /mnt/backups")
		s.run(blocks[1][1] + blocks[2][1] + add + "\n")

		s.beginJoin("b")
		s.beginJoin("c")
		s.endJoin("b", "stk_b is ready")
		s.endJoin("c", "stk_c is ready")
		s.awaitMembers()
		b.Await("agentos tenants list", "tnt_main", 1)
	}
}
