package monitoring_test

import (
	"crypto/rand"
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// githubEvent is an example of @octokit/webhooks-examples, signed by @octokit/webhooks-methods.
type githubEvent struct {
	Name, Body, Signature string
	Action, Sender        string
}

func githubEvents(t *testing.T, modules string) (events []githubEvent) {
	t.Helper()
	script := write(t, filepath.Join(modules, "github.mjs"), file(t, "tests/interop/monitoring/testdata/github.mjs"))
	out := harness.Command(t, bound, modules, nil, "env", "-i", "PATH="+os.Getenv("PATH"), "node", script, hookSecret)
	if err := json.Unmarshal([]byte(out.Stdout), &events); err != nil {
		t.Fatalf("github.mjs: %v\n%s", err, out.Stderr)
	}

	if len(events) != 329 {
		t.Fatalf("got %d examples, want 329", len(events))
	}
	return events
}

// testGitHub sends all of GitHub's examples to triggers with different conditions.
func (c *triggerCluster) testGitHub(t *testing.T, modules string) {
	events := githubEvents(t, modules)
	for _, test := range []struct {
		name, when string
		selects    func(githubEvent) bool
	}{
		{
			name:    "opened",
			when:    `{"required":["action"],"properties":{"action":{"const":"opened"}}}`,
			selects: func(e githubEvent) bool { return e.Action == "opened" },
		},
		{
			name: "others",
			when: `{"required":["sender"],"properties":{"sender":{"type":"object","required":["login"],
				"properties":{"login":{"type":"string","not":{"const":"Codertocat"}}}}}}`,
			selects: func(e githubEvent) bool { return e.Sender != "" && e.Sender != "Codertocat" },
		},
		{name: "all", when: "null", selects: func(githubEvent) bool { return true }},
	} {
		t.Run(test.name, func(t *testing.T) {
			c.putAgent(t, test.name)
			c.putTrigger(t, test.name, harness.JSON(
				`{"verify":"github","secret":%q,"when":%s,"max_per_hour":500}`, hookSecret, test.when))
			c.checkSelected(t, test.name, events, test.selects)
		})
	}
}

// checkSelected sends the events to the nodes in turn. Each selected body must start one run.
func (c *triggerCluster) checkSelected(t *testing.T, name string, events []githubEvent, selects func(githubEvent) bool) {
	runIDs := map[string]string{} // by body, because some examples are identical
	for i, e := range events {
		a := c.senders[i%len(c.senders)].Do(t, "POST", c.hook(name), e.Body,
			"X-Hub-Signature-256", e.Signature, "X-GitHub-Event", e.Name, "X-GitHub-Delivery", rand.Text())

		want := 204
		if selects(e) && e.Name != "ping" {
			want = 202
		}
		if a.Status != want {
			t.Fatalf("example %d (%s %s): got %d %s, want %d", i, e.Name, e.Action, a.Status, a.Body, want)
		}
		if want == 204 {
			continue
		}

		runIDs[e.Body] = a.Str("run_id")
		if got := c.completedInput(t, a.Str("run_id")); got != "Handle this.\n\n"+e.Body {
			t.Errorf("example %d: got the input %.200q, want the stored text and %.200q", i, got, e.Body)
		}
	}

	want := slices.Sorted(maps.Values(runIDs))
	if got := c.runs(t, name); !slices.Equal(got, want) || len(got) == 0 {
		t.Errorf("runs: got %v, want %v and at least one", got, want)
	}
	t.Logf("%d examples started %d runs", len(events), len(want))
}
