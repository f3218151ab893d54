package setup_test

import (
	"fmt"
	"iter"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/harness"
)

// pathPages are the pages in docs/how-to with which the README and the manual begin, in their order.
var pathPages = []string{"install.md", "pair.md", "offers.md", "routes.md", "inspect-peers.md"}

// pathPage returns the part of a page that belongs to the path, and its other tasks.
func pathPage(t *testing.T, name string) (path, rest string) {
	t.Helper()
	page, err := os.ReadFile("../../../docs/how-to/" + name)
	must(t, err)

	end := regexp.MustCompile(`(?m)^\*\*(Next: |This is the end)`).FindIndex(page)
	if end == nil {
		t.Fatalf("%s doesn't say where the path continues", name)
	}
	return string(page[:end[0]]), string(page[end[0]:])
}

// promptedCommands yields each command of a text as "PROMPT COMMAND", with the output that it shows.
func promptedCommands(text string) iter.Seq2[string, string] {
	return harness.ConsoleCommands(regexp.MustCompile(`(?m)^(\w+)\$ `).ReplaceAllString(text, "$$ $1 "))
}

// TestHowTo_Path runs every command of the five pages as written: first the path, and then the other tasks
// of each page. The test supplies only what a reader has: the installed program, host names, systemd, a model
// provider with its key, and a way to pass on tokens, files and fingerprints.
//
// Requirements: N7, P1.
func TestHowTo_Path(t *testing.T) {
	t.Parallel()
	r := newReader(t)

	for _, name := range pathPages {
		path, _ := pathPage(t, name)
		r.follow(path)
	}

	r.prepareOtherTasks()

	// Withdrawing the offer and revoking the peering come last. TestHowTo_Rehearsal has the rest of install.md.
	for _, name := range []string{"inspect-peers.md", "routes.md", "offers.md", "pair.md"} {
		_, rest := pathPage(t, name)
		r.follow(rest)
	}
}

// reader follows the pages on machines that are named by their prompts.
type reader struct {
	t        *testing.T
	machines map[string]*machine
	actual   []string // pairs of a page's example and the test's value
	tokens   string   // the output of acme's "cluster create"
}

func newReader(t *testing.T) *reader {
	a, b, c := newMachine(t, "a"), newMachine(t, "b"), newMachine(t, "c")
	globex := newMachine(t, "g")
	provider := vendors.Start(t, "openai")

	must(t, os.Symlink(a.home+"/invitation", globex.home+"/invitation"))
	must(t, os.Symlink(globex.etc+"/data/trust/ca.crt", a.home+"/globex-ca.crt"))
	for _, m := range []*machine{a, globex} {
		must(t, os.WriteFile(m.home+"/openai.key", []byte(provider.Key), 0o600))
	}

	return &reader{
		t:        t,
		machines: map[string]*machine{"a": a, "b": b, "c": c, "acme": a, "globex": globex},
		actual: []string{
			"a.acme.internal b.acme.internal c.acme.internal", a.host() + " " + b.host() + " " + c.host(),
			"g.globex.example:8421", fmt.Sprint("127.0.0.1:", globex.port+1),
			"g.globex.example", globex.host(),
			"openai.key", "openai.key --url " + provider.URL,

			// These parts of the output differ without root. TestSystemd_SetUp compares them.
			"b.acme.internal", "…", "c.acme.internal", "…", "/etc/agentos", "…", "/.config", "", "8424", "…",
			`"sudo agentos cluster join"`, "…",
		},
	}
}

func (r *reader) follow(text string) {
	for line, shown := range promptedCommands(text) {
		actual := strings.NewReplacer(r.actual...)
		prompt, command, _ := strings.Cut(actual.Replace(line), " ")
		shown = actual.Replace(shown)
		m := r.machines[prompt]

		if command, asRoot := strings.CutPrefix(command, "sudo "); asRoot {
			r.administer(m, strings.TrimSpace(command), shown)
			continue
		}
		r.use(m, command, shown)
	}
}

