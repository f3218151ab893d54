package federation_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// summarizer is the agent that only globex has.
const summarizer = "agt_globex_summarizer_v1"

// upDefault creates a deployment as `agentos up` does by default. shape holds additional flags.
func upDefault(t *testing.T, shape ...string) *harness.Deployment {
	t.Helper()
	d := harness.NewDeployment(t, suite.Binary(t))
	d.Shape = append([]string{}, shape...)
	out := d.Up(t)
	var printed, kept any
	raw, err := os.ReadFile(filepath.Join(d.StateDir, "access.json"))
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal([]byte(out.Stdout), &printed); err != nil {
		t.Fatalf("up --output json prints no JSON: %v\n%s", err, out.Stdout)
	}
	if err := json.Unmarshal(raw, &kept); err != nil {
		t.Fatal(err)
	}
	if fmt.Sprint(printed) != fmt.Sprint(kept) {
		t.Errorf("up prints another access.json than it keeps:\n%v\n%v", printed, kept)
	}
	return d
}

// user returns a client for a node with the key of the default tenant's user.
func user(t *testing.T, o harness.Organization, node int) *harness.Client {
	t.Helper()
	c := harness.NewClient(o.Nodes[node].APIURL, o.Key(t, "tnt_demo", "tenant_user"))
	t.Cleanup(c.Close)
	return c
}

// sameEvents checks that a node returns the given journal for a run.
func sameEvents(t *testing.T, o harness.Organization, node int, runID string, want []harness.Event) {
	t.Helper()
	got := user(t, o, node).Journal(t, runID)
	if len(got) != len(want) {
		t.Fatalf("%s tells %d events of %s, want %d", o.Nodes[node].StackID, len(got), runID, len(want))
	}
	for i, e := range got {
		if e.ID != want[i].ID || e.Raw != want[i].Raw {
			t.Errorf("%s: event %d of %s differs:\n%s\n%s", o.Nodes[node].StackID, i+1, runID, e.Raw, want[i].Raw)
		}
	}
}

