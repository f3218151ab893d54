package monitoring_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// terminal runs a reader's commands in one directory, with a clean environment.
type terminal struct{ dir, bin string }

// run runs a command that must succeed, and returns all that it has printed.
func (term terminal) run(t *testing.T, command string) string {
	t.Helper()
	out := harness.Command(t, bound, term.dir, nil,
		"env", "-i", "HOME="+term.dir, "PATH="+term.bin+":"+os.Getenv("PATH"), "sh", "-c", "exec 2>&1\n"+command)
	if out.Code != 0 {
		t.Fatalf("$ %s\ngot exit code %d, want 0\n%s", command, out.Code, out.Stdout)
	}
	return out.Stdout
}

// follow runs each command of a text once, and compares its output with the text.
func (term terminal) follow(t *testing.T, text string) {
	t.Helper()
	count := 0
	for command, shown := range harness.ConsoleCommands(text) {
		count++
		if got := term.run(t, command); !harness.Shows(got, shown) {
			t.Errorf("$ %sgot\n%s\nwant\n%s", command, got, shown)
		}
	}

	if want := strings.Count(text, "\n$ "); count != want || want == 0 {
		t.Fatalf("ran %d commands, want %d and at least one", count, want)
	}
}

// checkSilenced checks the names of the alerts that Alertmanager has silences for.
func checkSilenced(t *testing.T, want ...string) {
	t.Helper()
	var silences []struct {
		Matchers []struct{ Value string }
	}
	a := harness.NewClient(tutorialAlertmanager, "").Want(t, 200, "GET", "/api/v2/silences", nil)
	if err := json.Unmarshal(a.Body, &silences); err != nil {
		t.Fatal(err)
	}

	var got []string
	for _, silence := range silences {
		for _, matcher := range silence.Matchers {
			got = append(got, matcher.Value)
		}
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Errorf("silenced alerts: got %q, want %q", got, want)
	}
}

const tutorialAlertmanager = "http://127.0.0.1:7093"

// TestTutorial_HandleAlerts runs the tutorial as written, with two production nodes and a real
// Alertmanager. Before the clean-up, it checks what the page says but doesn't show.
func TestTutorial_HandleAlerts(t *testing.T) {
	harness.Needs(t, "prometheus-alertmanager", "amtool", "node", "jq")
	if !harness.InNamespace(t, suite.Binary(t), 5*time.Minute) {
		return
	}

	term := terminal{dir: t.TempDir(), bin: t.TempDir()}
	if err := os.Symlink(suite.Binary(t), filepath.Join(term.bin, "agentos")); err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(term.dir, "model.mjs"), file(t, "docs/examples/alerts/model.mjs"))
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(term.run(t, "tail -n 5 *.log"))
		}
	})

	steps, cleanUp, _ := strings.Cut(file(t, "docs/tutorials/handle-alerts.md"), ". Clean up\n")
	term.follow(t, steps)

	// The tutorial has saved the id of each run in a file.
	getRun := func(t *testing.T, idFile string) harness.Answer {
		return harness.Answer{Body: []byte(term.run(t, "agentos runs get --output json $(cat "+idFile+")"))}
	}

	t.Run("the run quotes its alert", func(t *testing.T) {
		got := getRun(t, "known").Str("run.input.text")
		for _, want := range []string{"Handle this notification", `"alertname":"BackupRunning"`, `"instance":"10.0.0.7"`} {
			if !strings.Contains(got, want) {
				t.Errorf("input: got %q, want %q in it", got, want)
			}
		}
	})

	t.Run("the partner makes the diagnosis", func(t *testing.T) {
		if got := getRun(t, "known").Str("run.children.0.organization"); !strings.HasPrefix(got, "globex") {
			t.Errorf("organisation of the child run: got %q, want globex", got)
		}
	})

	t.Run("only the resolution joins the conversation", func(t *testing.T) {
		want := getRun(t, "other").Str("run.conversation_id")
		if got := getRun(t, "resolution").Str("run.conversation_id"); got != want {
			t.Errorf("conversation of the resolution: got %q, want %q", got, want)
		}
		if got := getRun(t, "known").Str("run.conversation_id"); got == want {
			t.Errorf("conversation of another alert: got %q, want a different conversation", got)
		}
	})

	t.Run("a similar alert is silenced only after approval", func(t *testing.T) {
		term.run(t, "amtool --alertmanager.url "+tutorialAlertmanager+" alert add alertname=BackupRunningLate instance=db")
		term.run(t, "until agentos calls list --needs approval | grep -o 'run_[^ ]*' >similar; do sleep 0.5; done")
		checkSilenced(t, "BackupRunning")

		term.run(t, "agentos calls approve $(cat similar) && agentos runs watch $(cat similar)")
		checkSilenced(t, "BackupRunning", "BackupRunningLate")
	})

	term.follow(t, cleanUp)
	if !harness.Poll(bound, 200*time.Millisecond, func() bool { return len(harness.Holders(term.dir)) == 0 }) {
		t.Errorf("processes after the clean-up: got %v, want none", harness.Holders(term.dir))
	}
}
