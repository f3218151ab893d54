package registry

import (
	"bytes"
	"slices"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// maxFormerCAs limits the former CAs that a cluster remembers. They also vouch for what their nodes have signed, as in the audit log.
const maxFormerCAs = 16

// FormerCA is a CA that the organisation has replaced.
type FormerCA struct {
	Certificate []byte `json:"certificate"` // PEM
	// Endorsement is the certificate in PEM with which it vouches for its successor; see trust.Authority.Endorse.
	Endorsement []byte    `json:"endorsement"`
	ReplacedAt  time.Time `json:"replaced_at"`
	// RetiredAt is since when its certificates are refused; the zero time means that they are still accepted.
	RetiredAt time.Time `json:"retired_at,omitzero"`
	// KeyGeneration is the generation of the seal key that has encrypted the CA's key; 0 means the first.
	KeyGeneration int `json:"key_generation,omitempty"`
}

// Bundle returns the CA certificates by which the organisation's nodes are verified, in PEM, the one that signs first.
func (c *Cluster) Bundle() []byte {
	bundle := slices.Clone(c.CA)
	for i := range c.FormerCAs {
		if c.FormerCAs[i].RetiredAt.IsZero() {
			bundle = append(bundle, c.FormerCAs[i].Certificate...)
		}
	}
	return bundle
}

// Endorsements returns what nodes show beside their certificates: how the former CAs vouch for their successors, the oldest first.
func (c *Cluster) Endorsements() (all []byte) {
	latest := c.FormerCAs[:min(len(c.FormerCAs), trust.MaxEndorsements)]
	for i := len(latest) - 1; i >= 0; i-- {
		all = append(all, latest[i].Endorsement...)
	}
	return all
}

// TrustedCA returns the CA certificate in PEM with this fingerprint, or nil if the organisation has none that is trusted.
func (c *Cluster) TrustedCA(fingerprint string) []byte {
	authorities, _, err := trust.ParseBundle(c.Bundle())
	if err != nil {
		return nil
	}
	for _, ca := range authorities {
		if trust.Fingerprint(ca) == fingerprint {
			return trust.EncodeBundle(ca)
		}
	}
	return nil
}

// CAFingerprints returns the fingerprints of the CA that signs and of the former ones, the latest first.
func (c *Cluster) CAFingerprints() (all []string) {
	for _, ca := range append([][]byte{c.CA}, c.formerCertificates()...) {
		if fingerprint, err := trust.BundleFingerprint(ca); err == nil {
			all = append(all, fingerprint)
		}
	}
	return all
}

// RetiredFingerprints returns the fingerprints of the CAs that this organisation no longer trusts.
func (c *Cluster) RetiredFingerprints() (retired []string) {
	for _, former := range c.FormerCAs {
		fingerprint, err := trust.BundleFingerprint(former.Certificate)
		if err == nil && !former.RetiredAt.IsZero() {
			retired = append(retired, fingerprint)
		}
	}
	return retired
}

func (c *Cluster) formerCertificates() (all [][]byte) {
	for i := range c.FormerCAs {
		all = append(all, c.FormerCAs[i].Certificate)
	}
	return all
}

// ReplacingCA returns since when the organisation replaces its CA, if nodes with certificates of a former one are still accepted.
func (c *Cluster) ReplacingCA() (since time.Time, ok bool) {
	if len(c.FormerCAs) == 0 || !c.FormerCAs[0].RetiredAt.IsZero() {
		return time.Time{}, false
	}
	return c.FormerCAs[0].ReplacedAt, true
}

// HasExposedCA reports whether a former seal key decrypts the key of a CA that is still trusted.
func (c *Cluster) HasExposedCA() bool {
	if c.SealKeys.IsFormer(c.CAKey) {
		return true
	}

	_, isReplacing := c.ReplacingCA()
	return isReplacing && max(c.FormerCAs[0].KeyGeneration, trust.FirstGeneration) < c.SealKeys.Active().Generation
}

// NewCA replaces the organisation's CA.
type NewCA struct {
	ID string `json:"id"`
	// CA, Key and Endorsement are the certificate (PEM), the encrypted private key, and the former CA's endorsement (PEM).
	CA          []byte `json:"ca"`
	Key         []byte `json:"ca_key_sealed"`
	Endorsement []byte `json:"endorsement"`
	// Instead is the CA to be replaced, so that two requests at once don't replace each other's.
	Instead []byte     `json:"instead"`
	By      tenancy.By `json:"by"`
	Request Request    `json:"asked"`
}

// ReplacedCA is the answer to a NewCA or a CARetirement. ID differs from the requested one if the same request had already been applied.
type ReplacedCA struct {
	ID string `json:"id"`
}

// replaceCA makes a new CA sign the nodes' certificates. The former one stays trusted until retireCA. While that is so, another request changes
// nothing.
func replaceCA(tx storage.Tx, n NewCA) (done ReplacedCA, err error) {
	done.ID, err = n.Request.once(tx, n.ID, func() error { return n.apply(tx) })
	return done, err
}

func (n *NewCA) apply(tx storage.Tx) error {
	c, former, err := own(tx)
	if err != nil {
		return err
	}
	if _, replacing := c.ReplacingCA(); replacing {
		return nil
	}
	if !bytes.Equal(c.CA, n.Instead) {
		return fault.New(fault.Conflict, "Cannot replace the CA: a concurrent request has already replaced it.")
	}
	if err := c.refuseFormerKey(n.Key); err != nil {
		return err
	}
	next, err := trust.ParseCertificate(n.CA)
	if err != nil {
		return err
	}

	replaced := FormerCA{Certificate: c.CA, Endorsement: n.Endorsement, ReplacedAt: tx.Now(), KeyGeneration: trust.GenerationOf(c.CAKey)}
	c.FormerCAs = slices.Insert(c.FormerCAs, 0, replaced)
	c.FormerCAs = c.FormerCAs[:min(len(c.FormerCAs), maxFormerCAs)]
	c.CA, c.CAKey = n.CA, n.Key
	return putAudited(tx, clusterKey, c, n.By, "cluster.ca.replace", "cluster/"+c.ID, map[string]any{"fingerprint": trust.Fingerprint(next), "former": former})
}

// CARetirement ends the trust in the former CAs.
type CARetirement struct {
	ID string `json:"id"`
	// CA is the certificate of the present one. The request is ignored if it has been replaced since.
	CA      []byte     `json:"ca"`
	By      tenancy.By `json:"by"`
	Request Request    `json:"asked"`
}

func retireCA(tx storage.Tx, r CARetirement) (done ReplacedCA, err error) {
	done.ID, err = r.Request.once(tx, r.ID, func() error { return r.apply(tx) })
	return done, err
}

func (r *CARetirement) apply(tx storage.Tx) error {
	c, err := GetCluster(tx)
	if err != nil {
		return err
	}
	if _, replacing := c.ReplacingCA(); !replacing || !bytes.Equal(c.CA, r.CA) {
		return nil
	}
	former, err := trust.ParseCertificate(c.FormerCAs[0].Certificate)
	if err != nil {
		return err
	}
	if err := deleteTokensUntil(tx, c.FormerCAs[0].ReplacedAt); err != nil {
		return err
	}

	c.FormerCAs[0].RetiredAt = tx.Now()
	return putAudited(tx, clusterKey, c, r.By, "cluster.ca.retire", "cluster/"+c.ID, map[string]any{"fingerprint": trust.Fingerprint(former)})
}

// LosesPeers lists the ids of the live peerings whose other side has never said that it follows when this organisation replaces its CA. Its release may
// be too old.
func LosesPeers(r storage.Reader) (ids []string, err error) {
	all, err := ListPeerings(r)
	if err != nil {
		return nil, err
	}
	for i := range all {
		if !all[i].Live() {
			continue
		}
		reports, err := list[Report](r, ReportKeys+all[i].ID+"/", skip)
		if err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(reports, func(one Report) bool { return one.Capabilities.CAs != nil }) {
			ids = append(ids, all[i].ID)
		}
	}
	return ids, nil
}
