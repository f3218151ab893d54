// Package mcpconformance_test runs the conformance suite of the Model Context Protocol against nodes,
// as its client and as its server. As a client, testdata/client.sh drives a node through the command line.
package mcpconformance_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

var suite = harness.Suite{Target: "make faults PART=interop/mcpconformance"}

func TestMain(m *testing.M) { os.Exit(suite.Run(m)) }

const (
	bound = 5 * time.Minute

	scenarios, minPassed = 26, 22
	// unsupported is the scenario that has to fail; docs/reference/runs.md gives the reason.
	unsupported = "auth/cross-app-access-complete-flow"
)

// check is one entry of a scenario's checks.json.
type check struct {
	ID, Status, Description, ErrorMessage string
	Details                               json.RawMessage
}

// late reports whether c only complains that a reconnection came late, as it does on a busy machine.
func (c check) late() bool {
	var timing struct{ SlightlyLate bool }
	return c.ID == "client-sse-retry-timing" && json.Unmarshal(c.Details, &timing) == nil && timing.SlightlyLate
}

// TestClientScenarios requires every scenario but one to pass without a warning.
//
// Requirements: A4.
func TestClientScenarios(t *testing.T) {
	harness.Needs(t, "npm", "node", "curl", "jq", "flock")
	dir := install(t) // first outside the namespace, where npm reaches its registry
	if !harness.InNamespace(t, suite.Binary(t), 2*bound) {
		return
	}
	cleanEnvironment(t, dir)
	d := harness.Up(t, suite.Binary(t))
	d.Admin(t).Want(t, 200, "PUT", "/v1/admin/tenants/tnt_demo/quotas", harness.JSON(`{"quota_config":{
		"runs":{"max_concurrent_runs":null,"run_create_qps":null,"run_create_burst":null}}}`))
	out := harness.Command(t, bound, dir, []string{"AGENTOS=" + d.Binary, "STATE_DIR=" + d.StateDir},
		"node", "node_modules/@modelcontextprotocol/conformance/dist/index.js", "client",
		"--suite", "all", "--command", "./client.sh", "--timeout", fmt.Sprint(bound.Milliseconds()), "--output-dir", "results")

	files, _ := filepath.Glob(filepath.Join(dir, "results", "*", "checks.json"))
	nested, _ := filepath.Glob(filepath.Join(dir, "results", "auth", "*", "checks.json"))
	if files = append(files, nested...); len(files) != scenarios {
		t.Fatalf("%d scenarios have results, want %d:\n%s\n%s", len(files), scenarios, out.Stdout, out.Stderr)
	}
	passed, named := 0, regexp.MustCompile(`/results/(.*)-\d{4}-\d\d-\d\dT`)
	for _, file := range files {
		if judge(t, named.FindStringSubmatch(file)[1], filepath.Dir(file)) {
			passed++
		}
	}
	if t.Logf("%d of %d scenarios pass", passed, scenarios); passed < minPassed {
		t.Errorf("fewer than %d scenarios pass:\n%s", minPassed, out.Stdout)
	}
}

// judge reports whether a scenario has passed, and fails the test if that isn't as documented.
func judge(t *testing.T, scenario, dir string) bool {
	var checks []check
	if err := json.Unmarshal([]byte(read(t, dir, "checks.json")), &checks); err != nil {
		t.Fatal(err)
	}
	var problems []string
	late := false
	for _, c := range checks {
		if c.late() {
			late = true
			t.Log(c.ErrorMessage)
		} else if c.Status == "FAILURE" || c.Status == "WARNING" {
			problems = append(problems, c.ID+": "+c.Description+" "+c.ErrorMessage)
		}
	}
	// The suite's summary ignores how the client has ended.
	refusal := map[string]string{
		"auth/resource-mismatch": "does not match the server's URL", "auth/scope-retry-limit": "requires the OAuth scopes",
	}[scenario]
	stderr := read(t, dir, "stderr.txt")
	if refusal != "" && !strings.Contains(stderr, refusal) {
		problems = append(problems, "the client doesn't say: "+refusal)
	} else if refusal == "" && !strings.HasSuffix(read(t, dir, "stdout.txt"), "done\n") {
		problems = append(problems, "the client has failed")
	}
	if passed := len(problems) == 0; passed == (scenario == unsupported) {
		t.Errorf("%s: passed is %v\n%s\n%s", scenario, passed, strings.Join(problems, "\n"), stderr)
	}
	return len(problems) == 0 && !late
}

func read(t *testing.T, dir, name string) string {
	raw, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(raw)
}

// install returns a directory with the files of testdata and the npm packages.
func install(t *testing.T) string {
	dir := harness.NodeModules(t, ".")
	if err := os.CopyFS(dir, os.DirFS("testdata")); err != nil {
		t.Fatal(err)
	}
	return dir
}

// cleanEnvironment removes proxies, credentials and settings, and puts dir's browser on the path.
func cleanEnvironment(t *testing.T, dir string) {
	for _, entry := range os.Environ() {
		name, _, _ := strings.Cut(entry, "=")
		if name != "PATH" && name != "TMPDIR" && !strings.HasPrefix(name, "AGENTOS_TEST_") {
			t.Setenv(name, "") // restores it afterwards
			_ = os.Unsetenv(name)
		}
	}
	t.Setenv("HOME", dir)
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
}
