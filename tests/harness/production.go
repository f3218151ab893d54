package harness

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"strings"
	"testing"
	"time"
)

// ProductionCluster is a cluster on loopback in mode prod, with the default timing and without a model.
type ProductionCluster struct {
	*Cluster
	// CAFile has the certificate that verifies the API of each node.
	CAFile string
	// SealKeyFile has the cluster's seal key, and Args are the flags of its nodes.
	SealKeyFile string
	Args        []string
}

// NewProductionCluster is like NewCluster for nodes in mode prod.
func NewProductionCluster(tb testing.TB, binary string, starter *Starter, count int, args ...string) *ProductionCluster {
	tb.Helper()
	return NewProductionOrganization(tb, binary, starter, "acme", count, args...)
}

// NewProductionOrganization is like NewProductionCluster for an organisation with the given name.
func NewProductionOrganization(tb testing.TB, binary string, starter *Starter, name string, count int, args ...string) *ProductionCluster {
	tb.Helper()
	c := NewOrganization(tb, binary, starter, name)

	ca := NewAuthority(tb, "web.example")
	cert := ca.Issue(tb, Identity{Hosts: []string{"127.0.0.1"}, Until: time.Now().Add(12 * time.Hour)})
	pemFile := writePEM(tb, c.dir, "api.pem", cert)
	c.apiTLS = &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "127.0.0.1"}
	c.apiTLS.RootCAs.AddCert(ca.cert)
	c.env = []string{"SSL_CERT_FILE=" + ca.CertFile} // the nodes trust this CA as they would a public CA

	sealKeyFile := writeFile(tb, c.dir, "seal.key", randomKey())
	args = append([]string{
		"--mode=prod", "--timing=standard", "--organization=" + c.Organization,
		"--api-tls-cert-file=" + pemFile, "--api-tls-key-file=" + pemFile,
		"--seal-key-file=" + sealKeyFile,
		"--gossip-key-file=" + writeFile(tb, c.dir, "gossip.key", randomKey()),
	}, args...)
	for i := range count {
		c.AddNode(tb, fmt.Sprintf("stk_n%d", i+1), args...)
	}
	c.AwaitVoters(tb, min(count, 5))
	return &ProductionCluster{Cluster: c, CAFile: ca.CertFile, SealKeyFile: sealKeyFile, Args: args}
}

// Env returns the variables with which the command line uses a key at a node's URL or AdminURL.
func (c *ProductionCluster) Env(tb testing.TB, url, key string) []string {
	tb.Helper()
	return []string{
		"AGENTOS_API_URL=" + strings.Replace(url, "http:", "https:", 1),
		"AGENTOS_KEY_FILE=" + writeFile(tb, tb.TempDir(), "key", key),
		"AGENTOS_CA_FILE=" + c.CAFile,
	}
}