// administer does what a command with sudo does on a machine with systemd.
func (r *reader) administer(m *machine, command, shown string) {
	var output string

	switch {
	case strings.HasPrefix(command, "apt install "):
		// newMachine has installed the program.
	case command == "systemctl stop agentos":
		m.node.Signal(r.t, syscall.SIGTERM)
		m.node.Wait(r.t, bound)
	case command == "systemctl start agentos":
		m.start()
	case command == "agentos cluster join":
		m.receive(r.tokens)
		output = m.setUp(joinCommand)
	default:
		output = m.setUp(command)
		r.created(m, output)
	}

	if !harness.Shows(output, strings.NewReplacer(r.actual...).Replace(shown)) {
		r.t.Fatalf("%s$ sudo %s\ngot\n%s\nwant\n%s", m.name, command, output, shown)
	}
}

// created notes what a reader copies from the output of "cluster create".
func (r *reader) created(m *machine, output string) {
	example := "14ba…"
	if m == r.machines["acme"] {
		example = "5581…"
		r.tokens = output
	}

	r.actual = append(r.actual, example, fingerprintIn(output))
}

func fingerprintIn(output string) string {
	return regexp.MustCompile(`[0-9a-f]{64}`).FindString(output)
}

// use runs a command once. Only "peers get" is repeated, because its page says that it lags behind.
func (r *reader) use(m *machine, command, shown string) {
	wantCode := 0
	if strings.Contains(shown, "FAILED  ") && strings.Contains(shown, "fix: ") {
		wantCode = 1
	}
	staysLocal := strings.Contains(shown, "run.started") && !strings.Contains(shown, "run.forwarded")

	var out harness.Outcome
	attempt := func() bool {
		out = m.try(command)
		misplaced := staysLocal && strings.Contains(out.Stdout, " at stk_g")
		return out.Code == wantCode && harness.Shows(out.Stdout, shown) && !misplaced
	}

	passed := attempt()
	if !passed && strings.HasPrefix(command, "agentos peers get ") {
		passed = harness.Poll(bound, 300*time.Millisecond, attempt)
	}

	if !passed {
		r.t.Fatalf("%s$ %s\ngot %+v\nwant the exit code %d and\n%s\n%s", m.name, command, out, wantCode, shown, m.log())
	}
	r.t.Logf("%s$ %s%s%s", m.name, command, out.Stdout, out.Stderr)
}

// prepareOtherTasks creates what the other tasks suppose: globex's agent agt_quote, and the peer initech.
func (r *reader) prepareOtherTasks() {
	acme := r.machines["acme"]
	r.machines["globex"].run("echo 'model_ref: tier:fast' | agentos agents put agt_quote --file -")

	initech := newMachine(r.t, "initech")
	initech.write("node.yaml", "builtin_backend: on\n")
	initech.setUp("agentos cluster create --organization initech " + initech.host())

	fingerprint := fingerprintIn(acme.run("agentos peerings create --out for-initech"))
	initech.run("agentos peerings accept --token-file " + acme.home + "/for-initech --expect-fingerprint " + fingerprint)
	initech.run("echo 'model_ref: builtin/echo-1' | agentos agents put agt_summarizer --file -")
	initech.run("agentos offers put agt_summarizer --to acme/tnt_main --per-run 0.03 --repeatable")
}

// TestHowTo_Rehearsal runs the commands with which install.md starts both organisations on one machine.
func TestHowTo_Rehearsal(t *testing.T) {
	t.Parallel()
	m, b, c, g := newMachine(t, "a"), newMachine(t, "b"), newMachine(t, "c"), newMachine(t, "g")
	ports := strings.NewReplacer(
		"9420", fmt.Sprint(m.port), "9430", fmt.Sprint(b.port), "9440", fmt.Sprint(c.port), "9450", fmt.Sprint(g.port),
	)
	_, rest := pathPage(t, "install.md")

	var output string
	for command, shown := range harness.ConsoleCommands(ports.Replace(rest)) {
		if daemon, ok := strings.CutSuffix(command, " &\n"); ok {
			m.launch(daemon)
			continue
		}

		if strings.Contains(command, "# paste the token") {
			command = "echo " + b.receive(output) + " | " + command
		}

		output = m.run(command)
		if !harness.Shows(output, shown) {
			t.Fatalf("$ %s\ngot\n%s\nwant\n%s", command, output, shown)
		}
	}

	m.run("agentos contexts use globex && agentos status", "stk_g")
	m.run("agentos contexts use acme && agentos status", "stk_a", "stk_b")
}
