package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/peer/trust"
)

// syncCertificate renews the node's certificate when it is old or not valid yet, or when the
// organisation has replaced its CA, and adopts the CAs of the cluster's record.
func (n *Node) syncCertificate(ctx context.Context) error {
	record, now := n.cluster.members.Load().Cluster(), n.cluster.credentials.tls
	if record.ID == "" { // this node's copy of the store doesn't have it yet
		return nil
	}
	if _, wrong := n.w.clock.Time(); wrong { // by a wrong clock, every certificate may be due
		return nil
	}

	authorities, _, err := trust.ParseBundle(record.CA)
	if err != nil {
		return err
	}
	signs, bundle := trust.Fingerprint(authorities[0]), record.Bundle()
	due := !now.Valid() || !time.Now().Before(now.RenewAt())
	if now.Authority() == signs && (!due || time.Now().After(authorities[0].NotAfter)) { // no certificate outlasts its CA
		if bytes.Equal(bundle, now.BundlePEM()) {
			return nil
		}
		return n.installCertificate(now.CertificatePEM(), bundle)
	}
	cert, err := n.cluster.membership.Renew(ctx, &n.cluster.credentials.key.PublicKey, n.hosts())
	if err != nil {
		return fmt.Errorf("certificate: %v", err) // not wrapped: whoever refuses to sign doesn't say that this node is unwanted
	}
	if err := n.installCertificate(cert, bundle); err != nil {
		return err
	}
	if now.Authority() != signs {
		return errors.New("failed to get a node certificate from the new CA: the signing node still uses the old CA")
	}
	return nil
}

// installCertificate uses a certificate and the CAs by which nodes are verified, and saves them. The certificate comes with endorsements, so it is
// also valid with the CAs that were saved before.
func (n *Node) installCertificate(cert, bundle []byte) error {
	return n.installCertificateFor(nodeKeyName, cert, bundle)
}

// installCertificateFor is installCertificate for the private key in a file of the trust folder.
func (n *Node) installCertificateFor(keyName string, cert, bundle []byte) error {
	keyPEM, err := os.ReadFile(n.dir.Trust(keyName))
	if err != nil {
		return err
	}
	credentials := n.cluster.credentials.tls
	if err := credentials.Replace(cert, keyPEM, bundle); err != nil {
		return fmt.Errorf("certificate: %w", err)
	}
	n.log.Info("node TLS certificate installed",
		zap.Time("expires", credentials.Leaf().NotAfter), zap.String("ca_fingerprint", credentials.Authority()))
	if err := WriteFile(n.dir.Trust(nodeCertName), cert, 0o644); err != nil {
		return err
	}
	n.cluster.transport.Recheck()
	return WriteFile(n.dir.Trust(caName), bundle, 0o644)
}

// readmit gets a new certificate for a node that the others refuse: they are of a release that
// doesn't accept members by their keys, or their member list lacks this node. refused is what they
// said; nil means that they don't refuse it.
func (n *Node) readmit(ctx context.Context, refused error) error {
	if !cluster.Refused(refused) {
		return nil
	}
	cert, bundle, err := n.cluster.membership.Readmit(ctx, n.hosts())
	if err != nil && !fault.Is(err, fault.Forbidden) && !n.cluster.credentials.tls.Valid() {
		return n.useProvisionalCertificate()
	}
	if err != nil {
		n.log.Debug("failed to obtain a new certificate from any member", zap.Error(err))
		return nil // refused says what is wrong
	}
	return n.installCertificate(cert, bundle)
}

// useProvisionalCertificate replaces an invalid certificate in memory only, because the node may have
// been removed. If it is still a member, the next renewal saves a regular one.
func (n *Node) useProvisionalCertificate() error {
	c := n.cluster.credentials
	cert, bundle, err := n.cluster.membership.SignProvisional(&c.key.PublicKey)
	if err != nil {
		return fmt.Errorf("certificate: %v", err) // not wrapped, as in syncCertificate
	}
	keyPEM, err := os.ReadFile(n.dir.Trust(nodeKeyName))
	if err != nil {
		return err
	}
	return c.tls.Replace(cert, keyPEM, bundle)
}

// retiredCAs returns the organisation's CAs that are no longer trusted.
func (n *Node) retiredCAs() []byte {
	if members := n.cluster.members.Load(); members != nil {
		return cluster.RetiredCAs(members.Cluster())
	}
	return nil
}

// caWarnings returns a warning if the organisation's CA is not valid by this machine's clock. Only an
// operator replaces it, because the clock may be what is wrong.
func (n *Node) caWarnings() []string {
	authorities, _, err := trust.ParseBundle(n.cluster.credentials.tls.BundlePEM())
	if err != nil || trust.ValidAt(authorities[0], time.Now()) || n.clockIsWrong() {
		return nil
	}
	return []string{fmt.Sprintf("The clock of %s is outside the CA's validity period (%s to %s), so partners and "+
		"joining nodes will reject the CA. If the clock is correct, replace the CA: agentos cluster rotate-ca", n.dir.id.StackID,
		authorities[0].NotBefore.Format(time.RFC3339), authorities[0].NotAfter.Format(time.RFC3339))}
}

// renewalWarnings returns a warning if the node should have renewed its certificate by now. It allows
// for an election, or for a tenth of the remaining time if that is less.
func (n *Node) renewalWarnings() []string {
	credentials := n.cluster.credentials.tls
	due := credentials.RenewAt()
	expires := credentials.Leaf().NotAfter

	grace := min(time.Minute, expires.Sub(due)/10)
	caIsInvalid := len(n.caWarnings()) > 0 // no renewal would help
	if time.Since(due) < grace || caIsInvalid || n.clockIsWrong() {
		return nil
	}
	return []string{fmt.Sprintf("Node %s should have renewed its certificate at %s, and it is valid until %s. "+
		"The node's log has the reason.", n.dir.id.StackID, due.Format(time.RFC3339), expires.Format(time.RFC3339))}
}
