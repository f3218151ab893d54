package tenantmoves_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// site is a cluster whose API also serves admin calls.
type site struct {
	binary string
	url    string
	root   *harness.Client
}

// sharedSite returns the package's demo.
func sharedSite(t *testing.T) *site {
	t.Helper()
	d := suite.Shared(t)
	return &site{binary: suite.Binary(t), url: d.Node().APIURL, root: d.Admin(t)}
}

func siteOf(t *testing.T, binary string, c *harness.Cluster) *site {
	t.Helper()
	return &site{binary: binary, url: c.Nodes[0].URL(), root: c.Admin(t, 0)}
}

// tenant is a tenant of a site, with a directory in which commands run.
type tenant struct {
	*harness.Tenant
	site *site
	dir  string
	// env is added to the environment of its commands.
	env []string
}

// emptyTenant creates a tenant. members are further members of its request, as JSON.
func emptyTenant(t *testing.T, root *harness.Client, tenantID string, members ...string) *harness.Tenant {
	t.Helper()
	members = append(members, fmt.Sprintf(`"tenant_id":%q,"plan_tier":"enterprise"`, tenantID))
	root.Want(t, 201, "POST", "/v1/admin/tenants", harness.JSON(`{"tenant_create":{%s}}`, strings.Join(members, ",")))
	return administer(t, root, tenantID)
}

// administer issues a key for a tenant's administrator.
func administer(t *testing.T, root *harness.Client, tenantID string) *harness.Tenant {
	t.Helper()
	key := root.Want(t, 201, "POST", "/v1/admin/tenants/"+tenantID+"/keys",
		harness.JSON(`{"principal_id":"usr_admin","principal_type":"user","roles":["tenant_admin"]}`))
	return &harness.Tenant{Client: root.As(key.Str("key.secret")), ID: tenantID, Root: root}
}

func newID() string { return "tnt_" + harness.Marker()[:12] }

func (s *site) newTenant(t *testing.T, members ...string) *tenant {
	t.Helper()
	return &tenant{Tenant: emptyTenant(t, s.root, newID(), members...), site: s, dir: t.TempDir()}
}

// environment returns the variables with which the command line calls the site with a key.
func (n *tenant) environment(t *testing.T, key string) []string {
	t.Helper()
	keyFile := filepath.Join(t.TempDir(), "key")
	writeFile(t, keyFile, key)
	return append([]string{"AGENTOS_API_URL=" + n.site.url, "AGENTOS_KEY_FILE=" + keyFile}, n.env...)
}

// result is the output of a command.
type result struct {
	harness.Outcome
	t *testing.T
}

// says checks that the output has each text. The width of columns doesn't matter.
func (r result) says(texts ...string) result {
	r.t.Helper()
	output := strings.Join(strings.Fields(r.Stdout+r.Stderr), " ")
	for _, text := range texts {
		if !strings.Contains(output, text) {
			r.t.Errorf("got the output\n%s%s\nwant it to contain %q", r.Stdout, r.Stderr, text)
		}
	}
	return r
}

// omits checks that the output has none of the texts.
func (r result) omits(texts ...string) result {
	r.t.Helper()
	for _, text := range texts {
		if strings.Contains(r.Stdout+r.Stderr, text) {
			r.t.Errorf("got the output\n%s%s\nwant it not to contain %q", r.Stdout, r.Stderr, text)
		}
	}
	return r
}

func (n *tenant) runAs(t *testing.T, key string, wantCode int, args ...string) result {
	t.Helper()
	out := harness.Command(t, 20*bound, n.dir, n.environment(t, key), append([]string{n.site.binary}, args...)...)
	if out.Code != wantCode {
		t.Fatalf("%v: got the exit code %d, want %d\n%s%s", args, out.Code, wantCode, out.Stdout, out.Stderr)
	}
	return result{out, t}
}

// run runs a command as the tenant's administrator.
func (n *tenant) run(t *testing.T, wantCode int, args ...string) result {
	t.Helper()
	return n.runAs(t, n.Key, wantCode, args...)
}

// operate runs a command as the platform's administrator.
func (n *tenant) operate(t *testing.T, wantCode int, args ...string) result {
	t.Helper()
	return n.runAs(t, n.Root.Key, wantCode, args...)
}

// export exports the tenant, and returns the directory.
func (n *tenant) export(t *testing.T) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "export")
	n.operate(t, 0, "tenants", "export", n.ID, "--out", dir)
	return dir
}

