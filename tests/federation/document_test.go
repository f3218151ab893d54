package federation_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// prints repeats a command until its output contains all of want, because changes take a moment to reach the other organisation.
func (o *org) prints(want []string, key string, args ...string) {
	o.t.Helper()
	var text string
	if !harness.Poll(30*time.Second, 100*time.Millisecond, func() bool {
		text = squeezed(o.as(key, 0, args...).Stdout)
		for _, w := range want {
			if !strings.Contains(text, w) {
				return false
			}
		}
		return true
	}) {
		o.t.Errorf("%s: agentos %v prints no %q:\n%s", o.name, args, want, text)
	}
}

const agreedFeatures = "agreed features accepted_schema, approve_all, buyer_faults, chat_input, check, edited_approvals, events_ingest, " +
	"events_stream, final_ack, forward_stream, input_files, input_messages, introductions, offers, " +
	"origin_run_ids, output_schema, reattach, receipts, refined_fees, run_deletion, run_limits, run_resume, run_waiting, runs_forward, " +
	"settlement, subcontracting, tenant_isolation, time_limits, tunnel, unknown_events\n"

// TestPairing_DocumentToTheEnd pairs two organisations, and writes a grant and a route by hand, with two
// operators on separate machines.
//
// Requirements: P1, P4, P5.
func TestPairing_DocumentToTheEnd(t *testing.T) {
	t.Parallel()
	if !harness.InNamespace(t, suite.Binary(t), 5*time.Minute) {
		return
	}
	network := harness.NewNetwork(t, 2)
	acme, globex := found(t, "acme", network.Hosts[0]), found(t, "globex", network.Hosts[1])
	const key, sales, partner = "key", "sales.key", "partner.key"

	// Pair the organisations.
	inv := acme.said("peerings", "create", "--out", "invitation")["peering"].(map[string]any)
	id, fingerprint := inv["peering_id"].(string), inv["fingerprints"].(map[string]any)["ours"].(string)
	bring(t, acme, globex, "invitation")
	globex.prints([]string{"peering " + id + "\n", "state active\n", "organisation acme\n", "trust domain acme.agentos.internal\n", "their fingerprint " + fingerprint, "their access none\n", "our access none\n"},
		writeKey(globex), "peerings", "accept", "--token-file", "invitation", "--expect-fingerprint", fingerprint)
	acme.agentos(0, "peerings", "get", id)

	// Grant access.
	acme.agentos(0, "tenants", "create", "tnt_sales", "--name", "Sales", "--plan", "standard")
	acme.agentos(0, "keys", "create", "--tenant", "tnt_sales", "--principal", "usr_ann", "--type", "user", "--role", "tenant_admin", "--out", sales)
	globex.agentos(0, "tenants", "create", "tnt_partner", "--name", "Partners", "--plan", "standard")
	agent := `{"name":"Summarizer","model_ref":"tier:fast","instructions":"Be brief."}`
	if err := os.WriteFile(filepath.Join(globex.dir, "summarizer.json"), []byte(agent), 0o600); err != nil {
		t.Fatal(err)
	}
	globex.agentos(4, "agents", "put", summarizer, "--tenant", "tnt_partner", "--file", "summarizer.json") // users can act in their own tenant only
	globex.agentos(0, "keys", "create", "--tenant", "tnt_partner", "--principal", "usr_bob", "--type", "user", "--role", "tenant_admin", "--out", partner)
	globex.as(partner, 0, "agents", "put", summarizer, "--file", "summarizer.json")
	acme.agentos(0, "peerings", "exports", id, "--tenant", "tnt_demo", "--agents", "agt_sample_echo_v1")
	globex.agentos(0, "peerings", "exports", id, "--tenant", "tnt_sales=tnt_partner", "--agents", summarizer,
		"--max-runs", "5", "--max-class", "internal",
		"--scopes", "runs:create,runs:read,runs:cancel,tools:invoke,agents:read")
	acme.prints([]string{"tnt_partner"}, key, "peerings", "get", id)

	// Look at the peers.
	acme.prints([]string{"stk_globex globex local peering admitted true yes"}, sales, "peers", "list")
	acme.prints([]string{"usable yes\n", "agreed protocol contract 1.2, API v1\n", agreedFeatures, "\nagents " + summarizer}, sales, "peers", "get", "stk_globex", "--all")
	acme.prints([]string{"differs"}, sales, "peers", "compare", "stk_acme", "stk_globex")
	acme.prints([]string{"stk_globex of globex responded at TCP " + globex.host.Addr + ":8421"}, key, "peers", "ping", "stk_globex")

	// Create routes, and a run that is forwarded.
	acme.as(sales, 0, "routes", "put", "rte_summaries", "--agent", summarizer, "--to", "globex",
		"--ruleset", "pol_default", "--max-class", "internal")
	acme.as(sales, 0, "routes", "put", "rte_canary", "--agent", "agt_triage", "--label", "team=red",
		"--to", "local=95", "--to", "globex=5", "--ruleset", "pol_default", "--max-class", "internal")
	acme.prints([]string{
		"target stk_globex\n", "\nroute rte_summaries\n", "stk_globex globex yes route The route rte_summaries targets this node.", "stk_globex globex yes live The node is healthy and has capacity for ",
		"stk_acme acme no route The route rte_summaries matches this run but does not target this node.", "stk_acme acme no agent The agent " + summarizer + " is not hosted here.",
	}, sales, "routes", "explain", "--agent", summarizer)
	acme.prints([]string{summarizer}, sales, "agents", "list")
	out := acme.as(sales, 0, "runs", "create", "--agent", summarizer, "--text", "Summarize: two organisations", "--watch")
	if !strings.Contains(out.Stdout, "by route rte_summaries, redacted by pol_default") || !strings.HasSuffix(out.Stdout, "\necho: Summarize: two organisations\n") {
		t.Errorf("runs create --watch:\n%s", out.Stdout)
	}
	suspends(acme, globex, id, sales, partner)

	// Revoke the peering: nothing is forwarded any more, and each side has to revoke it on its own.
	acme.agentos(0, "peerings", "delete", id, "--yes-really")
	acme.as(sales, 5, "runs", "create", "--agent", summarizer, "--text", "too late")
	acme.prints([]string{"target none\n", "no peering "}, sales, "routes", "explain", "--agent", summarizer)
	globex.prints([]string{"state active\n"}, key, "peerings", "get", id)
	globex.prints([]string{"reachable no: "}, key, "peers", "get", "stk_acme")
	globex.agentos(0, "peerings", "delete", id, "--yes-really")
}

