package node

import (
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/secret"
	"github.com/nexixai/agentos/internal/textfile"
	"github.com/nexixai/agentos/node/internal/datadir"
	"github.com/nexixai/agentos/peer/trust"
)

// authority creates the organisation's CA, or reads the configured one.
func (n *Node) authority() (*trust.Authority, error) {
	if n.o.CACertFile == "" {
		return trust.NewAuthority(n.o.Organization, n.o.TrustDomain, time.Now())
	}
	if n.o.CAKeyFile == "" {
		return nil, &FieldError{"ca-key-file", "is required with --ca-cert-file on the first node, which signs the other " +
			"nodes' certificates", ""}
	}

	cert, err := textfile.Read(n.o.CACertFile)
	if err != nil {
		return nil, &FieldError{"ca-cert-file", err.Error(), ""}
	}
	if err := n.o.checkCACertificate(cert); err != nil {
		return nil, err
	}

	key, err := n.readSecret("ca-key-file", n.o.CAKeyFile)
	if err != nil {
		return nil, err
	}
	return openSuppliedCA(cert, key)
}

// CheckCA returns a *FieldError if a cluster can't be created with the CA that the settings name.
// It ignores files that it can't read, which may exist only on the node's machine, and runs no command.
// It accepts any CA if the node belongs to a cluster or can only join one, because it never reads the files.
func (o Options) CheckCA() error {
	o = o.withDefaults()
	hasToken := o.JoinToken != "" || o.JoinTokenFile != ""
	waitsWithoutKey := o.JoinSecretFile != "" && o.CAKeyFile == ""
	onlyJoins := hasToken || waitsWithoutKey
	if o.CACertFile == "" || onlyJoins || isMember(o.DataDir) {
		return nil
	}

	cert, err := textfile.Read(o.CACertFile)
	if err != nil {
		return nil
	}
	if err := o.checkCACertificate(cert); err != nil {
		return err
	}

	source, err := secret.Parse(o.CAKeyFile)
	if err != nil || source.Path == "" {
		return nil
	}
	key, err := source.Read()
	if err != nil {
		return nil
	}

	_, err = openSuppliedCA(cert, key)
	return err
}

// isMember reports whether a data directory has a certificate from a cluster.
func isMember(dataDir string) bool {
	_, err := os.Stat(filepath.Join(dataDir, datadir.TrustName, nodeCertName))
	return err == nil
}

func (o Options) checkCACertificate(cert []byte) error {
	domain, err := trust.TrustDomainOf(cert)
	if err != nil {
		return &FieldError{"ca-cert-file", fault.Of(err).Message, ""}
	}

	if domain != o.TrustDomain {
		reason := fmt.Sprintf("%q doesn't match the CA's trust domain %q", o.TrustDomain, domain)
		return &FieldError{"trust-domain", reason, "use --trust-domain " + domain}
	}
	return nil
}

func openSuppliedCA(cert, key []byte) (*trust.Authority, error) {
	a, err := trust.OpenAuthority(cert, key)
	if err != nil {
		return nil, &FieldError{"ca-key-file", fault.Of(err).Message, ""}
	}

	if err := a.CheckUsable(); err != nil {
		return nil, &FieldError{"ca-cert-file", fault.Of(err).Message, ""}
	}
	return a, nil
}
