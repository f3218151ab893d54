package released_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// stored lists commands that print stored data, which an upgrade leaves as it was.
var stored = []string{
	"agents get agt_mine", "agents list", "tools get tool.weather", "tools list", "memory get notes first", "rulesets get pol_mine", "rulesets list",
	"tenants get tnt_mine", "tenants list", "tenants quotas tnt_demo", "keys list", "routes list", "routes get rte_globex_summarizer", "peerings list",
	"runs list", "runs list --org globex", "agents list --org globex", "audit list", "models list", "models prices",
}

// computed lists commands that print the present state, of which only the members must stay.
var computed = []string{
	"status", "version", "cluster status", "cluster members", "peers list", "peers get stk_globex_node_01", "routes explain --agent agt_globex_summarizer_v1", "usage",
	"memory search notes --query monday", "rulesets check --text ann@example.com", "models chat --text hello", "audit verify", "node config --print",
}

// upgrade lets today's binary continue a deployment of a release: two organisations with data of every kind and with
// unfinished runs. acme is upgraded first and works with a globex that isn't, then globex follows.
func upgrade(t *testing.T, r release) {
	d := harness.NewDeployment(t, r.binary)
	d.Shape = []string{"--orgs", "2", "--nodes", "1"}
	d.Up(t)
	fill(t, d)
	before, measured := outputs(t, d), metrics(t, d)
	user := d.Client(d.Key(t, "tnt_demo", "tenant_user"))
	unfinished := []string{start(t, user, "agt_mine"), start(t, user, "agt_globex_summarizer_v1")}

	for i, organization := range d.Access.Organizations {
		d.KillNode(t, organization.Nodes[0])
		d.Binary = suite.Binary(t)
		d.Up(t)
		d.Binary = []string{r.binary, suite.Binary(t)}[i] // the released command line works with an upgraded node, too
		for command, after := range outputs(t, d) {
			for _, what := range lost(before[command], after, command, slices.Contains(stored, command)) {
				t.Errorf("after the upgrade of %s, %s prints something else, or less: %s", organization.Organization, filepath.Base(d.Binary), what)
			}
		}
	}
	for _, id := range unfinished {
		user.Journal(t, id)
	}
	now := metrics(t, d)
	for name := range measured {
		if !now[name] {
			t.Errorf("the metric %s is gone", name)
		}
	}
}

