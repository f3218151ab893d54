package cluster_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// indexFiles returns the contents of a member's index files. Each names its tenant and its namespace.
func indexFiles(n *harness.Node) (all []byte) {
	names, _ := filepath.Glob(filepath.Join(n.DataDir, "search", "*"))
	for _, name := range names {
		data, _ := os.ReadFile(name) // it may have been removed meanwhile
		all = append(all, data...)
	}

	return all
}

// TestSearchIndex_Files follows the index files of three members. A consistent search at any of them finds
// what another has acknowledged. A backup has no index. After a customer's erasure and a tenant's deletion,
// no member has a file of their namespaces, not even one that was down.
func TestSearchIndex_Files(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, suite.Binary(t), &starter, 3)
	root := c.Admin(t, 0)
	seller := harness.NewSeller(t, root, nil)
	customer := seller.Customer(t, "tnt_erased")
	deleted := harness.NewTenant(t, root, nil)

	customer.Journal(t, customer.Ask(t, seller.Agent, `/call tool.kv.put {"key":"k","value":"private"}`))
	audit := seller.Want(t, 200, "GET", "/v1/admin/audit?action=memory.put", nil).Body
	private := string(regexp.MustCompile(`memory/([^/"]+)/`).FindSubmatch(audit)[1])

	namespaces := []struct {
		tenant *harness.Tenant
		name   string
		stays  bool
	}{{seller, private, false}, {deleted, "notes", false}, {seller, "handbook", true}}

	wantFound := func(n *harness.Node, tenant *harness.Tenant, namespace string) {
		t.Helper()
		path := "/v1/memory/" + namespace + ":search?consistency=linearizable"
		a := n.Client(tenant.Key).Want(t, 200, "POST", path, `{"query":"walrus"}`)
		if a.Str("results.0.key") != "long" {
			t.Errorf("%s at %s: got %.200s, want the key long", namespace, n.Name, a.Body)
		}
	}
	awaitFile := func(n *harness.Node, tenant *harness.Tenant, namespace string, want bool) {
		t.Helper()
		label := []byte(tenant.ID + "/memory/" + namespace + "/")
		if !harness.Poll(bound, 50*time.Millisecond, func() bool { return bytes.Contains(indexFiles(n), label) == want }) {
			t.Fatalf("%s has a file of %s: got %t, want %t", n.Name, label, !want, want)
		}
	}

	c.Equal(t)
	for _, ns := range namespaces {
		ns.tenant.Want(t, 201, "PUT", "/v1/memory/"+ns.name+"/long", object{"value": strings.Repeat("a walrus ", 2000)})
		for _, n := range c.Nodes {
			wantFound(n, ns.tenant, ns.name)
			awaitFile(n, ns.tenant, ns.name, true)
		}
	}

	header := []byte(`"label":"tenant/`)
	if !bytes.Contains(indexFiles(c.Nodes[0]), header) || bytes.Contains(c.Nodes[0].DecryptedBackup(t, root), header) {
		t.Errorf("want %s in the index files, and not in a backup", header)
	}

	away := c.Nodes[2]
	away.Kill(t)
	c.Leader(t)
	for tenantID, query := range map[string]string{customer.ID: "?erase=true", deleted.ID: ""} {
		root.Want(t, 200, "POST", "/v1/admin/tenants/"+tenantID+":disable", nil)
		root.Want(t, 202, "DELETE", "/v1/admin/tenants/"+tenantID+query, nil)
	}

	for _, n := range c.Nodes {
		if n == away {
			n.Launch(t)
			n.AwaitReady(t)
		}
		for _, ns := range namespaces {
			awaitFile(n, ns.tenant, ns.name, ns.stays)
		}
		wantFound(n, seller, "handbook")
	}
}

// TestSearchIndex_NoSpace gives the index too little space. The node goes on, its searches are complete,
// and it writes the index once there is room.
func TestSearchIndex_NoSpace(t *testing.T) {
	t.Parallel()
	if !harness.InNamespace(t, suite.Binary(t), 5*time.Minute) {
		return
	}
	c := harness.NewCluster(t, suite.Binary(t), &starter, 1)
	n := c.Nodes[0]
	tn := harness.NewTenant(t, c.Admin(t, 0), nil)

	dir := filepath.Join(n.DataDir, "search")
	harness.MountMemory(t, dir, "64k")
	ballast := filepath.Join(dir, "ballast")
	if err := os.WriteFile(ballast, make([]byte, 60<<10), 0o600); err != nil {
		t.Fatal(err)
	}

	for i := range 20 {
		tn.Want(t, 201, "PUT", fmt.Sprint("/v1/memory/notes/", i), object{"value": strings.Repeat("a walrus ", 100)})
	}
	wantAll := func() {
		t.Helper()
		a := tn.Want(t, 200, "POST", "/v1/memory/notes:search", `{"query":"walrus"}`)
		if a.At("results.19") == nil {
			t.Errorf("got %.200s, want 20 results", a.Body)
		}
	}

	wantAll()
	if !harness.Poll(bound, 50*time.Millisecond, func() bool { return strings.Contains(n.Output(), "no space left") }) {
		t.Fatalf("got no failed write in the log:\n%s", n.Output())
	}
	tn.Want(t, 201, "PUT", "/v1/memory/notes/more", `{"value":1}`)
	wantAll()

	if err := os.Remove(ballast); err != nil {
		t.Fatal(err)
	}
	if !harness.Poll(bound, 50*time.Millisecond, func() bool { return bytes.Contains(indexFiles(n), []byte("/notes/")) }) {
		t.Error("got no index file after space was freed")
	}
	wantAll()
}
