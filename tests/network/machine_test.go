package network_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// envLogs names a directory that gets the logs of all nodes.
const envLogs = "AGENTOS_TEST_LOGS"

// prelude gives a shell the machine's own directories, and replaces the commands that need a whole system.
const prelude = `
mount --bind "$HOME/../etc" /etc/agentos
mount --bind "$HOME/../data" /var/lib/agentos
sudo() { "$@"; }
apt() { :; }
scp() {
	local arg args=()
	for arg; do
		[[ $arg != *:* ]] || arg=$HOME/../../${arg%%:*}/home/${arg#*:}
		args+=("$arg")
	done
	cp "${args[@]}"
}
`

// machine is a network namespace with a host name, a home directory, and perhaps a node.
type machine struct {
	w    *world
	org  *organization
	host *harness.Host
	// letter is the machine's name in the manual, and name its host name.
	letter, name string
	home         string
	// node is nil while no node runs.
	node *harness.Process
	// api calls the node from the organisation's workstation, as its tenant.
	api *harness.Client
}

// prepareFileSystem makes the changes that the package would make, in this mount namespace only.
func (w *world) prepareFileSystem() {
	for _, dir := range []string{"/etc", "/var/lib"} {
		layers := w.t.TempDir()
		harness.MountMemory(w.t, layers, "1m")
		w.must(os.Mkdir(layers+"/upper", 0o755))
		w.must(os.Mkdir(layers+"/work", 0o755))

		options := fmt.Sprintf("lowerdir=%s,upperdir=%s/upper,workdir=%[2]s/work", dir, layers)
		w.must(syscall.Mount("overlay", dir, "overlay", 0, options))
		w.must(os.MkdirAll(dir+"/agentos", 0o755))
	}
	w.command("groupadd --force --system agentos")

	w.must(os.RemoveAll("/etc/resolv.conf")) // it may be a link that leads out of the overlay
	servers := fmt.Sprintf("nameserver %s\nnameserver %s\n", nameServerIPs[0], nameServerIPs[1])
	w.must(os.WriteFile("/etc/resolv.conf", []byte(servers), 0o644))

	w.bin = w.t.TempDir()
	w.must(os.Symlink(suite.Binary(w.t), filepath.Join(w.bin, "agentos")))
}

// machine returns the organisation's machine with that letter, and creates it if necessary.
func (o *organization) machine(letter string) *machine {
	w := o.w
	for _, m := range w.machines {
		if m.org == o && m.letter == letter {
			return m
		}
	}

	m := &machine{w: w, org: o, host: w.network.AddHost(w.t), letter: letter, name: letter + "." + o.name + ".internal"}
	w.machines = append(w.machines, m)
	if o.name == "globex" {
		w.network.Partition(m.host) // only the link leads to that switch
	}

	m.home = filepath.Join(o.dir, m.name, "home")
	for _, dir := range []string{"home", "etc", "data"} {
		w.must(os.MkdirAll(filepath.Join(o.dir, m.name, dir), 0o700))
	}

	w.names.addresses.Store(m.name, m.host.Addr)
	w.names.listenOn(m)
	m.sh(`nft 'add table ip faults
		add chain ip faults in { type filter hook input priority 0; }
		add chain ip faults out { type filter hook output priority 0; }'`)
	return m
}

func (m *machine) stackID() string { return "stk_" + m.letter }

func (m *machine) ip() string {
	ip, _ := m.w.names.addresses.Load(m.name)
	return ip.(string)
}

// shell returns the command that runs a script on the machine, in a clean environment.
func (m *machine) shell(script string) []string {
	return []string{
		"ip", "netns", "exec", m.host.Netns,
		"env", "-i", "HOME=" + m.home, "PATH=" + m.w.bin + ":" + os.Getenv("PATH"),
		"bash", "--norc", "-ec", prelude + script,
	}
}

func (m *machine) try(script string) harness.Outcome {
	m.w.t.Helper()
	return harness.Command(m.w.t, 2*bound, m.home, nil, m.shell(script)...)
}

