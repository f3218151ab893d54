package registry

import (
	"bytes"
	"slices"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// PeerCAs are the CAs of a node's organisation, as the node announces them to a peer, and what its cluster knows of the peer's.
type PeerCAs struct {
	Bundle       string `json:"bundle"`                 // PEM, the one that signs first
	Endorsements string `json:"endorsements,omitempty"` // PEM; see trust.Authority.Endorse
	// CallerFingerprint is that of the CA that signs the certificates of the caller's organisation, as far as the cluster knows.
	CallerFingerprint string `json:"caller_fingerprint"`
}

// follow adopts what the nodes of the other organisation announce about their CAs. An announcement that nothing vouches for is ignored:
// what is trusted stays, and the node's other data is still needed.
func (p *Peering) follow(tx storage.Tx, a *PeerCAs, by tenancy.By) (changed bool, err error) {
	if a == nil || len(a.Bundle)+len(a.Endorsements) > maxBundle {
		return false, nil
	}
	next, err := trust.Follow(p.Bundle, trust.Announcement{Bundle: []byte(a.Bundle), Endorsements: []byte(a.Endorsements)}, tx.Now())
	if err != nil || bytes.Equal(next, p.Bundle) {
		return false, nil
	}
	return true, p.setBundle(tx, next, by)
}

// followed records which of this organisation's CAs the other side knows as the present one.
func (p *Peering) followed(tx storage.Tx, a *PeerCAs, by tenancy.By) (changed bool, err error) {
	if a == nil || a.CallerFingerprint == p.Fingerprints.Ours {
		return false, nil
	}
	c, err := GetCluster(tx)
	if err != nil || !slices.Contains(c.CAFingerprints(), a.CallerFingerprint) {
		return false, err
	}
	p.Fingerprints.Ours = a.CallerFingerprint
	return true, putPeering(tx, p, by, "peering.followed", map[string]any{"fingerprint": a.CallerFingerprint})
}

// PeeringCA sets the other organisation's CAs by hand.
type PeeringCA struct {
	PeeringID string     `json:"peering_id"`
	Bundle    []byte     `json:"bundle"` // PEM, the one that signs first
	By        tenancy.By `json:"by"`
}

func setPeeringCA(tx storage.Tx, c PeeringCA) (Peering, error) {
	p, err := GetPeering(tx, c.PeeringID)
	switch {
	case err != nil:
		return Peering{}, err
	case !p.Live():
		return Peering{}, fault.New(fault.Conflict, "Cannot replace the peer's CA: peering %s is %s.", p.ID, p.State)
	case len(c.Bundle) > maxBundle:
		return Peering{}, fault.Invalid("bundle", "A CA bundle must be at most %d bytes.", maxBundle)
	}
	authorities, domain, err := trust.ParseBundle(c.Bundle)
	switch {
	case err != nil:
		return Peering{}, fault.Invalid("bundle", "%s", fault.Of(err).Message)
	case domain != p.TrustDomain:
		return Peering{}, fault.Invalid("bundle",
			"The CA bundle is for the trust domain %s, but peering %s requires the trust domain %s.",
			domain, p.ID, p.TrustDomain)
	case tx.Now().After(authorities[0].NotAfter):
		return Peering{}, fault.Invalid("bundle", "The first certificate in the CA bundle has expired.")
	}
	if bundle := trust.EncodeBundle(authorities...); !bytes.Equal(bundle, p.Bundle) {
		err = p.setBundle(tx, bundle, c.By)
	}
	return p, err
}

// setBundle replaces the CAs by which the other organisation's nodes are verified.
func (p *Peering) setBundle(tx storage.Tx, bundle []byte, by tenancy.By) error {
	authorities, _, err := trust.ParseBundle(bundle)
	if err != nil {
		return err
	}
	var trusted []string
	for _, ca := range authorities {
		trusted = append(trusted, trust.Fingerprint(ca))
	}
	former := p.Fingerprints.Theirs
	p.Bundle, p.Fingerprints.Theirs = slices.Clone(bundle), trusted[0]
	return putPeering(tx, p, by, "peering.ca", map[string]any{"fingerprint": trusted[0], "former": former, "trusted": trusted})
}