func (n *tenant) importFrom(t *testing.T, dir string, wantCode int, flags ...string) result {
	t.Helper()
	return n.run(t, wantCode, append([]string{"tenants", "import", n.ID, "--from", dir}, flags...)...)
}

// lastWrite returns the last record of a success in the tenant's audit log. A node records refusals
// later, so they don't count.
func (n *tenant) lastWrite(t *testing.T) string {
	t.Helper()
	for line := range strings.Lines(n.operate(t, 0, "audit", "list", "--tenant", n.ID, "--newest", "--limit", "100", "--lines").Stdout) {
		if strings.Contains(line, `"outcome":"ok"`) {
			return line
		}
	}

	t.Fatal("the audit log's last page has no success")
	return ""
}

// writesNothing checks that do adds no write to the tenant's audit log.
func (n *tenant) writesNothing(t *testing.T, do func()) {
	t.Helper()
	before := n.lastWrite(t)
	do()
	if after := n.lastWrite(t); after != before {
		t.Errorf("got the new audit record %s, want none", after)
	}
}

// put creates or replaces an object, whose members are given as JSON.
func put(t *testing.T, c *harness.Tenant, noun, objectID, members string) harness.Answer {
	t.Helper()
	a := c.Do(t, "PUT", collections()[noun]+"/"+objectID, harness.JSON(`{%q:{%s}}`, noun, members))
	if a.Status >= 300 {
		t.Fatalf("put of %s %s: got %d %s, want success", noun, objectID, a.Status, a.Body)
	}
	return a
}

func remember(t *testing.T, c *harness.Tenant, path, value string) {
	t.Helper()
	if a := c.Do(t, "PUT", "/v1/memory/"+path, fmt.Appendf(nil, `{"value":%s}`, value)); a.Status >= 300 {
		t.Fatalf("put of %s: got %d %s, want success", path, a.Status, a.Body)
	}
}

func collections() map[string]string {
	return map[string]string{
		"ruleset": "/v1/policy/rulesets", "budget": "/v1/budgets", "tool": "/v1/tools", "agent": "/v1/agents",
		"route": "/v1/federation/routes", "schedule": "/v1/schedules", "webhook": "/v1/webhooks",
	}
}

// definitions returns the tenant's whole definitions by their kind, without what an import can't keep.
func definitions(t *testing.T, c *harness.Tenant) map[string][]map[string]any {
	t.Helper()
	all := make(map[string][]map[string]any)

	for noun, path := range collections() {
		items, _ := c.Want(t, 200, "GET", path+"?consistency=linearizable", nil).At(noun + "s").([]any)
		for _, item := range items {
			fields := item.(map[string]any)
			if fields["created_at"] == nil || fields["kind"] == "builtin" { // or hosted by a peer
				continue
			}

			for _, name := range []string{"tenant_id", "created_at", "updated_at", "revision"} {
				delete(fields, name)
			}
			if noun == "schedule" {
				for _, name := range []string{"status", "next_at", "hook_url", "principal_id"} {
					delete(fields, name)
				}
			}
			all[noun] = append(all[noun], fields)
		}
	}
	return all
}

func wantEqual(t *testing.T, what string, got, want any) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		gotJSON, _ := json.Marshal(got)
		wantJSON, _ := json.Marshal(want)
		t.Errorf("%s:\n got %s\nwant %s", what, gotJSON, wantJSON)
	}
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

func writeFile(t *testing.T, path, content string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}

// handmade returns an export that has only a tenant and these files.
func handmade(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	writeFile(t, filepath.Join(dir, "tenant.jsonl"),
		`{"tenant_id":"tnt_old","created_at":"2026-01-01T00:00:00Z","default_policy_id":"pol_reversible"}`)

	for name, content := range files {
		writeFile(t, filepath.Join(dir, name), content)
	}
	return dir
}

// passages returns the lines of so many values in the namespace manual, of about 1 KB each.
func passages(count int) string {
	var lines strings.Builder
	for i := range count {
		text := fmt.Sprintf("Passage %d. %s", i, strings.Repeat(fmt.Sprintf("Part %d is returned within thirty days. ", i%977), 24))
		fmt.Fprintf(&lines, `{"namespace":"manual","key":"p%07d","value":{"text":%q},"metadata":{"n":%d}}`+"\n", i, text, i)
	}
	return lines.String()
}

func countValues(t *testing.T, c *harness.Client, namespace string) int {
	t.Helper()
	return int(c.Want(t, 200, "GET", "/v1/memory/"+namespace+":status?consistency=linearizable", nil).Int("memory_status.values"))
}