// TestUp_TwoOrganisations checks the deployment that the first `agentos up` creates, and its purpose: two organisations
// on one machine that run each other's agents.
//
// Requirements: V1, V2, P3, P5, O2, O3, O5, Q4.
func TestUp_TwoOrganisations(t *testing.T) {
	t.Parallel()
	d := upDefault(t)
	looksRight(t, d)
	acme, globex := d.Org(t, "acme"), d.Org(t, "globex")

	// The example of the README: acme forwards a run to globex and receives all its events.
	out := d.CLI(t, "runs", "create", "--org", "acme", "--agent", summarizer, "--text", "two organisations", "--watch")
	if out.Code != 0 || !strings.Contains(out.Stdout, "run.forwarded") || !strings.Contains(out.Stdout, "run.completed") || !strings.HasSuffix(out.Stdout, "echo: two organisations\n") {
		t.Fatalf("runs create --org acme: exit code %d\n%s\n%s", out.Code, out.Stdout, out.Stderr)
	}

	// Every node of acme accepts and serves such a run, and an idempotency key creates only one run, whichever nodes receive it.
	run := map[string]any{"input": map[string]any{"type": "text", "text": "once"}}
	made := user(t, acme, 1).Want(t, 201, "POST", "/v1/agents/"+summarizer+"/runs", run, "Idempotency-Key", "once")
	runID := made.Str("run.run_id")
	again := user(t, acme, 2).Want(t, 200, "POST", "/v1/agents/"+summarizer+"/runs", run, "Idempotency-Key", "once")
	if again.Str("run.run_id") != runID || again.Header.Get("Idempotent-Replayed") != "true" {
		t.Errorf("the same key at another node: %s", again.Body)
	}
	events := user(t, acme, 1).Journal(t, runID)
	types := harness.Types(events)
	if types[0] != "run.created" || types[len(types)-1] != "run.completed" || !slices.Contains(types, "run.forwarded") {
		t.Errorf("the run's events are %v", types)
	}
	for node := range acme.Nodes {
		sameEvents(t, acme, node, runID, events)
	}
	sameEvents(t, globex, 0, runID, events)
	at := user(t, acme, 0).Want(t, 200, "GET", "/v1/runs/"+runID, nil)
	if at.Str("run.placement.organization") != "globex" || at.Str("run.output.text") != "echo: once" {
		t.Errorf("the run at acme: %s", at.Body)
	}
	where := user(t, acme, 0).As(acme.Key(t, "tnt_demo", "tenant_admin")).Want(t, 200, "POST", "/v1/federation/routes:explain", map[string]any{"run_request": map[string]any{"agent_id": summarizer}})
	if where.Str("decision.target") != globex.Nodes[0].StackID || where.Str("decision.route_id") != "rte_globex_summarizer" {
		t.Errorf("routes:explain: %s", where.Body)
	}

	// A second up changes nothing.
	before := d.Access
	d.Shape = append(d.Shape, "--verbose")
	again2 := d.Up(t)
	if strings.Contains(again2.Stderr, " created") || strings.Contains(again2.Stderr, "is starting") {
		t.Errorf("a second up made something:\n%s", again2.Stderr)
	}
	for i, o := range d.Access.Organizations {
		if fmt.Sprint(o) != fmt.Sprint(before.Organizations[i]) {
			t.Errorf("a second up changed access.json:\n%v\n%v", before.Organizations[i], o)
		}
	}
	valid(t, d)

	// Without globex, acme still serves the runs that came from there, and validate names the fault.
	d.KillNode(t, globex.Nodes[0])
	for node := range acme.Nodes {
		sameEvents(t, acme, node, runID, events)
		if a := user(t, acme, node).Want(t, 200, "GET", "/v1/runs/"+runID, nil); a.Str("run.output.text") != "echo: once" {
			t.Errorf("%s: %s", acme.Nodes[node].StackID, a.Body)
		}
	}
	out = d.CLI(t, "validate")
	if out.Code == 0 || !strings.Contains(out.Stdout, "FAILED") || !strings.Contains(out.Stderr, "stk_globex_node_01") {
		t.Errorf("validate without globex: exit code %d\n%s\n%s", out.Code, out.Stdout, out.Stderr)
	}
	if out = d.CLI(t, "status"); out.Code != 7 || !strings.Contains(out.Stdout, "stopped") {
		t.Errorf("status without globex: exit code %d\n%s", out.Code, out.Stdout)
	}
	d.Up(t)
	if now := d.Org(t, "globex").Nodes[0].Pid; now == globex.Nodes[0].Pid || d.Org(t, "acme").Nodes[0].Pid != acme.Nodes[0].Pid {
		t.Errorf("up after the kill: globex is process %d, and was %d", now, globex.Nodes[0].Pid)
	}
	valid(t, d)

	// Without the first node of acme, only that node's own checks fail.
	d.KillNode(t, d.Org(t, "acme").Nodes[0])
	code, output := validateInElection(t, d, acme)
	onlyItsOwn(t, code, output, acme.Nodes[0].StackID)
}

// validateInElection lets validate meet the second node while that has no leader. The first node must be dead.
func validateInElection(t *testing.T, d *harness.Deployment, org harness.Organization) (code int, output string) {
	t.Helper()
	second, third := org.Nodes[1], org.Nodes[2]
	signal := func(s syscall.Signal) {
		if err := syscall.Kill(third.Pid, s); err != nil {
			t.Fatal(err)
		}
	}

	signal(syscall.SIGSTOP)
	c := user(t, org, 1)
	if !harness.Poll(time.Minute, 50*time.Millisecond, func() bool { return c.Do(t, "GET", "/readyz", nil).Status == 503 }) {
		t.Fatalf("%s is ready without a quorum", second.StackID)
	}

	validation := starter.Launch(t, d.Dir, d.Env, d.Argv("validate"))
	hasPassedFirst := func() bool { return strings.Count(validation.Output(), " FAILED: ") >= 5 }
	harness.Poll(time.Minute, 50*time.Millisecond, hasPassedFirst)
	signal(syscall.SIGCONT)

	code = validation.Wait(t, harness.UpBound)
	return code, validation.Output()
}

// onlyItsOwn checks that a validation reports the five failed health checks of one node and no others: each once as
// progress and once in the table, and all in a one-line summary.
func onlyItsOwn(t *testing.T, code int, output, stackID string) {
	t.Helper()
	hasSummary := strings.Contains(output, "error: validate: 5 of 41 checks failed\n")
	if code != 1 || !hasSummary || strings.Count(output, " FAILED: ") != 5 || strings.Contains(output, "the last lines") {
		t.Errorf("validate without %s: exit code %d\n%s", stackID, code, output)
	}
	failed := 0
	for line := range strings.Lines(output) {
		if !strings.Contains(line, " FAILED ") || strings.HasPrefix(line, "validate: ") {
			continue
		}
		failed++
		if !strings.HasPrefix(line, stackID+" /") {
			t.Errorf("without %s, another check fails: %s", stackID, line)
		}
	}
	if failed != 5 {
		t.Errorf("without %s, %d checks fail, want 5:\n%s", stackID, failed, output)
	}
}

