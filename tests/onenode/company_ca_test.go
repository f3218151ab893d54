package onenode_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/ports"
)

// The check of the settings and `up` both name the trust domain of a CA that doesn't fit.
//
// Requirements: N4.
func TestCompanyCA_OtherTrustDomain(t *testing.T) {
	t.Parallel()
	ca := harness.NewAuthority(t, "acme")
	dir := t.TempDir()
	agentos := func(args ...string) harness.Outcome {
		return harness.Command(t, soon, dir, []string{"XDG_CONFIG_HOME=" + dir}, append([]string{suite.Binary(t)}, args...)...)
	}
	wantRefusal := func(out harness.Outcome, want string) {
		t.Helper()
		if out.Code == 0 {
			t.Errorf("got %+v, want a failure", out)
		}
		wantText(t, out.Stderr, want)
	}

	check := []string{"node", "config", "--check", "--organization=acme", "--ca-cert-file=" + ca.CertFile}
	wantRefusal(agentos(append(check, "--ca-key-file="+ca.KeyFile)...), "--trust-domain acme")

	check = append(check, "--trust-domain=acme")
	wantRefusal(agentos(append(check, "--ca-key-file="+harness.NewAuthority(t, "acme").KeyFile)...), "matches the CA")
	for _, keyFile := range []string{ca.KeyFile, "/only/on/the/node", "command:false"} {
		if out := agentos(append(check, "--ca-key-file="+keyFile)...); out.Code != 0 {
			t.Errorf("with the key %s: got %+v, want a valid configuration", keyFile, out)
		}
	}

	port, err := ports.Free(6)
	if err != nil {
		t.Fatal(err)
	}
	answers := fmt.Sprintf("organization: acme\nnodes: {stk_a: '127.0.0.1:%d'}\nconfig_dir: %s/acme\n"+
		"settings: {ca_cert_file: %s, ca_key_file: %s}\n", port, dir, ca.CertFile, ca.KeyFile)
	if err := os.WriteFile(filepath.Join(dir, "acme.yaml"), []byte(answers), 0o600); err != nil {
		t.Fatal(err)
	}

	up := []string{"up", "--mode", "prod", "--answers", "acme.yaml"}
	wantText(t, agentos(up...).Stdout, "prepared")
	starter.Launch(t, dir, nil, []string{suite.Binary(t), "node", "run", "--config", "acme/stk_a.yaml", "--data-dir", "data"})

	var out harness.Outcome
	harness.Poll(soon, 200*time.Millisecond, func() bool {
		out = agentos(up...)
		return out.Code == 2
	})
	wantRefusal(out, "--trust-domain acme")
}

// A node renews its certificate although its CA may not sign the public name that it advertises.
//
// Requirements: N4.
func TestCompanyCA_NameConstraints(t *testing.T) {
	t.Parallel()
	ca := harness.NewDatedAuthority(t, "acme.agentos.internal", time.Now().Add(-time.Hour), time.Now().Add(time.Hour), "acme.internal")
	c := harness.NewCluster(t, suite.Binary(t), &starter, 1, "--ca-cert-file="+ca.CertFile, "--ca-key-file="+ca.KeyFile,
		"--certificate-life=6s", "--api-advertise=agents.acme.example:443", "--federation-advertise=a.acme.internal:8421")

	node := c.Nodes[0]
	first := node.Certificate(t).Leaf
	if !harness.Poll(soon, 100*time.Millisecond, func() bool { return !node.Certificate(t).Leaf.Equal(first) }) {
		t.Fatalf("the certificate was not renewed:\n%s", node.Output())
	}

	if got, want := node.Certificate(t).Leaf.DNSNames, []string{"a.acme.internal"}; !slices.Equal(got, want) {
		t.Errorf("got the names %v, want %v", got, want)
	}
}

// The status of the cluster names a member that should have renewed its certificate. Here it can't,
// because no member has the seal key.
func TestCompanyCA_OverdueRenewal(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, suite.Binary(t), &starter, 1, "--certificate-life=6s")
	node := c.Nodes[0]
	node.Stop(t)
	if err := os.Remove(filepath.Join(node.DataDir, "trust", "seal.key")); err != nil {
		t.Fatal(err)
	}
	node.Launch(t)

	const want = "should have renewed its certificate"
	var out harness.Outcome
	harness.Poll(soon, 200*time.Millisecond, func() bool {
		out = harness.Command(t, soon, t.TempDir(), nil, suite.Binary(t), "cluster", "status", "--data-dir", node.DataDir)
		return strings.Contains(out.Stdout+out.Stderr, want)
	})
	wantText(t, out.Stdout+out.Stderr, want)
}
