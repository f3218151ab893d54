package cluster_test

import (
	"bytes"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/cluster/internal/clustertest"
	"github.com/nexixai/agentos/tests/harness"
)

const day = 24 * time.Hour

// datedCA returns a CA that is valid for ten years from now plus shift, and the flags that use it.
func datedCA(t *testing.T, shift time.Duration) (*harness.Authority, []string) {
	t.Helper()
	ca := harness.NewDatedAuthority(t, "acme.agentos.internal", time.Now().Add(shift), time.Now().Add(shift+3650*day))
	return ca, []string{"--ca-cert-file=" + ca.CertFile, "--ca-key-file=" + ca.KeyFile}
}

// awaitRenewed waits until the nodes serve, and have saved a valid certificate.
func awaitRenewed(t *testing.T, tn *harness.Tenant, nodes ...*harness.Node) {
	t.Helper()
	for _, n := range nodes {
		if !harness.Poll(bound, 50*time.Millisecond, func() bool {
			leaf := n.Certificate(t).Leaf
			return !n.Running() || time.Now().After(leaf.NotBefore) && time.Now().Before(leaf.NotAfter)
		}) || !n.Running() {
			t.Fatalf("%s has no valid certificate:\n%s", n.Name, n.Output())
		}
		n.AwaitReady(t)
		tn.Client = n.Client(tn.Key)
		tn.Journal(t, tn.Create(t, "/say again", nil))
	}
}

// TestExpiry_SingleNode starts a node whose certificate has expired, or is not valid yet.
//
// Requirements: N4.
func TestExpiry_SingleNode(t *testing.T) {
	t.Parallel()
	ca, flags := datedCA(t, -1000*day)
	c := harness.NewCluster(t, suite.Binary(t), &starter, 1, flags...)
	tn, n := harness.NewTenant(t, c.Admin(t, 0), nil), c.Nodes[0]
	for _, shift := range []time.Duration{-500 * day, 70 * day} {
		n.Stop(t)
		ca.Redate(t, n, shift)
		n.Launch(t)
		awaitRenewed(t, tn, n)
	}
}

// TestExpiry_Members lets the certificate of one member expire, then those of all, and then that of
// the member from which the cluster is recovered. A member that was removed meanwhile stays out.
//
// Requirements: N3, N4.
func TestExpiry_Members(t *testing.T) {
	t.Parallel()
	ca, flags := datedCA(t, -1000*day)
	c := harness.NewCluster(t, suite.Binary(t), &starter, 3, flags...)
	tn, last := harness.NewTenant(t, c.Admin(t, 0), nil), c.Nodes[2]
	last.Kill(t)
	ca.Redate(t, last, -100*day)
	last.Launch(t)
	awaitRenewed(t, tn, last)

	c.EachRunning(func(n *harness.Node) { n.Kill(t) })
	for i, shift := range []time.Duration{-100 * day, -500 * day, 70 * day} {
		ca.Redate(t, c.Nodes[i], shift)
		c.Nodes[i].Launch(t)
	}
	awaitRenewed(t, tn, c.Nodes...)
	c.AwaitVoters(t, 3)

	last.Kill(t)
	c.AwaitVoters(t, 2)
	agentos(t, append([]string{"cluster", "remove", last.Name, "--yes-really"}, clustertest.AdminFlags(t, c, 0)...)...)
	ca.Redate(t, last, -100*day)
	expired := last.Certificate(t).Leaf.Raw
	last.Launch(t)
	if code := last.Wait(t); code == 0 || !strings.Contains(last.Output(), "was removed") {
		t.Errorf("the removed node exits with %d:\n%s", code, last.Output())
	}
	if !bytes.Equal(expired, last.Certificate(t).Leaf.Raw) {
		t.Error("the removed node has a new certificate")
	}

	c.EachRunning(func(n *harness.Node) { n.Kill(t) })
	survivor := c.Nodes[0]
	ca.Redate(t, survivor, -100*day)
	agentos(t, "cluster", "recover", "--data-dir", survivor.DataDir, "--yes-really")
	survivor.Launch(t)
	awaitRenewed(t, tn, survivor)
}

// TestExpiry_CA creates clusters under a clock that is far ahead or behind, so that their CA is not
// valid. They serve, warn, and get a valid CA by the command that the warning names.
//
// Requirements: N4.
func TestExpiry_CA(t *testing.T) {
	t.Parallel()
	for _, shift := range []time.Duration{70 * day, -5000 * day} {
		_, flags := datedCA(t, shift)
		c := harness.NewCluster(t, suite.Binary(t), &starter, 1, flags...)
		tn := harness.NewTenant(t, c.Admin(t, 0), nil)
		tn.Journal(t, tn.Create(t, "/say served", nil))
		warns := func() bool {
			return strings.Contains(string(c.Describe(t, 0).Body), "is outside the CA's validity period")
		}
		if !warns() {
			t.Errorf("no warning: %s", c.Describe(t, 0).Body)
		}
		c.Admin(t, 0).Want(t, 200, "POST", "/v1/admin/cluster:rotate-ca", nil)
		if !harness.Poll(bound, 50*time.Millisecond, func() bool { return !warns() }) {
			t.Fatalf("the warning stays:\n%s", c.Nodes[0].Output())
		}
		awaitRenewed(t, tn, c.AddNode(t, "stk_n2"))
		c.EachRunning(func(n *harness.Node) { n.Kill(t) })
	}
}

// TestExpiry_Suspended suspends a member while its certificate expires and the CA is replaced more
// often than its endorsements reach back.
//
// Requirements: N4.
func TestExpiry_Suspended(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, suite.Binary(t), &starter, 3, "--certificate-life=12s")
	tn, n := harness.NewTenant(t, c.Admin(t, 0), nil), c.Nodes[2]
	agentos(t, append([]string{"cluster", "transfer", c.Nodes[0].Name}, clustertest.AdminFlags(t, c, 0)...)...)
	n.Signal(t, syscall.SIGSTOP)
	for range 5 { // a certificate comes with four endorsements
		c.Admin(t, 0).Want(t, 200, "POST", "/v1/admin/cluster:rotate-ca", nil)
		c.Admin(t, 0).Want(t, 200, "POST", "/v1/admin/cluster:retire-ca", nil)
	}
	harness.Poll(bound, 100*time.Millisecond, func() bool { return time.Now().After(n.Certificate(t).Leaf.NotAfter) })
	n.Signal(t, syscall.SIGCONT)
	c.AwaitVoters(t, 3)
	awaitRenewed(t, tn, n)
	c.Equal(t)
}