// looksRight checks access.json, the files that it names, and the report.
func looksRight(t *testing.T, d *harness.Deployment) {
	t.Helper()
	shape := ""
	for _, o := range d.Access.Organizations {
		shape += fmt.Sprintf("%s %d: ", o.Organization, len(o.Nodes))
		for _, tenant := range o.Tenants {
			shape += tenant.TenantID
			for _, p := range tenant.Principals {
				shape += " " + p.Role
				if info, err := os.Stat(p.KeyFile); err != nil || info.Mode().Perm() != 0o600 {
					t.Errorf("key file %s: %v, %v", p.KeyFile, info, err)
				}
			}
			shape += ", "
		}
		if pem, err := os.ReadFile(o.CAFile); err != nil || !strings.Contains(string(pem), "CERTIFICATE") {
			t.Errorf("CA of %s: %v", o.Organization, err)
		}
	}
	const tenants = "tnt_demo tenant_user tenant_admin platform_admin, tnt_isolation tenant_user, "
	if want := "acme 3: " + tenants + "globex 1: " + tenants; shape != want {
		t.Errorf("access.json tells of\n%s\nwant\n%s", shape, want)
	}
	if d.Access.Organizations[0].TrustDomain == d.Access.Organizations[1].TrustDomain {
		t.Error("both organisations are one trust domain")
	}
	if info, err := os.Stat(filepath.Join(d.StateDir, "access.json")); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("access.json: %v, %v", info, err)
	}
	reports, _ := filepath.Glob(filepath.Join(d.Dir, "reports", "up-*.md"))
	if len(reports) == 0 {
		t.Fatal("up left no report")
	}
	text, err := os.ReadFile(reports[0])
	if err != nil {
		t.Fatal(err)
	}
	for _, what := range []string{
		"stk_acme_node_03", "stk_globex_node_01", "## Peerings", "prg_", summarizer, "rte_globex_summarizer", "## Credentials", "globex.tnt_demo.tenant_user.key",
		"keys rotate", "tenants create", "quotas", "a run goes there and its events come back", "## Alerts",
	} {
		if !strings.Contains(string(text), what) {
			t.Errorf("the report doesn't tell of %q:\n%s", what, text)
		}
	}
	for _, o := range d.Access.Organizations {
		if key := o.Key(t, "tnt_demo", "platform_admin"); strings.Contains(string(text), key) {
			t.Error("the report holds a key")
		}
	}
}

func valid(t *testing.T, d *harness.Deployment) {
	t.Helper()
	out := d.CLI(t, "validate", "--verbose")
	if out.Code != 0 || !strings.Contains(out.Stdout, "both organisations show the same journal") {
		t.Errorf("validate: exit code %d\n%s\n%s", out.Code, out.Stdout, out.Stderr)
	}
}

