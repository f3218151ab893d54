package tenantmoves_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// storePrivateMemory has a customer and two users store a value each, and returns the customer.
// The id of the second user makes a namespace whose name looks like a customer's.
func storePrivateMemory(t *testing.T, seller *tenant) *harness.Tenant {
	t.Helper()
	store := func(value string) string { return fmt.Sprintf(`/call tool.kv.put {"key":"note","value":%q}`, value) }

	seller.Agent = "agt_notes"
	put(t, seller.Tenant, "agent", "agt_notes", `"name":"Notes","model_ref":"tier:fast","memory_owner":"user","tool_ids":["tool.kv.put"]`)
	finish(t, seller.Tenant, "agt_notes", store("of-ann"), `"context":{"user_id":"ann"}`)
	finish(t, seller.Tenant, "agt_notes", store("of-bob"), `"context":{"user_id":"bob@example.com"}`)

	customer := seller.Customer(t, newID())
	offered := customer.Want(t, 200, "GET", "/v1/agents", nil).Str("agents.0.agent_id")
	finish(t, customer, offered, store("of-customer"), `"context":{"user_id":"carl"}`)

	remember(t, seller.Tenant, "kv.run.run_1/note", `"of-run"`)
	remember(t, seller.Tenant, "kv/note", `"of-all"`)
	return customer
}

// namespacesOf returns the namespace of each value of an export that is a string, by that string.
func namespacesOf(t *testing.T, dir string) map[string]string {
	t.Helper()
	found := make(map[string]string)
	for line := range strings.Lines(readFile(t, filepath.Join(dir, "memory.jsonl"))) {
		record := harness.Answer{Body: []byte(line)}
		if value := record.Str("value"); strings.HasPrefix(value, "of-") {
			found[value] = record.Str("namespace")
		}
	}
	return found
}

// wantMemory checks which of the values of storePrivateMemory a tenant has.
func wantMemory(t *testing.T, n *tenant, want ...string) {
	t.Helper()
	var got []string
	for value := range namespacesOf(t, n.export(t)) {
		got = append(got, value)
	}

	slices.Sort(got)
	wantEqual(t, "the values", got, want)
}

// expireAudit leaves only the last record in an export's audit log, as a short retention does.
func expireAudit(t *testing.T, dir string) {
	t.Helper()
	path := filepath.Join(dir, "audit.jsonl")
	lines := slices.Collect(strings.Lines(readFile(t, path)))
	writeFile(t, path, lines[len(lines)-1])
}

// Neither an erased customer nor a user's deleted memory returns, unless the user's namespace is named.
func TestImport_PrivateMemory(t *testing.T) {
	t.Parallel()
	n := sharedSite(t).newTenant(t)
	customer := storePrivateMemory(t, n)
	wantMemory(t, n, "of-all", "of-ann", "of-bob", "of-customer", "of-run")
	dir := n.export(t)
	namespaces := namespacesOf(t, dir)

	n.operate(t, 0, "tenants", "disable", customer.ID)
	n.operate(t, 0, "tenants", "delete", customer.ID, "--erase", "--yes-really")
	if !harness.Poll(bound, bound/1000, func() bool { return countValues(t, n.Client, namespaces["of-customer"]) == 0 }) {
		t.Fatal("the customer's memory was not erased")
	}
	for _, value := range []string{"of-all", "of-ann", "of-bob", "of-run"} {
		n.Want(t, 204, "DELETE", "/v1/memory/"+namespaces[value]+"/note", nil)
	}

	n.importFrom(t, dir, 0, "--only", "memory").says("memory 1 0 0 0 4", "of a customer is never", "of a run is never", "kv.user.ann")
	wantMemory(t, n, "of-all")

	var named []string
	for _, namespace := range namespaces {
		named = append(named, "--only", "memory/"+namespace)
	}
	n.importFrom(t, dir, 0, named...).says("memory 2 0 1 0 2")
	wantMemory(t, n, "of-all", "of-ann", "of-bob")

	// The export's list is enough without the audit log.
	expireAudit(t, dir)
	moved := n.site.newTenant(t)
	moved.importFrom(t, dir, 0, "--all").says("skipped memory/" + namespaces["of-customer"] + ": the memory of a customer")
	wantMemory(t, moved, "of-all", "of-ann", "of-bob")
}

// A customer's memory from before the list existed is found through the customer's runs.
func TestImport_UnlistedCustomer(t *testing.T) {
	t.Parallel()
	n := sharedSite(t).newTenant(t)
	storePrivateMemory(t, n)
	put(t, n.Tenant, "ruleset", "pol_names", `"redact":["email"]`)
	dir := n.export(t)

	expireAudit(t, dir)
	if err := os.WriteFile(filepath.Join(dir, "customer-memory.jsonl"), []byte(`{"namespaces":[]}`), 0o600); err != nil {
		t.Fatal(err)
	}

	moved := n.site.newTenant(t)
	moved.importFrom(t, dir, 5, "--only", "memory").says("lacks the export's rulesets pol_names")
	moved.importFrom(t, dir, 0, "--all").says("the memory of a customer").omits("lacks the export's rulesets")
	wantMemory(t, moved, "of-all", "of-ann", "of-bob")
}

// Two tools whose secrets' variables would have one name never read each other's.
func TestImport_CollidingVariables(t *testing.T) {
	t.Parallel()
	n := sharedSite(t).newTenant(t)
	for toolID, header := range map[string]string{"tool.crm": "api-key", "tool.crm.api": "key"} {
		n.Want(t, 201, "PUT", "/v1/tools/"+toolID, harness.JSON(
			`{"tool":{"kind":"http","config":{"url":"http://127.0.0.1:1/","headers":{%q:"not-a-real-key"}}}}`, header))
	}

	moved := n.site.newTenant(t)
	moved.env = []string{"TOOL_CRM_API_KEY=not-a-real-key"}
	moved.importFrom(t, n.export(t), 2, "--only", "tool").says("tool.crm:", "tool.crm.api:", "TOOL_CRM_API_KEY_")
}
