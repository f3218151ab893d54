package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/ports"
)

// trial is a deployment of one node, with a directory for the user's files.
type trial struct{ dir string }

// run runs a command line, in which @ stands for the directory, and returns all that it prints.
func (d trial) run(t *testing.T, code int, line string, want ...string) string {
	t.Helper()
	var out strings.Builder
	both := &serialWriter{w: &out}
	env := func(name string) (string, bool) {
		value, ok := map[string]string{"AGENTOS_STATE_DIR": d.dir + "/state", "HOME": d.dir}[name]
		return value, ok
	}
	args := shellCommands(strings.ReplaceAll(line, "@", d.dir))[0]
	if got := newApp(strings.NewReader(""), both, both, env).Run(t.Context(), args); got != code {
		t.Errorf("%s: exit code %d, want %d:\n%s", line, got, code, &out)
	}
	for _, text := range want {
		if text, absent := strings.CutPrefix(text, "!"); strings.Contains(out.String(), text) == absent {
			t.Errorf("%s: want %q to be there: %v\n%s", line, text, !absent, &out)
		}
	}
	return out.String()
}

// write saves a file, and returns its path for run.
func (d trial) write(t *testing.T, name, content string) string {
	t.Helper()
	if err := os.WriteFile(filepath.Join(d.dir, name), []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return "@/" + name
}

// key returns the file of the demo tenant's key with a role.
func (d trial) key(role string) string { return "@/state/keys/tnt_demo." + role + ".key" }

var suggestion = regexp.MustCompile(`[ ']agentos (.*?)(?: shows| lists| creates| diagnoses|[';\n])`)

// follow runs the first command that a text suggests, with its placeholders filled in.
func (d trial) follow(t *testing.T, text string, want ...string) {
	t.Helper()
	m := suggestion.FindStringSubmatch(text)
	if m == nil {
		t.Errorf("no command is suggested:\n%s", text)
		return
	}
	fill := strings.NewReplacer("ADMIN_KEY_FILE", d.key("platform_admin"), "PRINCIPAL", "svc_new", "TENANT", "tnt_demo")
	d.run(t, 0, fill.Replace(m[1]), want...)
}

// TestEveryday makes ordinary mistakes, and gives ordinary inputs, to a real node.
//
// Requirements: O1.
func TestEveryday(t *testing.T) {
	d := trial{t.TempDir()}
	port := strconv.Itoa(must[int](t)(ports.Free(10)))
	up := exec.Command(binary(t), "up", "--orgs", "1", "--nodes", "1", "--base-port", port, "--state-dir", "state")
	up.Dir = d.dir
	t.Cleanup(func() { end(d.dir) })
	if out, err := up.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	t.Run("hints at lists", d.listHints)
	t.Run("hints at keys", func(t *testing.T) { d.keyHints(t, "http://127.0.0.1:"+port) })
	t.Run("bound workers", d.boundWorkers)
	t.Run("charsets", d.charsets)
	t.Run("price lists", d.priceLists)
	t.Run("embedding backend", d.embeddingBackend)
	t.Run("failed calls", d.failedCalls)
	t.Run("deny rules", d.denyRules)
	t.Run("warnings", d.warnings)
	t.Run("tiers", d.tiersAreClusterWide)
}

// The suggested list has objects of the kind that was missing.
func (d trial) listHints(t *testing.T) {
	for line, listed := range map[string]string{
		"schedules put sch_a --agent agt_nope --text x --cron '0 8 * * *'": "agt_sample_echo_v1",
		"runs create --agent agt_nope --text x":                            "agt_sample_echo_v1",
		"agents get agt_nope":                                              "agt_sample_echo_v1",
		"tools get tool.nope":                                              "tool.echo",
		"rulesets check --ruleset pol_nope --text x":                       "pol_default",
		"tenants get tnt_nope":                                             "tnt_isolation",
		"receipts get run_nope":                                            "STATUS",
		"models get nope":                                                  "builtin",
		"schedules get sch_nope":                                           "SCHEDULE",
		"webhooks get whk_nope":                                            "WEBHOOK",
		"routes get rte_nope":                                              "ROUTE",
		"files get file_nope":                                              "FILE",
	} {
		for said := range strings.Lines(d.run(t, 3, line, "agentos ")) {
			if suggestion.MatchString(said) {
				d.follow(t, said, listed)
			}
		}
	}
}

// The suggested role is allowed to, and no suggested command uses the key that was refused.
func (d trial) keyHints(t *testing.T, url string) {
	for line, role := range map[string]string{"tenants list": "platform_admin", "rulesets list": "tenant_admin"} {
		d.run(t, 4, line+" --as tenant_user", "has this permission: --as "+role+"\n")
		d.run(t, 0, line+" --as "+role)
		d.follow(t, d.run(t, 4, line+" --api-url "+url+" --key-file "+d.key("tenant_user"), "--role "+role))
	}
	d.follow(t, d.run(t, 4, "runs list --api-url "+url+" --key-file "+d.write(t, "old.key", "aos_gone"), "!old.key"))
	d.follow(t, d.run(t, 4, "runs list --tenant tnt_isolation --api-url "+url+" --key-file "+d.key("tenant_user")))
}

// A refusal that no key, quota or restart would change gets no such hint.
func TestHints_otherCauses(t *testing.T) {
	for refusal, want := range map[string]string{
		`"forbidden","message":"The tool has a private address."`:                             "",
		`"forbidden","message":"The grant does not give it.","details":{"scope":"runs:read"}`: "",
		`"unauthorized","message":"The join secret is not known here."`:                       "",
		`"context_length_exceeded","message":"Too long."`:                                     "",
		`"dependency_unavailable","message":"Down.","details":{"service":"crm:443"}`:          "",
		`"dependency_unavailable","message":"Refused.","details":{"peer":"globex"}`:           "agentos peers check ",
	} {
		_, said, _ := told(t, map[string]string{"POST /v1/tools/tool.a:refresh": `{"error":{"code":` + refusal + `}}`},
			"tools", "refresh", "tool.a")
		if _, hint, hinted := strings.Cut(said, "hint: "); hinted != (want != "") || !strings.HasPrefix(hint, want) {
			t.Errorf("%s: %s", refusal, said)
		}
	}
}
