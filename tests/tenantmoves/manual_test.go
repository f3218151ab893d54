package tenantmoves_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/ports"
)

// shell runs the commands of a section of the manual, in one directory and with its own contexts.
type shell struct {
	dir string
	env []string
}

func newShell(t *testing.T) *shell {
	t.Helper()
	bin := t.TempDir()
	if err := os.Symlink(suite.Binary(t), filepath.Join(bin, "agentos")); err != nil {
		t.Fatal(err)
	}
	return &shell{dir: t.TempDir(), env: []string{"PATH=" + bin + ":" + os.Getenv("PATH"), "XDG_CONFIG_HOME=" + t.TempDir()}}
}

func (s *shell) run(t *testing.T, command string) result {
	t.Helper()
	out := harness.Command(t, bound, s.dir, s.env, "sh", "-ec", command)
	if out.Code != 0 {
		t.Fatalf("%s: got the exit code %d, want 0\n%s%s", command, out.Code, out.Stdout, out.Stderr)
	}
	t.Logf("$ %s\n%s%s", strings.TrimSpace(command), out.Stdout, out.Stderr)
	return result{out, t}
}

// startCell starts a production node, and saves a context with its platform administrator's key.
func (s *shell) startCell(t *testing.T, context, organization string) *harness.ProductionCluster {
	t.Helper()
	c := harness.NewProductionOrganization(t, suite.Binary(t), &starter, organization, 1,
		"--builtin-backend=on", "--tool-networks=127.0.0.1")

	writeFile(t, filepath.Join(s.dir, context+".key"), c.AdminKey(t))
	port := c.Nodes[0].Port
	s.run(t, fmt.Sprintf("agentos contexts put %s --api-url https://127.0.0.1:%d --admin-url https://127.0.0.1:%d "+
		"--ca-file %s --admin-key-file %[1]s.key", context, port, port+4, c.CAFile))
	return c
}

// commandsOf returns the commands of a section of a guide. replace has pairs of old and new texts.
func commandsOf(t *testing.T, page, heading string, replace ...string) (commands []string) {
	t.Helper()
	_, section, found := strings.Cut(readFile(t, "../../docs/how-to/"+page), "\n## "+heading+"\n")
	if !found {
		t.Fatalf("%s has no section %q", page, heading)
	}
	section, _, _ = strings.Cut(section, "\n## ")

	for command := range harness.ConsoleCommands(strings.NewReplacer(replace...).Replace(section)) {
		commands = append(commands, command)
	}
	return commands
}

func pair(t *testing.T, inviter, accepter *harness.ProductionCluster) {
	t.Helper()
	invited := inviter.Admin(t, 0).Want(t, 201, "POST", "/v1/federation/peerings", harness.JSON(`{}`))
	accepter.Admin(t, 0).Want(t, 201, "POST", "/v1/federation/peerings",
		harness.JSON(`{"token":%q,"expect_fingerprint":%q}`, invited.Str("token"), invited.Str("peering.fingerprints.ours")))
}

// awaitOffer waits until a tenant sees globex's offer.
func awaitOffer(t *testing.T, c *harness.Tenant) {
	t.Helper()
	seen := func() bool {
		return strings.Contains(string(c.Want(t, 200, "GET", "/v1/federation/catalog", nil).Body), "agt_translator")
	}
	if !harness.Poll(bound, bound/1000, seen) {
		t.Fatal("the offer didn't arrive")
	}
}

