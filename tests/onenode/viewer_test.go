package onenode_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// TestViewer_Diagnoses follows the guide that gives on-call staff access, with a key and with a sign-in.
//
// Requirements: T3.
func TestViewer_Diagnoses(t *testing.T) {
	t.Parallel()
	c := newCompany(t)
	owner := c.withKeys(t)
	c.buyFromGlobex(t, owner)

	keyFile := filepath.Join(t.TempDir(), "on-call.key")
	owner.want(0, "platform:read", "keys", "create", "--tenant", "tnt_platform", "--principal", "usr_sam", "--type", "user",
		"--role", "platform_viewer", "--expires", "90d", "--out", keyFile)
	t.Run("key", func(t *testing.T) { diagnose(c.workstation(t, "--key-file", keyFile)) })

	c.issuer.People["sam"] = map[string]any{"groups": []string{"sre"}}
	putRule := func(status int, rule string) {
		c.root.Want(t, status, "PUT", "/v1/admin/issuers/work", harness.JSON(`{"issuer":{"url":%q,"audiences":["agentos"],
			"login":{"client_id":"agentos"},"rules":[{"name":"on-call","claims":{"groups":["sre"]},%s}]}}`, c.issuer.URL, rule))
	}
	putRule(400, `"tenant_claim":"team","roles":["platform_viewer"]`)
	putRule(200, `"tenant_id":"tnt_platform","roles":["platform_viewer"]`)

	sam := c.workstation(t)
	sam.login("sam")
	diagnose(sam)

	c.putIssuer(t, 200, "") // without the rule
	sam.want(4, "rule", "cluster", "status")
	sam.want(4, "rule", "routes", "get", "rte_far", "--tenant", "tnt_main")
}

// buyFromGlobex pairs the company with another organisation, and routes an agent there.
func (c *company) buyFromGlobex(t *testing.T, owner *workstation) {
	cluster := harness.NewProductionOrganization(t, suite.Binary(t), &starter, "globex", 1)
	globex := newWorkstation(t)
	globex.env = append(globex.env, cluster.Env(t, cluster.Nodes[0].AdminURL(), cluster.Admin(t, 0).Key)...)

	invitation := filepath.Join(t.TempDir(), "invitation")
	_, fingerprint, _ := strings.Cut(owner.want(0, "", "peerings", "create", "--out", invitation), "--expect-fingerprint ")
	globex.want(0, "acme", "peerings", "accept", "--token-file", invitation, "--expect-fingerprint", fingerprint[:64])
	cluster.Admin(t, 0).Want(t, 201, "PUT", "/v1/agents/agt_far", `{"agent":{"only_tool":"tool.echo"}}`)
	globex.want(0, "", "grants", "put", "acme/tnt_main", "--tenant", "tnt_platform", "--agents", "agt_far")

	adminKey := filepath.Join(t.TempDir(), "main.key")
	owner.want(0, "", "keys", "create", "--tenant", c.tenantID, "--principal", "usr_ann", "--role", "tenant_admin", "--out", adminKey)
	owner.want(0, "", "routes", "put", "rte_far", "--agent", "agt_far", "--to", "globex", "--key-file", adminKey)
	owner.want(0, "", "memory", "put", "notes", "private-name", "--value", "1", "--key-file", adminKey)

	listed := func() bool { return strings.Contains(owner.want(0, "", "peers", "list"), "globex") }
	if !harness.Poll(soon, 50*time.Millisecond, listed) {
		t.Fatal("globex never appears among the peers")
	}
}

// diagnose runs the commands of on-call staff.
func diagnose(w *workstation) {
	w.t.Helper()
	for command, text := range map[string]string{
		"status":                               "stk_n1",
		"cluster status":                       "stk_n1",
		"peers get globex":                     "globex",
		"peers check globex":                   "passed",
		"peerings get globex":                  "active",
		"routes get rte_far --tenant tnt_main": "globex",
		"routes explain --agent agt_far --tenant tnt_main": "rte_far",
		"audit list --tenant platform":                     "peering.",
		"audit verify":                                     "whole",
		"keys list --tenant tnt_main":                      "usr_ann",
		"usage --tenant tnt_main":                          "",
	} {
		printed := w.want(0, text, strings.Fields(command)...)
		if strings.Contains(printed, "scope") || strings.Contains(printed, "failed to") {
			w.t.Errorf("%s: got a refusal in:\n%s", command, printed)
		}
	}

	log := w.want(0, "route.put", "audit", "list", "--tenant", "tnt_main", "--all")
	if strings.Contains(log, "private-name") || !strings.Contains(log, "omitted") {
		w.t.Errorf("got the log:\n%s\nwant no memory key, and a warning that says so", log)
	}
	w.want(4, "administrator", "audit", "verify", "--tenant", "tnt_main")

	archive := filepath.Join(w.dir, "debug.zip")
	printed := w.want(0, archive, "debug", "--out", archive)
	if _, err := os.Stat(archive); err != nil || strings.Contains(printed, "missing") {
		w.t.Errorf("debug: got %v and %s, want a complete archive", err, printed)
	}

	w.want(4, "runs:read", "runs", "list", "--tenant", "tnt_main")
	w.want(4, "platform:admin", "peerings", "suspend", "globex")
}