// TestRedeploy_KeepsForwardedRun restarts the nodes of both sides while a forwarded run is executed. The run must end
// once and be complete.
//
// Requirements: P5, O6.
func TestRedeploy_KeepsForwardedRun(t *testing.T) {
	t.Parallel()
	d := upDefault(t, "--nodes", "1")
	acme := d.Org(t, "acme")
	run := map[string]any{"input": map[string]any{"type": "text", "text": "/wait 4s\n/say kept"}}
	runID := user(t, acme, 0).Want(t, 201, "POST", "/v1/agents/"+summarizer+"/runs", run).Str("run.run_id")
	if out := d.CLI(t, "redeploy"); out.Code != 0 {
		t.Fatalf("redeploy: exit code %d\n%s\n%s", out.Code, out.Stdout, out.Stderr)
	}
	events := user(t, acme, 0).Journal(t, runID)
	if last := events[len(events)-1]; last.Str("output.text") != "kept" {
		t.Errorf("the run ended %s", last.Raw)
	}
	sameEvents(t, d.Org(t, "globex"), 0, runID, events)

	if out := d.CLI(t, "restart", "stk_globex_node_01"); out.Code != 0 {
		t.Errorf("restart of globex's node: exit code %d\n%s\n%s", out.Code, out.Stdout, out.Stderr)
	}
	if out := d.CLI(t, "logs", "stk_globex_node_01", "--lines", "3"); out.Code != 0 || !strings.Contains(out.Stdout, "stk_globex_node_01") {
		t.Errorf("logs: exit code %d\n%s", out.Code, out.Stdout)
	}

	// up doesn't restore a peering that somebody ended on purpose, and validate says so.
	var list struct {
		Peerings []struct {
			ID string `json:"peering_id"`
		} `json:"peerings"`
	}
	out := d.CLI(t, "peerings", "list", "--org", "globex", "--output", "json")
	if err := json.Unmarshal([]byte(out.Stdout), &list); err != nil || len(list.Peerings) != 1 {
		t.Fatalf("peerings list: %v\n%s\n%s", err, out.Stdout, out.Stderr)
	}
	id := list.Peerings[0].ID
	if out := d.CLI(t, "peerings", "suspend", id, "--org", "globex"); out.Code != 0 {
		t.Fatalf("peerings suspend: %d %s", out.Code, out.Stderr)
	}
	out = d.CLI(t, "up")
	if out.Code == 0 || !strings.Contains(out.Stderr, "agentos peerings resume "+id) {
		t.Errorf("up with a suspended peering: exit code %d\n%s", out.Code, out.Stderr)
	}
	if out := d.CLI(t, "peerings", "resume", id, "--org", "globex"); out.Code != 0 {
		t.Fatalf("peerings resume: %d %s", out.Code, out.Stderr)
	}
	if out := d.CLI(t, "up"); out.Code != 0 {
		t.Errorf("up after the resumption: exit code %d\n%s", out.Code, out.Stderr)
	}
	pairAnew(t, d, id)

	if out := d.CLI(t, "nuke", "--yes-really", "--hard"); out.Code != 0 || len(harness.Holders(d.StateDir)) != 0 {
		t.Errorf("nuke: exit code %d, left are %v\n%s", out.Code, harness.Holders(d.StateDir), out.Stderr)
	}
}

// pairAnew revokes a peering on one side. up must report that without showing log lines from before the failure, and the
// commands that it suggests must pair the two again.
func pairAnew(t *testing.T, d *harness.Deployment, id string) {
	t.Helper()
	if out := d.CLI(t, "peerings", "delete", id, "--yes-really"); out.Code != 0 {
		t.Fatalf("peerings delete: %d %s", out.Code, out.Stderr)
	}
	out := d.CLI(t, "up")
	if out.Code == 0 || !strings.Contains(out.Stderr, "peering is active FAILED: peering "+id+" is revoked at acme") || strings.Contains(out.Stderr, `"level":"info"`) {
		t.Errorf("up with a revoked peering: exit code %d\n%s", out.Code, out.Stderr)
	}
	_, advice, _ := strings.Cut(out.Stderr, "hint: next, try: ")
	steps := strings.Split(strings.TrimSpace(advice), "; ")
	if len(steps) != 4 {
		t.Fatalf("up advises %q", advice)
	}
	for _, step := range steps {
		if out := d.CLI(t, strings.Fields(strings.Split(step, " --state-dir ")[0])[1:]...); out.Code != 0 {
			t.Fatalf("%s: exit code %d\n%s", step, out.Code, out.Stderr)
		}
	}
}

// TestUp_FiveOrganisations checks that every further organisation, up to the maximum of five, is paired with acme and
// accepts its runs.
//
// Requirements: V1, O1.
func TestUp_FiveOrganisations(t *testing.T) {
	t.Parallel()
	d := upDefault(t, "--orgs", "5", "--nodes", "1")
	var names []string
	for _, o := range d.Access.Organizations {
		names = append(names, o.Organization)
	}
	if want := []string{"acme", "globex", "initech", "umbrella", "hooli"}; !slices.Equal(names, want) {
		t.Errorf("organisations %v, want %v", names, want)
	}
	out := d.CLI(t, "validate", "--verbose")
	for _, name := range names[1:] {
		if !strings.Contains(out.Stdout, "acme and "+name+": both organisations show the same journal") {
			t.Errorf("validate does not try %s:\n%s", name, out.Stdout)
		}
	}
	if out.Code != 0 {
		t.Errorf("validate: exit code %d\n%s\n%s", out.Code, out.Stdout, out.Stderr)
	}
}
