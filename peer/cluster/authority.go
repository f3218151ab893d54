package cluster

import (
	"context"
	"crypto/ecdsa"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// CADescription describes the organisation's CA, and how far its replacement is.
type CADescription struct {
	Fingerprint string              `json:"fingerprint"`
	ExpiresAt   time.Time           `json:"expires_at"`
	Former      []FormerDescription `json:"former"` // the latest first
	// WaitsFor and RetiresAt are nil unless nodes with certificates of a former CA are still accepted. They are refused as soon as WaitsFor is
	// empty, or else at RetiresAt.
	WaitsFor  *CAFollowers `json:"waits_for,omitempty"`
	RetiresAt *time.Time   `json:"retires_at,omitempty"`
	// RetiredAcceptedBy are the organisations that still accept a retired CA; at most maxBehind.
	RetiredAcceptedBy []string `json:"retired_accepted_by,omitempty"`
}

// RetiredCAWarning says which peers of an organisation still accept a retired CA, and how they
// can trust the present CA, which has the given fingerprint.
func RetiredCAWarning(organization, fingerprint string, peers []string) string {
	return fmt.Sprintf("These peers still accept a retired CA: %s. A peer follows by itself once it reaches this cluster. "+
		"Send trust/ca.crt from a data directory to a peer that doesn't, and have the peer run "+
		"'agentos peerings trust %s --ca ca.crt --expect-fingerprint %s'.", fault.Enumerate(peers), organization, fingerprint)
}

// FormerDescription describes a CA that was replaced.
type FormerDescription struct {
	Fingerprint string     `json:"fingerprint"`
	ReplacedAt  time.Time  `json:"replaced_at"`
	RetiredAt   *time.Time `json:"retired_at"` // nil while it is trusted
}

// CAFollowers are those that don't use the present CA yet.
type CAFollowers struct {
	Members  []string `json:"members"`  // stack ids of members without a certificate of it, or that don't respond
	Peerings []string `json:"peerings"` // ids of active peerings whose other side doesn't trust it yet, as far as is known; at most maxBehind
}

// maxBehind limits CAFollowers.Peerings.
const maxBehind = 100

// RotateCA replaces the organisation's CA. Members and peers follow by themselves, and the former CA is trusted until they have. While it is,
// another request changes nothing. RotateCA returns fault.UnsupportedCapability if a peer can't follow, unless force is set.
func (m *Membership) RotateCA(ctx context.Context, by tenancy.Actor, force bool) (replayed bool, index uint64, err error) {
	err = m.o.Store.View(ctx, storage.Read{}, func(r storage.Snapshot) error { return canRotate(r, force) })
	if err != nil {
		return false, 0, err
	}
	former, err := m.authority()
	if err != nil {
		return false, 0, err
	}
	c, now := m.o.Members.Cluster(), time.Now()
	next, err := trust.NewAuthority(c.Organization, c.TrustDomain, now)
	if err != nil {
		return false, 0, err
	}
	r := registry.NewCA{ID: id.New(id.Command), CA: next.CertificatePEM(), Instead: former.CertificatePEM(), By: by.ForPlatform(), Request: registry.NewRequest(by, force)}
	if r.Endorsement, err = former.Endorse(next, now); err != nil {
		return false, 0, err
	}
	key, err := next.KeyPEM()
	if err != nil {
		return false, 0, err
	}
	if r.Key, err = m.o.Seal.Seal(SealedCA, key); err != nil {
		return false, 0, err
	}
	done, index, err := m.o.Commands.ReplaceCA.Do(ctx, m.o.Store, id.New(id.Command), r)
	if err != nil {
		return false, 0, err
	}
	m.awaitCache(ctx, index)
	return done.ID != r.ID, index, nil
}

// canRotate returns an error if the CA can't be replaced now.
func canRotate(r storage.Reader, force bool) error {
	if force {
		return nil
	}
	lost, err := registry.LosesPeers(r)
	if err != nil || len(lost) == 0 {
		return err
	}
	shown := lost[:min(len(lost), maxBehind)]
	return fault.New(fault.UnsupportedCapability,
		"Cannot change the CA: it would break the peerings %s. Those peers have not reported support for CA rotation; "+
			"check that they are online and upgraded.",
		fault.Enumerate(lost)).With("peerings", shown)
}

// RetireCA ends the trust in the former CA, whether all have followed or not. Members that have not get a certificate when they return. Peers
// follow when they are back, because the former CA vouches for the new one.
func (m *Membership) RetireCA(ctx context.Context, by tenancy.Actor) (replayed bool, index uint64, err error) {
	c, err := m.record()
	if err != nil {
		return false, 0, err
	}
	if err := m.o.Store.View(ctx, storage.Read{}, func(r storage.Snapshot) error { return canRotate(r, true) }); err != nil {
		return false, 0, err
	}
	r := registry.CARetirement{ID: id.New(id.Command), CA: c.CA, By: by.ForPlatform(), Request: registry.NewRequest(by)}
	done, index, err := m.o.Commands.RetireCA.Do(ctx, m.o.Store, id.New(id.Command), r)
	if err != nil {
		return false, 0, err
	}
	m.awaitCache(ctx, index)
	return done.ID != r.ID, index, nil
}

// finishRotation retires the former CA once all have followed, or once every certificate of it has expired. It is called by the leader.
func (m *Membership) finishRotation(ctx context.Context) error {
	c := m.o.Members.Cluster()
	since, replacing := c.ReplacingCA()
	if !replacing {
		return nil
	}
	fingerprint, err := trust.BundleFingerprint(c.CA)
	if err != nil {
		return err
	}
	w := m.behindCA(fingerprint, m.probeAll(ctx, requestTimeout))
	if len(w.Members)+len(w.Peerings) > 0 && time.Since(since) < trust.CertificateLife {
		return nil
	}
	by := tenancy.By{Principal: "leader/" + m.o.Self().StackID, CorrelationID: id.New(id.Correlation)}
	args := registry.CARetirement{ID: id.New(id.Command), CA: c.CA, By: by}
	_, _, err = m.o.Commands.RetireCA.Do(ctx, m.o.Store, id.New(id.Command), args)
	if err == nil {
		m.log.Info("CA rotation completed; old CA retired", zap.String("ca_fingerprint", fingerprint))
	}
	return err
}

// behindCA lists who doesn't use the CA with this fingerprint yet.
func (m *Membership) behindCA(fingerprint string, responses states) CAFollowers {
	w := CAFollowers{Members: []string{}, Peerings: []string{}}
	for _, row := range m.o.Members.Members() {
		if st := responses.of(row.ServerID); row.State != registry.Removed && (st == nil || st.CAFingerprint != fingerprint) {
			w.Members = append(w.Members, row.StackID)
		}
	}
	if m.o.Peerings == nil {
		return w
	}
	all := m.o.Peerings()
	for i := range all {
		if p := &all[i]; p.State == registry.PeeringActive && p.Fingerprints.Ours != fingerprint && len(w.Peerings) < maxBehind {
			w.Peerings = append(w.Peerings, p.ID)
		}
	}
	return w
}

// describeCA describes the CA in the cluster's record, or returns nil if this node doesn't have the record yet.
func (m *Membership) describeCA(c *registry.Cluster, responses states) *CADescription {
	authorities, _, err := trust.ParseBundle(c.CA)
	if err != nil {
		return nil
	}
	d := &CADescription{Fingerprint: trust.Fingerprint(authorities[0]), ExpiresAt: authorities[0].NotAfter.UTC(), Former: []FormerDescription{}}
	for i := range c.FormerCAs {
		f := &c.FormerCAs[i]
		fingerprint, err := trust.BundleFingerprint(f.Certificate)
		if err != nil {
			continue
		}
		one := FormerDescription{Fingerprint: fingerprint, ReplacedAt: f.ReplacedAt.UTC()}
		if !f.RetiredAt.IsZero() {
			one.RetiredAt = new(f.RetiredAt.UTC())
		}
		d.Former = append(d.Former, one)
	}
	if since, replacing := c.ReplacingCA(); replacing {
		w := m.behindCA(d.Fingerprint, responses)
		d.WaitsFor, d.RetiresAt = &w, new(since.Add(trust.CertificateLife).UTC())
	}

	d.RetiredAcceptedBy = m.acceptingRetiredCA(c)
	return d
}

// acceptingRetiredCA lists the organisations that still accept a retired CA.
func (m *Membership) acceptingRetiredCA(c *registry.Cluster) (organizations []string) {
	retired := c.RetiredFingerprints()
	if m.o.Peerings == nil || len(retired) == 0 {
		return nil
	}

	for _, p := range m.o.Peerings() {
		if p.AcceptsRetiredCA(retired) && len(organizations) < maxBehind {
			organizations = append(organizations, p.Organization)
		}
	}
	return organizations
}

// Readmit returns a new certificate, and the CAs by which nodes are verified now, for a member whose own certificate is of a CA that isn't trusted
// any more. It identifies itself by its key, which the member list has. fault.Forbidden means that a member's list doesn't.
func (m *Membership) Readmit(ctx context.Context, hosts []string) (cert, bundle []byte, err error) {
	err = fault.New(fault.Unavailable, "Failed to get a signed certificate from any cluster member.")
	for _, other := range m.others() {
		r, failed := m.o.Transport.callOn(ctx, Inquiry, other.ClusterAddr, other.StackID, Request{Renew: &RenewRequest{Hosts: hosts}})
		switch {
		case failed == nil && r.Certificate != "" && r.CABundle != "":
			return []byte(r.Certificate), []byte(r.CABundle), nil
		case r != nil && fault.Is(failed, fault.Forbidden):
			err = failed
		}
	}
	return nil, nil, err
}

// SignProvisional returns a certificate for this node that is valid for a minute: long enough to ask
// the others whether it is still a member.
func (m *Membership) SignProvisional(pub *ecdsa.PublicKey) (cert, bundle []byte, err error) {
	a, err := m.authority()
	if err != nil {
		return nil, nil, err
	}
	c := m.o.Members.Cluster()
	who := trust.ID{TrustDomain: a.TrustDomain(), Role: trust.Node, Name: m.o.Self().StackID}
	cert, err = a.Sign(trust.Request{ID: who, Public: pub, Life: time.Minute}, time.Now())
	return append(cert, c.Endorsements()...), c.Bundle(), err
}

// checkIssued returns an error unless the certificate in PEM that a member has just signed is valid.
func checkIssued(certPEM, signer string) error {
	if block, _ := pem.Decode([]byte(certPEM)); block != nil {
		if cert, err := x509.ParseCertificate(block.Bytes); err == nil && trust.ValidAt(cert, time.Now()) {
			return nil
		}
	}
	return fmt.Errorf("the certificate signed by %s has expired or is not yet valid: check the clocks of both nodes", signer)
}

// readmit gives a member a new certificate whose present one is of a CA that is no longer trusted. That proves nothing any more, but the member list
// has the member's key.
func (m *Membership) readmit(c *registry.Cluster, row registry.Member, leaf *x509.Certificate, hosts []string) (*Response, error) {
	pub, ok := leaf.PublicKey.(*ecdsa.PublicKey)
	if !ok {
		return nil, fault.Invalid("certificate", "The node key must be ECDSA P-256.")
	}
	key, err := KeyHash(pub)
	if err != nil {
		return nil, err
	}
	if row.State == registry.Removed {
		return nil, fault.New(fault.Forbidden,
			"Cannot renew the certificate of node %s: the node was removed from the cluster.", row.StackID)
	}
	if !row.HasKey(key) {
		return nil, fault.New(fault.Forbidden,
			"Cannot renew the certificate of node %s: its public key is not registered with the cluster.", row.StackID)
	}
	authority, err := m.authority()
	if err != nil {
		return nil, err
	}
	cert, err := m.sign(authority, row.StackID, pub, hosts)
	if err != nil {
		return nil, err
	}
	m.log.Info("reissued member certificate under the new CA", zap.String("member", row.StackID))
	return &Response{Certificate: string(cert), CABundle: string(c.Bundle())}, nil
}

// RetiredCAs returns the CAs of a cluster that are no longer trusted, in PEM: the latest, whose certificates may not have expired yet.
func RetiredCAs(c registry.Cluster) (bundle []byte) {
	const most = 4
	for i := range c.FormerCAs[:min(len(c.FormerCAs), most)] {
		if f := &c.FormerCAs[i]; !f.RetiredAt.IsZero() {
			bundle = append(bundle, f.Certificate...)
		}
	}
	return bundle
}