// fill stores data of every kind.
func fill(t *testing.T, d *harness.Deployment) {
	t.Helper()
	for name, text := range map[string]string{
		"agent.json":  `{"name":"Mine","model_ref":"tier:fast","instructions":"Be brief.","tool_ids":["tool.echo","tool.kv.put"]}`,
		"tool.json":   `{"kind":"http","description":"Tells the weather.","config":{"url":"https://weather.example/v1"}}`,
		"policy.json": `{"redact":["email"],"deny":[{"name":"word","pattern":"(?i)secret project"}]}`,
	} {
		if err := os.WriteFile(filepath.Join(d.Dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, command := range []string{
		"agents put agt_mine --file agent.json", "tools put tool.weather --file tool.json", "rulesets put pol_mine --file policy.json",
		`memory put notes first --value "on_monday" --metadata {"kind":"note"}`, "tenants create tnt_mine --name Mine --plan standard",
		"keys create --principal svc_ci --role tenant_service --out ci.key", "routes put rte_canary --label team=red --to local=95 --to globex=5",
		`runs create --watch --agent agt_mine --text /call tool.kv.put {"key":"k","value":42}`,
		"runs create --watch --agent agt_globex_summarizer_v1 --text hello",
	} {
		run(t, d, command)
	}
}

// run runs a command of the deployment's binary. The last flag's value may contain spaces.
func run(t *testing.T, d *harness.Deployment, command string) string {
	t.Helper()
	line, text, quoted := strings.Cut(command, "--text ")
	args := strings.Fields(line)
	if quoted {
		args = append(args, "--text", text)
	}
	out := d.CLI(t, args...)
	if out.Code != 0 {
		t.Errorf("%s: exit code %d\n%s", command, out.Code, out.Stderr)
	}
	return out.Stdout
}

// start creates a run that takes long enough to be unfinished when its node is killed, and waits until it has started.
func start(t *testing.T, c *harness.Client, agent string) string {
	t.Helper()
	id := c.Want(t, 201, "POST", "/v1/agents/"+agent+"/runs", harness.Body("/wait 3s", nil)).Str("run.run_id")
	await(t, c, "GET", "/v1/runs/"+id, nil, func(a harness.Answer) bool { return a.Str("run.status") == "running" })
	return id
}

var (
	sample = regexp.MustCompile(`(?m)^(agentos_\w+)(?:\{(.*)\})? `)
	label  = regexp.MustCompile(`\w+="`)
	// deprecated matches the lines of a metric whose help text announces its removal.
	deprecated = regexp.MustCompile(`(?m)^# HELP \w+ Deprecated;.*\n# TYPE .*\n(?:\w.*\n)*`)
)

// metrics returns the names of the metrics of acme's node, with those of their labels. Those of libraries
// and deprecated ones are left out.
func metrics(t *testing.T, d *harness.Deployment) map[string]bool {
	t.Helper()
	found := map[string]bool{}
	text := harness.NewClient(d.Node().AdminURL, "").Want(t, 200, "GET", "/metrics", nil).Body
	text = deprecated.ReplaceAll(text, nil)
	for _, m := range sample.FindAllStringSubmatch(string(text), -1) {
		if name := m[1]; !strings.HasPrefix(name, "agentos_raft_") && !strings.HasPrefix(name, "agentos_memberlist_") {
			found[name+" "+strings.Join(label.FindAllString(m[2], -1), "")] = true
		}
	}
	if len(found) < 20 {
		t.Errorf("only %d metrics were found:\n%s", len(found), text)
	}
	return found
}

// outputs returns what the commands above print as JSON.
func outputs(t *testing.T, d *harness.Deployment) map[string]any {
	t.Helper()
	all := map[string]any{}
	for _, command := range slices.Concat(stored, computed) {
		text := run(t, d, "--output json "+command)
		if all[command] = harness.Decode([]byte(text)); all[command] == nil {
			t.Errorf("%s prints no JSON: %s", command, text)
		}
	}
	return all
}

// lost returns the members of before, and the items of its lists, that after doesn't have. With values, theirs must be equal too.
func lost(before, after any, path string, values bool) []string {
	switch was := before.(type) {
	case map[string]any:
		is, ok := after.(map[string]any)
		if !ok {
			return []string{path}
		}
		var all []string
		for name, v := range was {
			now, ok := is[name]
			switch {
			case !ok:
				all = append(all, path+"."+name)
			case name != "correlation_id" && name != "next_cursor":
				all = append(all, lost(v, now, path+"."+name, values)...)
			}
		}
		return all
	case []any:
		is, ok := after.([]any)
		if !ok {
			return []string{path}
		}
		var all []string
		for i, v := range was {
			var least []string
			for j, now := range is {
				if missing := lost(v, now, fmt.Sprintf("%s.%d", path, i), values); j == 0 || len(missing) < len(least) {
					least = missing
				}
			}
			if all = append(all, least...); len(is) == 0 {
				all = append(all, fmt.Sprintf("%s.%d", path, i))
			}
		}
		return all
	}
	if values && before != after {
		was, _ := json.Marshal(before)
		is, _ := json.Marshal(after)
		return []string{fmt.Sprintf("%s is %s, and was %s", path, is, was)}
	}
	return nil
}

// A comparison that never found anything would let every upgrade pass.
func TestLost(t *testing.T) {
	before := `{"kept":1,"list":[{"id":"a","n":1},{"id":"b","n":2}]}`
	for after, want := range map[string][2]int{ // the number of differences without values, and with them
		`{"kept":1,"more":2,"list":[{"id":"c","n":3},{"id":"b","n":2},{"id":"a","n":1}]}`: {0, 0},
		`{"kept":1,"list":[{"id":"a","n":1},{"id":"b","n":3}]}`:                           {0, 1},
		`{"list":[{"id":"a"},{"id":"b"}]}`:                                                {3, 3},
		`{"kept":1,"list":[]}`:                                                            {2, 2},
		`{"kept":1,"list":null}`:                                                          {1, 1},
	} {
		was, is := harness.Decode([]byte(before)), harness.Decode([]byte(after))
		if got := [2]int{len(lost(was, is, "", false)), len(lost(was, is, "", true))}; got != want {
			t.Errorf("%s: %v differences, want %v", after, got, want)
		}
	}
}
