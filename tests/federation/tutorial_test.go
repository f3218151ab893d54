package federation_test

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// tutorialStep is a command of a tutorial, with the lines of output that the page shows for it.
type tutorialStep struct {
	command, shown string
}

// tutorialSteps returns the commands in the console blocks of a page.
func tutorialSteps(page string) (steps []tutorialStep) {
	for command, shown := range harness.ConsoleCommands(page) {
		steps = append(steps, tutorialStep{command, shown})
	}
	return steps
}

// TestTutorial_SellAnAgent follows the tutorial from an offer to the signed statement.
func TestTutorial_SellAnAgent(t *testing.T) {
	t.Parallel()
	followTutorial(t, "sell-an-agent.md")
}

// TestTutorial_Cluster follows the tutorial that forwards a run and kills a node.
func TestTutorial_Cluster(t *testing.T) {
	t.Parallel()
	followTutorial(t, "cluster.md")
}

// followTutorial runs the commands of a page in docs/tutorials as written, and compares their output
// with the page.
func followTutorial(t *testing.T, name string) {
	page, err := os.ReadFile(filepath.Join("..", "..", "docs", "tutorials", name))
	if err != nil {
		t.Fatal(err)
	}
	steps := tutorialSteps(string(page))
	if want := strings.Count(string(page), "\n$ "); len(steps) != want || want == 0 {
		t.Fatalf("found %d of the page's %d commands", len(steps), want)
	}
	followSteps(t, steps)
}

// followSteps runs commands in an empty directory, and compares their output with what their page shows.
func followSteps(t *testing.T, steps []tutorialStep) {
	d, bin := harness.NewDeployment(t, suite.Binary(t)), t.TempDir()
	if err := os.Symlink(d.Binary, filepath.Join(bin, "agentos")); err != nil {
		t.Fatal(err)
	}
	d.StateDir = filepath.Join(d.Dir, ".agentos")
	env := []string{"PATH=" + bin + ":" + os.Getenv("PATH"), "AGENTOS_BASE_PORT=" + strconv.Itoa(d.BasePort)}
	for _, step := range steps {
		step.command = strings.ReplaceAll(step.command, "localhost:8420", "localhost:"+strconv.Itoa(d.BasePort))
		var out harness.Outcome
		run := func() bool {
			out = harness.Command(t, harness.UpBound, d.Dir, env, "sh", "-c", "exec 2>&1\n"+step.command)
			return out.Code == 0 && harness.Shows(out.Stdout, step.shown)
		}
		ok := run()
		showsDeletion := strings.HasPrefix(step.command, "agentos runs delete") && !strings.Contains(step.command, "--yes-really")
		repeatable := showsDeletion || strings.HasPrefix(step.command, "agentos receipts list") ||
			strings.HasPrefix(step.command, "agentos routes get")
		if !ok && repeatable { // what they show takes a moment
			ok = harness.Poll(bound, 200*time.Millisecond, run)
		}
		if !ok {
			t.Fatalf("$ %sexit code %d, and the output\n%s\nThe page shows\n%s", step.command, out.Code, out.Stdout, step.shown)
		}
	}
}
