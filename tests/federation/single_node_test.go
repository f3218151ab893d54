package federation_test

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/ports"
)

// TestHowTo_SingleNode takes two production companies from empty directories to a priced run, with "up"
// for the set-up. Every command runs once, without a pause. The test supplies only what a reader has:
// host names, a model provider with its key, and a way to pass on the invitation and the fingerprint.
func TestHowTo_SingleNode(t *testing.T) {
	t.Parallel()
	steps := slices.Concat(
		sectionSteps(t, "../reference/cluster-files.md", "A single node"),
		sectionSteps(t, "single-node.md", "Sell a run"),
	)
	if len(steps) != 13 {
		t.Fatalf("got %d commands, want 13", len(steps))
	}

	port, err := ports.Free(12)
	if err != nil {
		t.Fatal(err)
	}
	bin, provider := t.TempDir(), vendors.Start(t, "openai")
	home := map[string]string{"acme": t.TempDir(), "globex": t.TempDir()}
	if err := errors.Join(
		os.Symlink(suite.Binary(t), bin+"/agentos"),
		os.Symlink(home["acme"]+"/invitation", home["globex"]+"/invitation"),
		os.WriteFile(home["globex"]+"/openai.key", []byte(provider.Key), 0o600),
	); err != nil {
		t.Fatal(err)
	}
	actual := []string{
		"agents.acme.example", fmt.Sprint("127.0.0.1:", port), "agents.globex.example", fmt.Sprint("127.0.0.1:", port+6),
		"openai.key", "openai.key --url " + provider.URL,
	}
	run := func(step tutorialStep) string {
		t.Helper()
		company, command, _ := strings.Cut(strings.NewReplacer(actual...).Replace(step.command), " ")
		env := []string{"PATH=" + bin + ":" + os.Getenv("PATH"), "XDG_CONFIG_HOME=" + home[company]}
		if daemon, ok := strings.CutSuffix(command, "&\n"); ok {
			starter.Launch(t, home[company], env, []string{"sh", "-c", "exec " + daemon})
			return ""
		}
		out := harness.Command(t, harness.UpBound, home[company], env, "sh", "-c", command)
		if out.Code != 0 || !harness.Shows(out.Stdout, strings.ReplaceAll(step.shown, "5581", "")) {
			t.Fatalf("%s$ %s\n%+v\nwant\n%s", company, command, out, step.shown)
		}
		t.Logf("%s$ %s\n%s%s", company, strings.TrimSpace(command), out.Stdout, out.Stderr)
		return out.Stdout
	}
	for _, step := range steps {
		if out := run(step); strings.Contains(step.shown, "5581…") {
			actual = append(actual, "5581…", regexp.MustCompile(`[0-9a-f]{64}`).FindString(out))
		}
	}
	run(tutorialStep{"acme agentos runs list -o yaml", "cost_usd: 0.25"})
	run(tutorialStep{"acme agentos status", "stk_1 (leader) voter alive …"})
	run(tutorialStep{"globex agentos grants list", "acme/tnt_main tnt_main …agents=agt_proofreader…"})
	run(tutorialStep{
		"globex ! agentos runs retry $(agentos runs list | grep -o '^run_[^ ]*') 2>&1", "…only the organisation that forwarded it can retry it…",
	})
	run(tutorialStep{"globex ! agentos models delete openai --if-unused 2>&1", "…used by agent agt_proofreader…"})
	run(tutorialStep{"globex agentos agents delete agt_proofreader 2>&1", "…still used by offer ofr_…"})

	// Another up issues no second key, and never replaces the cluster file.
	keys := tutorialStep{command: "acme agentos keys list --tenant tnt_main"}
	before := run(keys)
	if run(steps[0]); run(keys) != before {
		t.Error("another up has changed the tenant's keys")
	}
	run(tutorialStep{"acme ! agentos up --mode prod --organization acme --host 127.0.0.1:1 2>&1", "…a different cluster"})
}