// checkForwarding checks that the seller gets a run without its address, and no confidential run.
func checkForwarding(t *testing.T, buyer, seller *harness.Tenant) {
	t.Helper()
	awaitOffer(t, buyer)
	const agentID = "agt_translator"

	// The catalog asks the seller, but placement learns of the offer's grant only from its next poll.
	dryRun := harness.Question("x", `"run_options":{"dry_run":true}`, `"policy_context":{"data_classification":"internal"}`)
	granted := func() bool {
		return buyer.Want(t, 200, "POST", "/v1/agents/"+agentID+"/runs", dryRun).Str("dry_run.decision.target") != ""
	}
	if !harness.Poll(bound, bound/1000, granted) {
		t.Fatal("the grant didn't arrive")
	}

	public, private := harness.Marker(), harness.Marker()

	run := finish(t, buyer, agentID, public[:8]+" from "+private+"@example.com", `"policy_context":{"data_classification":"internal"}`)
	wantEqual(t, "the forwarded run", run.Str("run.status"), "completed")

	refused := buyer.Do(t, "POST", "/v1/agents/"+agentID+"/runs",
		harness.Question(private, `"policy_context":{"data_classification":"confidential"}`))
	if refused.Status < 400 || !strings.Contains(string(refused.Body), "class") {
		t.Errorf("a confidential run: got %d %s, want a refusal because of its class", refused.Status, refused.Body)
	}

	received := string(seller.Root.Want(t, 200, "GET", "/v1/admin/tenants/"+seller.ID+"/export", nil).Body)
	if !strings.Contains(received, public[:8]) || strings.Contains(received, private) {
		t.Errorf("the seller has %s, want %s without %s", received, public[:8], private)
	}
}

// The guide's steps move a tenant with a tool, a trigger, a webhook and a bought offer between
// production nodes, with all its safeguards.
//
// Requirements: T2.
func TestManual_MoveTenant(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	oldCell := sh.startCell(t, "old", "acme.eu")
	newCell := sh.startCell(t, "new", "acme.us")
	globex := sh.startCell(t, "globex", "globex")
	pair(t, globex, oldCell)
	pair(t, globex, newCell)

	seller := emptyTenant(t, globex.Admin(t, 0), "tnt_partner")
	put(t, seller, "agent", "agt_translator", `"name":"Translator","model_ref":"tier:fast"`)
	sh.run(t, "agentos offers put agt_translator --tenant tnt_partner --to acme.eu/tnt_shop --per-run 0.02 --context globex")

	old := emptyTenant(t, oldCell.Admin(t, 0), "tnt_shop", shopSettings)
	shop := furnish(t, old)
	writeFile(t, filepath.Join(sh.dir, "crm.secret"), shop.secret+"\n")
	writeFile(t, filepath.Join(sh.dir, "shop.key"), old.Key)
	sh.run(t, "agentos audit retention --tenant tnt_shop --keep 365d --context old")
	awaitOffer(t, old)
	sh.run(t, "agentos offers use globex/agt_translator --ruleset pol_strict --max-class internal --context old --key-file shop.key")
	sh.run(t, "agentos export files --context old --key-file shop.key").says("is pol_strict", "TOOL_CRM_AUTHORIZATION")
	checkForwarding(t, old, seller)
	put(t, old, "schedule", "sch_bought", `"cron":"0 3 29 2 *",
"run_request":{"agent_id":"agt_translator","input":{"type":"text","text":"Guten Tag"}}`)
	want := definitions(t, old)

	demo := suite.Shared(t)
	sh.env = append(sh.env, "AGENTOS_STATE_DIR="+demo.StateDir)
	inDemo := administer(t, demo.Admin(t), "tnt_demo")
	put(t, inDemo, "agent", "agt_notes", `"name":"Notes","model_ref":"tier:fast"`)
	remember(t, inDemo, "kv.user.usr_tnt_demo_user/city", `"Oslo"`)

	var moved *harness.Tenant
	var exported string // the shell's variables
	for _, command := range commandsOf(t, "scale.md", "Move a tenant to another cell", "globex$ ", "$ AGENTOS_CONTEXT=globex ") {
		if strings.HasPrefix(command, "export ") {
			exported += command
			continue
		}
		out := sh.run(t, exported+command).omits(shop.secret, "********")

		switch {
		case strings.Contains(command, "--out ann.key"):
			root := newCell.Admin(t, 0)
			key := strings.TrimSpace(readFile(t, filepath.Join(sh.dir, "ann.key")))
			moved = &harness.Tenant{Client: root.As(key), ID: "tnt_shop", Root: root}
			awaitOffer(t, moved)
		case strings.Contains(command, "--dry-run"):
			out.says("TOOL_CRM_AUTHORIZATION", "memory/manual 1").omits("not found")
		case strings.Contains(command, "--all"):
			out.says("resume sch_report", "resume sch_orders").omits("differ from", "retention", "The stored")
			wantEqual(t, "the definitions", definitions(t, moved), want)
			shop.checkImported(t, moved)
		}
	}
	if moved == nil {
		t.Fatal("the section creates no key")
	}

	checkForwarding(t, moved, seller)
	triggerSecret := strings.TrimSpace(readFile(t, filepath.Join(sh.dir, "secrets", "sch_orders.trigger-secret")))
	moved.As(triggerSecret).Want(t, 202, "POST", "/hooks/tnt_shop/sch_orders", harness.JSON(`{"order":"1"}`))
	moved.Want(t, 200, "GET", "/v1/agents/agt_notes", nil)
	moved.Want(t, 200, "GET", "/v1/memory/kv.user.usr_tnt_demo_user/city", nil)

	// Without the admin listener, --all can't make its checks, and so does nothing.
	out := harness.Command(t, bound, sh.dir, newCell.Env(t, newCell.Nodes[0].URL(), moved.Key),
		suite.Binary(t), "tenants", "import", "tnt_shop", "--from", "demo.export", "--all")
	result{out, t}.says("only the admin listener", "--admin-url")
	wantEqual(t, "the exit code", out.Code, 2)
}

