package setup_test

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/ports"
)

// machine is a user's home directory, a node's directory, and six ports on loopback.
type machine struct {
	t         *testing.T
	name      string // of its node
	port      int
	home, etc string
	bin       string
	node      *harness.Process
}

func newMachine(t *testing.T, letter string) *machine {
	port, err := ports.Free(6)
	must(t, err)

	m := &machine{t: t, name: "stk_" + letter, port: port, home: t.TempDir(), etc: t.TempDir(), bin: t.TempDir()}
	must(t, os.Symlink(suite.Binary(t), m.bin+"/agentos"))
	return m
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// host returns the argument that names the machine.
func (m *machine) host() string { return fmt.Sprintf("%s=127.0.0.1:%d", m.name, m.port) }

func (m *machine) clusterAddress() string { return fmt.Sprint("127.0.0.1:", m.port+2) }

// env stands in for sudo: AGENTOS_CONFIG is the default of --config.
func (m *machine) env() []string {
	return []string{
		"PATH=" + m.bin + ":" + os.Getenv("PATH"), "XDG_CONFIG_HOME=" + m.home, "SUDO_UID=",
		"ETC=" + m.etc, "AGENTOS_CONFIG=" + m.etc + "/node.yaml",
	}
}

func (m *machine) try(command string) harness.Outcome {
	m.t.Helper()
	return harness.Command(m.t, 2*bound, m.home, m.env(), "sh", "-c", command)
}

// want runs a command, checks its exit code and its output, and returns the output.
func (m *machine) want(code int, command string, texts ...string) string {
	m.t.Helper()
	out := m.try(command)
	output := out.Stdout + out.Stderr

	for _, text := range append(texts, "") {
		if out.Code != code || !strings.Contains(output, text) {
			m.t.Fatalf("%s$ %s\ngot the exit code %d and\n%s\nwant %d and %q\n%s", m.name, command, out.Code, output, code, text, m.log())
		}
	}
	return output
}

func (m *machine) run(command string, texts ...string) string {
	m.t.Helper()
	return m.want(0, command, texts...)
}

func (m *machine) log() string {
	if m.node == nil {
		return ""
	}

	output := m.node.Output()
	return "the node's log ends:\n" + output[max(0, len(output)-2000):]
}

// await repeats a command until it succeeds.
func (m *machine) await(command string) {
	m.t.Helper()
	if !harness.Poll(bound, 300*time.Millisecond, func() bool { return m.try(command).Code == 0 }) {
		m.run(command)
	}
}

func (m *machine) launch(command string) *harness.Process {
	return starter.Launch(m.t, m.home, m.env(), []string{"sh", "-c", "exec " + command})
}

// start does what systemctl does: it starts the node, and waits for its socket.
func (m *machine) start() {
	m.t.Helper()
	m.node = m.launch("agentos node run")
	m.await("agentos admin status --data-dir $ETC/data 2>&1 | grep '^status'")
}

func (m *machine) kill() {
	m.node.Signal(m.t, syscall.SIGKILL)
	m.node.Wait(m.t, bound)
}

// setUp runs a command, starts the node as it says, and repeats it.
func (m *machine) setUp(command string) string {
	m.t.Helper()
	m.run(command, "agentos node run --config")
	m.start()
	return m.run(command, "ready")
}

func createCommand(machines ...*machine) string {
	command := "agentos cluster create --config $ETC/node.yaml --organization acme"
	for _, m := range machines {
		command += " " + m.host()
	}
	return command
}

const joinCommand = "agentos cluster join --config $ETC/node.yaml < token"

// receive saves the machine's token from the output of create or add, and returns it.
func (m *machine) receive(output string) string {
	m.t.Helper()
	match := regexp.MustCompile(fmt.Sprintf(`:%d +(ajn_\S+)`, m.port)).FindStringSubmatch(output)
	if match == nil {
		m.t.Fatalf("got %s, want a token for %s", output, m.host())
	}

	must(m.t, os.WriteFile(m.home+"/token", []byte(match[1]+"\r\n"), 0o600))
	return match[1]
}

// add makes another machine a member.
func (m *machine) add(other *machine, flags string) {
	m.t.Helper()
	other.receive(m.run("agentos cluster add " + other.host() + " " + flags))
	other.setUp(joinCommand)
}

// write writes a file of the node's directory.
func (m *machine) write(name, text string) {
	must(m.t, os.MkdirAll(filepath.Dir(filepath.Join(m.etc, name)), 0o700))
	must(m.t, os.WriteFile(filepath.Join(m.etc, name), []byte(text), 0o600))
}

// files returns the node's directory without its data, by name.
func (m *machine) files() map[string]string {
	all := map[string]string{}
	must(m.t, fs.WalkDir(os.DirFS(m.etc), ".", func(name string, entry fs.DirEntry, err error) error {
		if name == "data" {
			return fs.SkipDir
		}
		if err != nil || !entry.Type().IsRegular() {
			return err
		}

		text, err := os.ReadFile(filepath.Join(m.etc, name))
		all[name] = string(text)
		return err
	}))
	return all
}

// wantSecrets checks that each of the nodes has one valid join secret, and that there is no other.
func (m *machine) wantSecrets(nodes ...*machine) {
	m.t.Helper()
	list := harness.Decode([]byte(m.run("agentos cluster secret list -o json")))

	got := map[any]int{}
	for _, secret := range harness.At(list, "join_secrets").([]any) {
		if !harness.Has(secret, "revoked_at") {
			got[harness.At(secret, "nodes.0")]++
		}
	}

	want := map[any]int{}
	for _, n := range nodes {
		want[n.name] = 1
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		m.t.Errorf("got the valid secrets %v, want %v", got, want)
	}
}

func (m *machine) awaitVoters(count int) {
	m.t.Helper()
	m.await(fmt.Sprintf(`agentos status >status && test $(grep -c ' voter  *alive' status) = %d`, count))
}
