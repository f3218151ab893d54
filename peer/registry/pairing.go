package registry

import (
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

const (
	// maxPeerings limits the number of stored peerings. Ended ones are deleted to make room.
	maxPeerings = 10_000
	// maxBundle limits a CA bundle, in bytes of PEM.
	maxBundle = 16 << 10
	maxNonce  = 128
)

// invitation is the part of an invitation that is stored until it expires. The text that the operator was shown can't be derived
// from it.
type invitation struct {
	Key       []byte    `json:"key"`
	ExpiresAt time.Time `json:"expires_at"`
	// AllowFormerName admits an organisation that has a former peer's name, but another CA.
	AllowFormerName bool `json:"allow_former_name,omitempty"`
}

// NewInvitation is an invitation to be stored.
type NewInvitation struct {
	ID        string     `json:"id"`
	PeeringID string     `json:"peering_id"`
	Key       []byte     `json:"key"`
	ExpiresAt time.Time  `json:"expires_at"`
	By        tenancy.By `json:"by"`
	Request   Request    `json:"asked"`
	// Introduction binds the invitation, which may then replace an open one for the same organisation.
	Introduction *Introduction `json:"introduction,omitempty"`
	// AllowFormerName admits an organisation that has a former peer's name, but another CA.
	AllowFormerName bool `json:"allow_former_name,omitempty"`
}

func invite(tx storage.Tx, n NewInvitation) (done PeeringResult, err error) {
	// The stored change id also contains the peering id: in a replay, it isn't the one that was just generated.
	ids, err := n.Request.once(tx, n.ID+" "+n.PeeringID, func() error { return n.apply(tx) })
	if err == nil {
		var peeringID string
		done.ID, peeringID, _ = strings.Cut(ids, " ")
		done.Peering, err = GetPeering(tx, peeringID)
	}
	return done, err
}

func (n *NewInvitation) apply(tx storage.Tx) error {
	if !id.Valid(n.PeeringID) || len(n.Key) == 0 {
		return fault.Invalid("peering_id", "A peering id must be 1 to %d characters of [A-Za-z0-9._-].", id.MaxLen)
	}
	if err := checkNotLocal(n.PeeringID, ""); err != nil {
		return err
	}
	if !n.ExpiresAt.After(tx.Now()) {
		return fault.Invalid("expires_at", "The invitation's expires_at must be in the future.")
	}
	_, ours, err := own(tx)
	if err != nil {
		return err
	}
	exports := []Grant{}
	switch former, err := GetPeering(tx, n.PeeringID); {
	case err == nil && n.Introduction != nil && former.Awaits(n.Introduction.Organization, n.Introduction.Fingerprint):
		exports = former.Exports
	case err == nil:
		return fault.New(fault.Conflict, "The peering %s already exists.", n.PeeringID)
	case !fault.Is(err, fault.NotFound):
		return err
	}
	if err := makeRoom(tx); err != nil {
		return err
	}
	if err := deleteOldInvitations(tx); err != nil {
		return err
	}
	kept := invitation{Key: n.Key, ExpiresAt: n.ExpiresAt, AllowFormerName: n.AllowFormerName}
	if err := jsonkv.Set(tx, invitationKeys+n.PeeringID, kept); err != nil {
		return err
	}
	expires := n.ExpiresAt
	p := Peering{
		ID: n.PeeringID, State: PeeringInvited, Fingerprints: Fingerprints{Ours: ours},
		Exports: exports, Imports: []Grant{}, Addresses: []string{},
		CreatedAt: tx.Now(), InvitationExpiresAt: &expires, Introduction: n.Introduction,
	}
	details := map[string]any{"expires_at": expires.UTC().Format(time.RFC3339)}
	if i := n.Introduction; i != nil {
		details["organization"], details["fingerprint"], details["via"] = i.Organization, i.Fingerprint, i.Via
	}
	if n.AllowFormerName {
		details["allow_former_name"] = true
	}
	return putPeering(tx, &p, n.By, "peering.invite", details)
}

// PeeringJoin is another cluster's request to pair, authenticated by an invitation from this cluster.
type PeeringJoin struct {
	PeeringID string      `json:"peering_id"`
	Accepter  trust.Party `json:"accepter"`
	Bundle    []byte      `json:"bundle"` // the accepter's CA, PEM
	Nonce     string      `json:"nonce"`
	Proof     string      `json:"proof"`
	By        tenancy.By  `json:"by"`
	// Signature is that of JoinStatement, which a bound invitation needs.
	Signature *trust.Signature `json:"signature,omitempty"`
}

// joinPeering admits another cluster that proves it has an invitation. The messages of its errors are for this side's log and
// audit; the listener tells unauthenticated callers less. The code Forbidden means that the invitation itself is not accepted.
func joinPeering(tx storage.Tx, j PeeringJoin) (done PeeringResult, err error) {
	refused := func(why string) (PeeringResult, error) {
		return PeeringResult{}, fault.New(fault.Forbidden, "The invitation for peering %s was rejected: %s.", j.PeeringID, why)
	}
	if !id.Valid(j.PeeringID) {
		return PeeringResult{}, fault.Invalid("peering_id", "peering_id must be that of the invitation.")
	}
	if len(j.Nonce) == 0 || len(j.Nonce) > maxNonce {
		return PeeringResult{}, fault.Invalid("nonce", "nonce must be 1 to %d bytes.", maxNonce)
	}
	if err := j.Accepter.Validate(); err != nil {
		return PeeringResult{}, err
	}
	var kept invitation
	there, err := jsonkv.Get(tx, invitationKeys+j.PeeringID, &kept)
	if err != nil {
		return PeeringResult{}, err
	}
	p, err := GetPeering(tx, j.PeeringID)
	switch {
	case fault.Is(err, fault.NotFound):
		return refused("it is unknown")
	case err != nil:
		return PeeringResult{}, err
	case p.State == PeeringRevoked && !there:
		return refused("it was withdrawn")
	case !there || !tx.Now().Before(kept.ExpiresAt):
		return refused("it has expired")
	}
	c, err := GetCluster(tx)
	if err != nil {
		return PeeringResult{}, err
	}
	ours := p.Fingerprints.Ours // that of the invitation, which may be older than the present CA
	terms := trust.Terms{PeeringID: j.PeeringID, InviterCA: ours, InviterCluster: c.ID, Accepter: j.Accepter, Nonce: j.Nonce}
	if !trust.Proven(kept.Key, terms, j.Proof) {
		return refused("the caller failed to prove that it holds the original invitation")
	}
	if i := p.Introduction; i != nil && !i.admits(&j, tx.Now()) {
		return refused("the invitation is restricted to " + i.Organization + ", which did not sign the pairing request")
	}
	if c.TrustedCA(ours) == nil {
		return refused("the inviting organisation has replaced its CA since creating the invitation")
	}
	if p.State != PeeringInvited {
		// The answer may have been lost: the same cluster may repeat the request until the invitation's original expiry.
		if p.State == PeeringActive && p.ClusterID == j.Accepter.ClusterID && p.Fingerprints.Theirs == j.Accepter.CA {
			return PeeringResult{ID: p.ID, Peering: p}, nil
		}
		return refused("it was already used by cluster " + p.ClusterID + " of " + p.TrustDomain)
	}
	if err := pair(tx, &p, j.Accepter, j.Bundle, kept.AllowFormerName); err != nil {
		return PeeringResult{}, err
	}
	p.InvitationExpiresAt, p.Fingerprints.Ours = nil, ours
	err = putPeering(tx, &p, j.By, "peering.join", pairDetails(&p))
	return PeeringResult{ID: p.ID, Peering: p}, err
}

func pairDetails(p *Peering) map[string]any {
	return map[string]any{
		"organization": p.Organization, "cluster_id": p.ClusterID, "fingerprint": p.Fingerprints.Theirs, "addresses": p.Addresses,
	}
}

// own returns this cluster's record and the fingerprint of its CA, to which other parties are compared.
func own(r storage.Reader) (c Cluster, fingerprint string, err error) {
	if c, err = GetCluster(r); err != nil {
		return c, "", err
	}
	ca, err := trust.ParseCertificate(c.CA)
	if err != nil {
		return c, "", err
	}
	return c, trust.Fingerprint(ca), nil
}

// pair makes p the active peering with other, whose CA is bundle.
func pair(tx storage.Tx, p *Peering, other trust.Party, bundle []byte, allowFormerName bool) error {
	if len(bundle) > maxBundle {
		return fault.Invalid("bundle", "A CA bundle must be at most %d bytes.", maxBundle)
	}
	domain, fingerprint, err := trust.ReadAuthority(bundle, tx.Now())
	if err != nil {
		return fault.Of(err).With("field", "bundle")
	}
	if domain != other.TrustDomain || fingerprint != other.CA {
		return fault.Invalid("bundle",
			"Cannot pair: the peer's CA certificate does not match its declared trust domain and fingerprint.")
	}
	ours, err := canPair(tx, p.ID, &other, allowFormerName)
	if err != nil {
		return err
	}
	p.Organization, p.TrustDomain, p.ClusterID, p.Addresses = other.Organization, domain, other.ClusterID, other.Addresses
	p.Fingerprints, p.Bundle = Fingerprints{Ours: ours, Theirs: fingerprint}, bundle
	p.State = PeeringActive
	return nil
}

// canPair returns an error if a peering with other is impossible: because other is this very cluster, or conflicts with its
// names, or because there is already a live peering with it. It also returns this cluster's CA fingerprint.
func canPair(r storage.Reader, peeringID string, other *trust.Party, allowFormerName bool) (ours string, err error) {
	c, ours, err := own(r)
	switch {
	case err != nil:
		return "", err
	case other.ClusterID == c.ID:
		return "", fault.New(fault.Conflict, "A cluster can't pair with itself (%s).", c.ID)
	case other.TrustDomain == c.TrustDomain && other.CA != ours:
		return "", fault.New(fault.Conflict,
			"Cannot pair: the other cluster also uses the trust domain %s, but has a different CA. %s",
			c.TrustDomain, cellAdvice(c.Organization))
	case other.TrustDomain != c.TrustDomain && other.Organization == c.Organization:
		return "", fault.New(fault.Conflict,
			"Cannot pair: the organisation name %s is also used by the other cluster (trust domain %s). %s",
			c.Organization, other.TrustDomain, cellAdvice(c.Organization))
	}
	if err := checkNotLocal(peeringID, other.TrustDomain); err != nil {
		return "", err
	}
	some, err := searchPeerings(r, other.TrustDomain, other.Organization)
	if err != nil {
		return "", err
	}
	for i := range some {
		if q := &some[i]; q.ID != peeringID && q.Live() && (q.TrustDomain == other.TrustDomain || q.Organization == other.Organization) {
			refusal := fault.New(fault.Conflict, "A peering with %s (%s) already exists: delete peering %s first.",
				q.Organization, q.TrustDomain, q.ID)
			if q.ClusterID != other.ClusterID {
				refusal.Message += " " + cellAdvice(q.Organization)
			}
			return "", refusal.With("peering_id", q.ID)
		}
	}

	if allowFormerName {
		return ours, nil
	}
	return ours, checkFormerName(r, other, some)
}

// cellAdvice says how an organisation gets a second cluster that can be paired.
func cellAdvice(organization string) string {
	return "An additional cluster of the same owner (a cell) must have its own name, trust domain and CA: create it " +
		"with a name such as --organization " + organization + ".west."
}

// PeeringAccept is the accepter's own record, written after the inviter has agreed.
type PeeringAccept struct {
	ID        string      `json:"id"`
	PeeringID string      `json:"peering_id"`
	Inviter   trust.Party `json:"inviter"`
	Bundle    []byte      `json:"bundle"` // the inviter's CA, PEM
	Imports   []Grant     `json:"imports"`
	URL       string      `json:"url,omitempty"` // replaces the inviter's addresses
	By        tenancy.By  `json:"by"`
	Request   Request     `json:"asked"`
	// AllowFormerName accepts an inviter that has a former peer's name, but another CA.
	AllowFormerName bool `json:"allow_former_name,omitempty"`
}

func accept(tx storage.Tx, a PeeringAccept) (PeeringResult, error) {
	return changeOnce(tx, a.Request, a.ID, a.PeeringID, a.apply)
}

func (a *PeeringAccept) apply(tx storage.Tx) error {
	if err := CanAccept(tx, a.PeeringID, a.Inviter, a.AllowFormerName); err != nil {
		return err
	}
	if err := a.Inviter.Validate(); err != nil {
		return err
	}
	p := Peering{ID: a.PeeringID, Exports: []Grant{}, Imports: a.Imports, CreatedAt: tx.Now()}
	if former, err := GetPeering(tx, p.ID); err == nil { // our own invitation, which the other side has answered with its own
		p.Exports, p.Introduction = former.Exports, former.Introduction
		tx.Delete(invitationKeys + p.ID)
	}
	if p.Imports == nil || validGrants("imports", p.Imports) != nil { // from a newer version; the inviter has already agreed
		p.Imports = []Grant{}
	}
	if err := pair(tx, &p, a.Inviter, a.Bundle, true); err != nil { // CanAccept has checked the name
		return err
	}
	if a.URL != "" {
		p.Addresses = []string{a.URL}
		if err := trust.ValidEndpoints(p.Addresses); err != nil {
			return err
		}
	}

	details := pairDetails(&p)
	if a.AllowFormerName {
		details["allow_former_name"] = true
	}
	return putPeering(tx, &p, a.By, "peering.accept", details)
}

// CanAccept returns an error if an invitation has already been accepted here, was issued by this cluster, or comes from a cluster
// with which no peering is possible.
func CanAccept(r storage.Reader, peeringID string, inviter trust.Party, allowFormerName bool) error {
	p, err := GetPeering(r, peeringID)
	switch {
	case fault.Is(err, fault.NotFound):
		_, err = canPair(r, peeringID, &inviter, allowFormerName)
		return err
	case p.Awaits(inviter.Organization, inviter.CA): // the operator may have confirmed the name in its own request
		var asked invitation
		if _, err := jsonkv.Get(r, invitationKeys+peeringID, &asked); err != nil {
			return err
		}
		_, err = canPair(r, peeringID, &inviter, allowFormerName || asked.AllowFormerName)
		return err
	case err != nil:
		return err
	case p.State == PeeringInvited:
		return fault.New(fault.Conflict,
			"A cluster can't accept its own invitation: send the invitation to the other organisation.").With("peering_id", p.ID)
	}
	return fault.New(fault.Conflict, "The invitation was already used: the peering %s with %s is %s.",
		p.ID, p.Organization, p.State).With("peering_id", p.ID)
}