// writeKey writes the administrator's key to the file that the operator's commands read, and returns its path.
func writeKey(o *org) string {
	o.t.Helper()
	o.agentos(0, "version")
	return filepath.Join(o.dir, "key")
}

// suspends suspends and resumes a peering while the other side executes a run. The run must wait, and then continue.
func suspends(acme, globex *org, id, sales, partner string) {
	t := acme.t
	t.Helper()
	made := acme.as(sales, 0, "runs", "create", "--agent", summarizer, "--text", "/wait 3s\n/say it went on", "--output", "json")
	runID := harness.Answer{Body: []byte(made.Stdout)}.Str("run.run_id")
	acme.prints([]string{"status running\n"}, sales, "runs", "get", runID)
	acme.agentos(0, "peerings", "suspend", id)
	acme.prints([]string{"reachable no: The peering is suspended."}, sales, "peers", "get", "stk_globex")
	globex.prints([]string{"status completed\n", "tokens 11, "}, partner, "runs", "get", runID) // acme has not received the end
	acme.prints([]string{"status running\n"}, sales, "runs", "get", runID)
	acme.as(sales, 5, "runs", "create", "--agent", summarizer, "--text", "not now")
	acme.prints([]string{"target none\n", "stk_globex globex no peering The peering with globex is suspended."}, sales, "routes", "explain", "--agent", summarizer)
	acme.agentos(0, "peerings", "resume", id)
	out := acme.as(sales, 0, "runs", "watch", runID)
	if strings.Count(out.Stdout, "run.completed") != 1 || !strings.HasSuffix(out.Stdout, "\nit went on\n") {
		t.Errorf("the run under a peering that was suspended and resumed:\n%s", out.Stdout)
	}
	globex.prints([]string{"status completed\n"}, partner, "runs", "get", runID)
}
