package cluster_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// clusterOf returns the cluster that a node says it belongs to.
func clusterOf(t *testing.T, d *harness.Deployment, n harness.AccessNode) string {
	t.Helper()
	c := harness.NewClient(n.APIURL, d.Key(t, "tnt_demo", "platform_admin"))
	defer c.Close()
	return c.Want(t, 200, "GET", "/v1/admin/cluster", nil).Str("cluster.cluster_id")
}

// lose deletes a node's data directory.
func lose(t *testing.T, n harness.AccessNode) {
	t.Helper()
	if err := os.RemoveAll(n.DataDir); err != nil {
		t.Fatal(err)
	}
}

// TestUp_LatestRelease lets up repair a deployment of the latest release whose first node has lost its
// data. The two others still run that release.
//
// Requirements: N5, O3.
func TestUp_LatestRelease(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	d := harness.NewDeployment(t, harness.ReleasedBinary(t, harness.LatestRelease))
	d.Shape = []string{"--orgs", "1", "--nodes", "3"}
	d.Up(t)
	nodes := d.Org(t, "acme").Nodes
	want := clusterOf(t, d, nodes[1])
	d.KillNode(t, nodes[0])
	lose(t, nodes[0])
	d.Binary = suite.Binary(t)
	d.Up(t)
	for _, n := range d.Org(t, "acme").Nodes {
		if got := clusterOf(t, d, n); got != want {
			t.Errorf("%s belongs to the cluster %s, not %s", n.StackID, got, want)
		}
	}
}

// TestUp_LostDirectories checks that up creates a cluster only once: the first node joins the two others again after it has lost its
// data, and if all have lost theirs, up says so and changes nothing until the user decides.
//
// Requirements: O3, N3.
func TestUp_LostDirectories(t *testing.T) {
	t.Parallel()
	d := harness.NewDeployment(t, suite.Binary(t))
	d.Shape = []string{"--orgs", "1", "--nodes", "3"}
	d.Up(t)
	nodes := d.Org(t, "acme").Nodes
	first := clusterOf(t, d, nodes[0])
	user := harness.NewClient(nodes[1].APIURL, d.Key(t, "tnt_demo", "tenant_user"))
	defer user.Close()
	run := user.Want(t, 201, "POST", "/v1/agents/agt_sample_echo_v1/runs", harness.Body("/say kept", nil)).Str("run.run_id")
	user.Journal(t, run)

	d.KillNode(t, nodes[0])
	lose(t, nodes[0])
	if out := d.CLI(t, "restart", nodes[0].StackID); out.Code != 1 || !strings.Contains(out.Stderr, "next, try: "+d.Binary+" up") {
		t.Errorf("restart of a node without data: exit code %d\n%s", out.Code, out.Stderr)
	}
	d.Up(t)
	nodes = d.Org(t, "acme").Nodes
	for _, n := range nodes {
		if got := clusterOf(t, d, n); got != first {
			t.Errorf("%s belongs to the cluster %s, not %s", n.StackID, got, first)
		}
		c := harness.NewClient(n.APIURL, d.Key(t, "tnt_demo", "tenant_user"))
		c.Journal(t, run)
		c.Close()
	}

	if out := d.CLI(t, "nuke", "--yes-really"); out.Code != 0 {
		t.Fatalf("nuke: exit code %d\n%s", out.Code, out.Stderr)
	}
	for _, n := range nodes {
		lose(t, n)
	}
	out := d.CLI(t, "up")
	key := filepath.Join(d.StateDir, "keys", "tnt_demo.platform_admin.key")
	if out.Code != 1 || !strings.Contains(out.Stderr, "all of its data directories are missing") || !strings.Contains(out.Stderr, "remove "+key) {
		t.Fatalf("up without any data: exit code %d\n%s", out.Code, out.Stderr)
	}
	for _, n := range nodes {
		if _, err := os.Stat(n.DataDir); !os.IsNotExist(err) {
			t.Errorf("%s has a data directory again: %v", n.StackID, err)
		}
	}
	if err := os.Remove(key); err != nil {
		t.Fatal(err)
	}
	d.Up(t)
	if got := clusterOf(t, d, d.Org(t, "acme").Nodes[2]); got == first {
		t.Error("the new cluster has the old one's id")
	}
}
