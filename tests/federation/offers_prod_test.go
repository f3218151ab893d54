package federation_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/ports"
)

// prodCluster is a cluster of one node in mode prod, with its command line.
type prodCluster struct {
	dir  string
	port int
}

func newProdCluster(t *testing.T, name string) *prodCluster {
	t.Helper()
	port, err := ports.Free(6)
	if err != nil {
		t.Fatal(err)
	}
	c := &prodCluster{dir: filepath.Join(t.TempDir(), name), port: port}
	answers := fmt.Sprintf("organization: %s\nnodes: {stk_a: \"127.0.0.1:%d\"}\nconfig_dir: %s\n", name, port, c.dir)
	if err := os.WriteFile(c.dir+".yaml", []byte(answers), 0o600); err != nil {
		t.Fatal(err)
	}
	up := func() harness.Outcome {
		return harness.Command(t, bound, filepath.Dir(c.dir), nil, suite.Binary(t), "up", "--mode", "prod", "--answers", c.dir+".yaml")
	}
	last := up()
	starter.Launch(t, c.dir, []string{"AGENTOS_TIMING=fast", "AGENTOS_BUILTIN_BACKEND=on"}, []string{
		suite.Binary(t), "node", "run", "--config", filepath.Join(c.dir, "stk_a.yaml"), "--data-dir", filepath.Join(c.dir, "data"),
	})
	if !harness.Poll(bound, 50*time.Millisecond, func() bool {
		last = up()
		return last.Code == 0 && strings.Contains(last.Stdout, "the cluster exists")
	}) {
		t.Fatalf("%s has no cluster: %+v", name, last)
	}
	return c
}

// run runs a command by default with the platform administrator's key, and returns its output.
func (c *prodCluster) run(t *testing.T, args ...string) string {
	t.Helper()
	port := c.port
	if args[0] == "tenants" || args[0] == "keys" { // only the admin listener serves them
		port += 4
	}
	env := []string{
		fmt.Sprintf("AGENTOS_API_URL=https://127.0.0.1:%d", port),
		"AGENTOS_KEY_FILE=" + c.dir + "/admin.key", "AGENTOS_CA_FILE=" + c.dir + "/keys/api.crt",
	}
	out := harness.Command(t, bound, c.dir, env, append([]string{suite.Binary(t)}, args...)...)
	if out.Code != 0 {
		t.Fatalf("agentos %s: %+v", strings.Join(args, " "), out)
	}
	return out.Stdout
}

// Five commands lead from two running clusters with tenants to a priced run, without a peering id and
// without a pause or a retry between them.
//
// Requirements: P11.
func TestOffers_FiveCommands(t *testing.T) {
	t.Parallel()
	acme, globex := newProdCluster(t, "acme"), newProdCluster(t, "globex")
	acme.run(t, "tenants", "create", "tnt_sales", "--name", "Sales", "--plan", "standard")
	globex.run(t, "tenants", "create", "tnt_partner", "--name", "Partners", "--plan", "standard")
	for c, tenantID := range map[*prodCluster]string{acme: "tnt_sales", globex: "tnt_partner"} {
		c.run(t, "keys", "create", "--tenant", tenantID, "--principal", "usr_a", "--type", "user", "--role", "tenant_admin", "--out", "tenant.key")
	}
	if err := os.WriteFile(globex.dir+"/agent.json", []byte(`{"instructions":"Summarise."}`), 0o600); err != nil {
		t.Fatal(err)
	}
	globex.run(t, "agents", "put", "agt_summarizer", "--key-file", "tenant.key", "--file", "agent.json")

	invitation := filepath.Join(t.TempDir(), "invitation")
	invited := harness.Answer{Body: []byte(acme.run(t, "peerings", "create", "--out", invitation, "--output", "json"))}
	globex.run(t, "peerings", "accept", "--token-file", invitation, "--expect-fingerprint", invited.Str("peering.fingerprints.ours"))
	globex.run(t, "offers", "put", "agt_summarizer", "--tenant", "tnt_partner", "--to", "acme/tnt_sales", "--per-run", "0.02")
	acme.run(t, "offers", "use", "globex/agt_summarizer", "--key-file", "tenant.key")
	out := acme.run(t, "runs", "create", "--agent", "agt_summarizer", "--key-file", "tenant.key", "--text", "hello", "--watch", "--output", "json")

	lines := strings.Split(strings.TrimSpace(out), "\n")
	run := harness.Answer{Body: []byte(lines[len(lines)-1])}
	if run.Str("run.status") != "completed" || run.Str("run.placement.organization") != "globex" ||
		fmt.Sprint(run.At("run.usage.cost_usd")) != "0.02" {
		t.Errorf("the run was not executed at globex for its price:\n%s", out)
	}
}