// The guide's steps bring back a production tenant's deleted memory and agent from a backup, and then
// the whole deleted tenant under a new id.
func TestManual_RecoverTenant(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	cell := sh.startCell(t, "acme", "acme")
	n := emptyTenant(t, cell.Admin(t, 0), "tnt_shop", shopSettings)
	shop := furnish(t, n)
	want := definitions(t, n)

	writeFile(t, filepath.Join(sh.dir, "shop.key"), n.Key)
	writeFile(t, filepath.Join(sh.dir, "admin.key"), cell.AdminKey(t))
	writeFile(t, filepath.Join(sh.dir, "seal.key"), readFile(t, filepath.Join(cell.Nodes[0].DataDir, "..", "seal.key")))
	sh.run(t, "agentos contexts put acme --key-file shop.key; agentos contexts use acme; agentos backup --out acme.backup")

	n.Want(t, 204, "DELETE", "/v1/memory/manual/returns", nil)
	n.Want(t, 204, "DELETE", "/v1/agents/agt_report", nil)
	remember(t, n, "manual/newer", `"Written after the backup."`)

	port, err := ports.Free(5)
	if err != nil {
		t.Fatal(err)
	}
	for i, listener := range []string{"API", "FEDERATION", "CLUSTER", "GOSSIP", "ADMIN"} {
		sh.env = append(sh.env, fmt.Sprintf("AGENTOS_%s_LISTEN=127.0.0.1:%d", listener, port+i))
	}
	drill := fmt.Sprintf("127.0.0.1:%d", port)

	for _, command := range commandsOf(t, "backup.md", "Recover one tenant's data", "spare$ ", "$ ", "127.0.0.1:8420", drill) {
		if !strings.HasPrefix(command, "agentos node run") {
			sh.run(t, command)
			continue
		}

		node := starter.Launch(t, sh.dir, sh.env, []string{"sh", "-c", "exec " + command})
		if err := harness.AwaitReady("http://"+drill, bound); err != nil {
			t.Fatalf("%v\n%s", err, node.Output())
		}
	}
	wantEqual(t, "the definitions", definitions(t, n), want)
	wantEqual(t, "the values", countValues(t, n.Client, "manual"), 2)

	sh.run(t, "agentos tenants disable tnt_shop; agentos tenants delete tnt_shop --yes-really")
	sh.run(t, "agentos tenants create tnt_again --copy --file shop.export/tenant.jsonl")
	again := administer(t, n.Root, "tnt_again")
	writeFile(t, filepath.Join(sh.dir, "shop.key"), again.Key)
	sh.run(t, shop.variable()+" agentos tenants import tnt_again --from shop.export --all --secrets-out secrets")
	wantEqual(t, "the definitions under the new id", definitions(t, again), want)
	shop.checkImported(t, again)
}
