package registry

import (
	"slices"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Consent says which introductions an operator allows on one peering.
type Consent struct {
	// Me gives the partner this organisation's card, to pass on to its own partners.
	Me bool `json:"me"`
	// Others gives the partner the cards of the other partners that have consented.
	Others bool `json:"others"`
}

// CardDigests identify the cards that a partner can fetch. A digest is "" if there are none.
type CardDigests struct {
	Own    string `json:"own,omitempty"`
	Others string `json:"others,omitempty"`
}

// Card is what an organisation tells those that it isn't paired with. It grants nothing.
type Card struct {
	Organization string   `json:"organization"`
	TrustDomain  string   `json:"trust_domain"`
	ClusterID    string   `json:"cluster_id"`
	Fingerprint  string   `json:"fingerprint"`
	Addresses    []string `json:"addresses"`
	// Offers are the titles of its listed offers. They are a stranger's text.
	Offers    []string  `json:"offers"`
	IssuedAt  time.Time `json:"issued_at"`
	ExpiresAt time.Time `json:"expires_at"`
}

// SeenCard is a card in the list of peers.
type SeenCard struct {
	Card
	// IntroducedBy are the partners that pass it on.
	IntroducedBy []string `json:"introduced_by"`
	// Conflict says that the same name is known with another fingerprint.
	Conflict bool `json:"conflict"`
}

// Introduction binds an invitation to one organisation. The introducer sees the invitation's text,
// so only a signature by a node of that organisation redeems it.
type Introduction struct {
	Organization string `json:"organization"`
	Fingerprint  string `json:"fingerprint"`
	// Via is the introducer's name.
	Via string `json:"via"`
	// Verified says that the operator has named the fingerprint, and not only the introducer.
	Verified bool `json:"verified"`
}

// JoinStatement returns what an accepter signs to redeem a bound invitation. The proof covers the
// terms, and so the accepter's cluster and addresses.
func JoinStatement(proof string) []byte { return []byte("agentos join 1\n" + proof) }

// admits reports whether j comes from the organisation that the invitation is bound to. Naming its
// CA is not enough, because the certificate is public.
func (i *Introduction) admits(j *PeeringJoin, now time.Time) bool {
	if j.Signature == nil || j.Accepter.Organization != i.Organization || j.Accepter.CA != i.Fingerprint {
		return false
	}
	_, ca, err := j.Signature.Verify(JoinStatement(j.Proof), now)
	return err == nil && ca == i.Fingerprint
}

// Awaits reports whether p is an open invitation that is bound to the organisation.
func (p *Peering) Awaits(organization, fingerprint string) bool {
	i := p.Introduction
	return p.State == PeeringInvited && i != nil && i.Organization == organization && i.Fingerprint == fingerprint
}

// CanPair returns an error if a peering with other is impossible.
func CanPair(r storage.Reader, other trust.Party, allowFormerName bool) error {
	_, err := canPair(r, "", &other, allowFormerName)
	return err
}

// ConsentChange changes the consent of a peering. What is nil stays.
type ConsentChange struct {
	PeeringID string     `json:"peering_id"`
	Me        *bool      `json:"me"`
	Others    *bool      `json:"others"`
	By        tenancy.By `json:"by"`
}

func setConsent(tx storage.Tx, c ConsentChange) (Peering, error) {
	p, err := GetPeering(tx, c.PeeringID)
	if err != nil {
		return Peering{}, err
	}
	if !p.Live() {
		return Peering{}, fault.New(fault.Conflict, "Cannot change the introduction settings: peering %s is %s.",
			p.ID, p.State)
	}
	consent := p.Introduce
	if c.Me != nil {
		consent.Me = *c.Me
	}
	if c.Others != nil {
		consent.Others = *c.Others
	}
	if !consent.Me {
		if err := deleteRequests(tx, p.ID); err != nil {
			return Peering{}, err
		}
	}
	change := PeeringChange{PeeringID: p.ID, By: c.By}
	return set(tx, &change, "peering.introduce", func(p *Peering) *Consent { return &p.Introduce }, consent)
}

// A request is stored at peering-requests/{introducer's peering}/{organization}, so that a repeated
// one replaces the first.
const requestKeys = "peering-requests/"

// Limits on the open requests to pair.
const (
	maxRequestsVia = 20 // through one introducer
	maxRequests    = 500
)

// PeeringRequest is another organisation's request to pair, which an introducer has delivered.
type PeeringRequest struct {
	// PeeringID is the id that the peering will have.
	PeeringID    string `json:"peering_id"`
	Organization string `json:"organization"`
	TrustDomain  string `json:"trust_domain"`
	Fingerprint  string `json:"fingerprint"`
	// Via and ViaPeeringID name the introducer.
	Via          string    `json:"via"`
	ViaPeeringID string    `json:"via_peering_id"`
	IssuedAt     time.Time `json:"issued_at"`
	ExpiresAt    time.Time `json:"expires_at"`
}

// StoredRequest is a PeeringRequest with its invitation.
type StoredRequest struct {
	PeeringRequest
	// Invitation is "" once the request is declined. The record then stays until it expires, so that
	// the same organisation can't repeat the request.
	Invitation string `json:"invitation"`
}

func (q *StoredRequest) key() string { return requestKeys + q.ViaPeeringID + "/" + q.Organization }

// answered reports whether the request's peering has been made, or has ended.
func (q *StoredRequest) answered(r storage.Reader) bool {
	p, err := GetPeering(r, q.PeeringID)
	return err == nil && !p.Awaits(q.Organization, q.Fingerprint)
}

func (q *StoredRequest) open(r storage.Reader, now time.Time) bool {
	return q.Invitation != "" && now.Before(q.ExpiresAt) && !q.answered(r)
}

// OpenRequests lists the requests that wait for an answer, without those of suspended introducers.
func OpenRequests(r storage.Reader, now time.Time) ([]StoredRequest, error) {
	all, err := list[StoredRequest](r, requestKeys, skip)
	return slices.DeleteFunc(all, func(q StoredRequest) bool {
		via, err := GetPeering(r, q.ViaPeeringID)
		return err != nil || via.State != PeeringActive || !q.open(r, now)
	}), err
}

// putRequest stores a request whose signature has been verified. It doesn't check whether a peering
// is possible: the refusal would tell an introducer who this organisation's partners are.
func putRequest(tx storage.Tx, q StoredRequest) (none struct{}, err error) {
	via, err := GetPeering(tx, q.ViaPeeringID)
	switch {
	case err != nil:
		return none, err
	case via.State != PeeringActive || !via.Introduce.Me:
		return none, fault.New(fault.NotFound,
			"The peering request was refused: the recipient does not accept introductions from %s.", via.Organization)
	case q.answered(tx):
		return none, fault.New(fault.Conflict, "Cannot request peering %s again: the earlier request has already been handled.",
			q.PeeringID)
	}
	all, err := list[StoredRequest](tx, requestKeys, skip)
	if err != nil {
		return none, err
	}
	var open, openVia int
	for _, old := range all {
		switch {
		case !tx.Now().Before(old.ExpiresAt) || old.answered(tx):
			tx.Delete(old.key())
		case old.key() == q.key() && old.Fingerprint == q.Fingerprint:
			if old.Invitation == "" {
				return none, fault.New(fault.Conflict, "An earlier peering request was declined; you can send a new request after %s.",
					old.ExpiresAt.Format(time.RFC3339))
			}
			if !q.IssuedAt.After(old.IssuedAt) { // delivered again
				return none, nil
			}
		case old.key() != q.key() && old.Invitation != "":
			if open++; old.ViaPeeringID == via.ID {
				openVia++
			}
		}
	}
	if open >= maxRequests || openVia >= maxRequestsVia {
		return none, fault.New(fault.QuotaExceeded, "Too many peering requests are pending; retry later.")
	}
	return none, q.put(tx, tenancy.By{Principal: "spiffe://" + via.TrustDomain}, "peering.request")
}

func (q *StoredRequest) put(tx storage.Tx, by tenancy.By, action string) error {
	return putAudited(tx, q.key(), q, by, action, "peering/"+q.PeeringID, map[string]any{
		"organization": q.Organization, "fingerprint": q.Fingerprint, "via": q.Via,
	})
}

// RequestDecline declines the open requests of an organisation.
type RequestDecline struct {
	Organization string `json:"organization"`
	// Via, unless "", selects the one through this introducer.
	Via string     `json:"via"`
	By  tenancy.By `json:"by"`
}

func declineRequests(tx storage.Tx, d RequestDecline) (none struct{}, err error) {
	all, err := OpenRequests(tx, tx.Now())
	if err != nil {
		return none, err
	}
	all = slices.DeleteFunc(all, func(q StoredRequest) bool {
		return q.Organization != d.Organization || d.Via != "" && q.Via != d.Via
	})
	if len(all) == 0 {
		return none, ErrNoRequest(d.Organization)
	}
	for _, q := range all {
		q.Invitation = ""
		if err := q.put(tx, d.By, "peering.decline"); err != nil {
			return none, err
		}
	}
	return none, nil
}

// ErrNoRequest returns the error for an organisation without an open request.
func ErrNoRequest(organization string) error {
	return fault.New(fault.NotFound, "There is no pending peering request from %s; 'agentos peerings list' lists the requests.",
		organization)
}

// deleteRequests deletes the requests that came through an introducer.
func deleteRequests(tx storage.Tx, viaPeeringID string) error {
	return deleteAll(tx, requestKeys+viaPeeringID+"/", nil)
}