// sh runs a script that must succeed, and returns its output.
func (m *machine) sh(script string) string {
	m.w.t.Helper()

	out := m.try(script)
	if out.Code != 0 {
		m.w.t.Fatalf("%s$ %s\ngot the exit code %d, want 0\n%s%s", m.name, script, out.Code, out.Stdout, out.Stderr)
	}
	return out.Stdout
}

func (m *machine) read(file string) string {
	m.w.t.Helper()

	text, err := os.ReadFile(filepath.Join(m.home, file))
	m.w.must(err)
	return strings.TrimSpace(string(text))
}

func (m *machine) write(file, text string) {
	m.w.t.Helper()
	m.w.must(os.WriteFile(filepath.Join(m.home, file), []byte(text), 0o600))
}

// start starts the node like the systemd unit, or resumes it if it is frozen.
func (m *machine) start() {
	if m.node != nil {
		m.node.Signal(m.w.t, syscall.SIGCONT)
		return
	}
	m.launch("agentos node run --config /etc/agentos/node.yaml")
}

func (m *machine) launch(command string) {
	if dir := os.Getenv(envLogs); dir != "" {
		command += fmt.Sprintf(" 2>>%q", filepath.Join(dir, m.name+".log"))
	}
	m.node = starter.Launch(m.w.t, m.home, nil, m.shell("exec "+command))
}

func (m *machine) stop(signal syscall.Signal) {
	m.node.Signal(m.w.t, signal)
	m.node.Wait(m.w.t, bound)
	m.node = nil
}

// awaitExpulsion waits until the node of a removed member has exited by itself.
func (m *machine) awaitExpulsion() {
	if code := m.node.Wait(m.w.t, bound); code == 0 {
		m.w.t.Fatalf("%s: got the exit code 0 after the removal, want a failure", m.name)
	}
	m.node = nil
}

// cutPower kills the node without letting it close a connection.
func (m *machine) cutPower() {
	m.sh("nft 'add rule ip faults in iif eth0 drop; add rule ip faults out oif eth0 drop'")
	m.stop(syscall.SIGKILL)
}

// drop discards the incoming packets that match an expression of nftables.
func (m *machine) drop(match string) { m.sh("nft 'add rule ip faults in iif eth0 " + match + " drop'") }

func (m *machine) dropNothing() { m.sh("nft flush table ip faults") }

// disconnect drops all packets between two machines.
func disconnect(a, b *machine) {
	a.drop("ip saddr " + b.ip())
	b.drop("ip saddr " + a.ip())
}

// forget drops the packets of the existing connections between two groups of machines, and lets new
// ones pass. It returns the time at which the fault began.
func forget(these, those []*machine) (began time.Time) {
	matches := map[*machine]string{}
	for _, m := range these {
		matches[m] = m.connections(those)
	}
	for _, m := range those {
		matches[m] = m.connections(these)
	}

	began = time.Now()
	for m, match := range matches {
		m.drop(match)
	}
	return began
}

// connections returns an expression for drop that matches the machine's current connections with others.
func (m *machine) connections(others []*machine) string {
	m.w.t.Helper()

	var connections []string
	for line := range strings.Lines(m.sh("ss --no-header --numeric --tcp state established")) {
		fields := strings.Fields(strings.NewReplacer("[::ffff:", "", "]", "").Replace(line))
		_, localPort, _ := strings.Cut(fields[2], ":")
		ip, port, _ := strings.Cut(fields[3], ":")

		for _, other := range others {
			if other.ip() == ip {
				connections = append(connections, ip+" . "+port+" . "+localPort)
			}
		}
	}

	if len(connections) == 0 {
		m.w.t.Fatalf("%s: got no connections to forget, want some", m.name)
	}
	return "ip saddr . tcp sport . tcp dport { " + strings.Join(connections, ", ") + " }"
}

// changeAddress gives the running machine another IP address, and its name too.
func (m *machine) changeAddress(ip string) {
	m.sh(fmt.Sprintf("ip addr del %s/24 dev eth0; ip addr add %s/24 dev eth0", m.ip(), ip))
	m.w.names.addresses.Store(m.name, ip)
}
