package setup_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/harness"
)

// TestHowTo_TwoCompanies runs the nine commands of single-node.md. The test supplies only what a reader
// has: host names, systemd, a model provider with its key, and a way to pass on the invitation and the
// fingerprint. The seller then grows to three nodes while it sells runs.
func TestHowTo_TwoCompanies(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../../docs/how-to/single-node.md")
	must(t, err)

	acme, globex := newMachine(t, "acme"), newMachine(t, "globex")
	provider := vendors.Start(t, "openai")
	must(t, os.Symlink(acme.home+"/invitation", globex.home+"/invitation"))
	must(t, os.WriteFile(globex.home+"/openai.key", []byte(provider.Key), 0o600))

	actual := []string{
		"agents.acme.example", acme.host(), "agents.globex.example", globex.host(), "openai.key", "openai.key --url " + provider.URL,
	}
	commands := 0

	for line, shown := range promptedCommands(string(page)) {
		commands++
		company, command, _ := strings.Cut(strings.NewReplacer(actual...).Replace(line), " ")
		m := map[string]*machine{"acme": acme, "globex": globex}[company]

		run := func(command string) string { return m.run(command) }
		command, asRoot := strings.CutPrefix(command, "sudo ")
		if asRoot {
			run = m.setUp
		}

		output := run(command)
		if !harness.Shows(output, strings.ReplaceAll(shown, "5581", "")) {
			t.Fatalf("%s$ %s\ngot\n%s\nwant\n%s", company, command, output, shown)
		}
		if strings.Contains(shown, "5581…") {
			actual = append(actual, "5581…", fingerprintIn(output))
		}
	}
	if commands != 9 {
		t.Errorf("got %d commands, want 9", commands)
	}
	acme.await("agentos receipts list -o json | grep signature")

	load := acme.launch(`sh -ec 'until [ -e stop ]; do agentos runs create --agent agt_proofreader --text Hi --watch; sleep 0.2; done'`)
	globex.add(newMachine(t, "b"), "")
	globex.add(newMachine(t, "c"), "")
	globex.awaitVoters(3)

	acme.await("agentos peers get globex | grep 'stk_c  *usable'")
	acme.run("touch stop")
	code := load.Wait(t, bound)

	completed := strings.Count(load.Output(), "run.completed")
	if code != 0 || completed == 0 {
		t.Fatalf("got the exit code %d after %d runs, want 0\n%s", code, completed, load.Output())
	}
	acme.run(fmt.Sprintf("test $(agentos runs list --all | grep -c completed) = %d", completed+1))
	t.Logf("%d runs completed during the growth", completed)
}
