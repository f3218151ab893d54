package registry

import (
	"bytes"
	"cmp"
	"encoding/json"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

// PeeringState is the state of the relation to another organisation.
type PeeringState string

const (
	// PeeringInvited: an invitation was issued, and nobody has accepted it yet.
	PeeringInvited PeeringState = "invited"
	// PeeringActive: both sides have each other's CA, and may do what the grants allow.
	PeeringActive PeeringState = "active"
	// PeeringSuspended: no traffic in either direction until the peering is resumed.
	PeeringSuspended PeeringState = "suspended"
	// PeeringRevoked: ended permanently. The record is kept because the audit log refers to it.
	PeeringRevoked PeeringState = "revoked"
)

// Peering is the stored relation to one cluster of another organisation, or to another cell of our own.
type Peering struct {
	ID           string       `json:"peering_id"`
	Organization string       `json:"organization"`
	TrustDomain  string       `json:"trust_domain"`
	ClusterID    string       `json:"cluster_id,omitempty"` // theirs; "" until accepted
	State        PeeringState `json:"state"`
	Fingerprints Fingerprints `json:"fingerprints"`
	Exports      []Grant      `json:"exports"`
	Imports      []Grant      `json:"imports"`
	// Addresses are the HOST:PORT of their federation listeners, or the URLs of their web listeners; any of
	// them reaches their cluster.
	Addresses []string  `json:"addresses"`
	Gossip    bool      `json:"gossip"`
	CreatedAt time.Time `json:"created_at"`
	UpdatedAt time.Time `json:"updated_at"`
	// InvitationExpiresAt is when the invitation expires; nil once it has been accepted or withdrawn.
	InvitationExpiresAt *time.Time `json:"invitation_expires_at,omitempty"`
	// Introduce is the operator's consent to introductions.
	Introduce Consent `json:"introduce,omitzero"`
	// Introduction is set if this side has made an invitation that is bound to one organisation.
	Introduction *Introduction `json:"introduction,omitempty"`
	// FormerClusters are the ids of their clusters that reattachments have replaced, the latest first.
	FormerClusters []string `json:"former_cluster_ids,omitempty"`
	// Local is set if both sides are tenants of this cluster.
	Local LocalParties `json:"local,omitzero"`
	// Pseudonymous says that the seller's suppliers get pseudonyms for the buyer of a local peering.
	Pseudonymous bool `json:"pseudonymous,omitempty"`
	// PseudonymKey is the random key of those pseudonyms. Once set, it never changes, and is never shown.
	PseudonymKey string `json:"pseudonym_key,omitempty"`
	// Detached is the text of a Detachment. It is not stored: each node sees its own.
	Detached string `json:"detached,omitempty"`
	// OurCARetired is the result of AcceptsRetiredCA. It is not stored.
	OurCARetired bool `json:"our_ca_retired,omitempty"`
	// Budgets has the state of the exports' budgets. It is not stored: see ReadBudgets.
	Budgets []BudgetStatus `json:"budgets,omitempty"`
	// Bundle is their CA in PEM: the certificates of one trust domain, never merged with those of another.
	Bundle []byte `json:"bundle,omitempty"`
}

// Fingerprints are the SHA-256 of both sides' CA certificates, in lower-case hex, for people to compare.
type Fingerprints struct {
	Ours   string `json:"ours"`
	Theirs string `json:"theirs"`
}

// AcceptsRetiredCA reports whether the other side, as far as is known, still trusts one of the CAs
// that Cluster.RetiredFingerprints has returned.
func (p *Peering) AcceptsRetiredCA(retired []string) bool {
	return p.Live() && !p.IsLocal() && slices.Contains(retired, p.Fingerprints.Ours)
}

// Live reports whether the peering is in force: active, or suspended and therefore able to become active again. There is at most
// one live peering per trust domain.
func (p *Peering) Live() bool { return p.State == PeeringActive || p.State == PeeringSuspended }

// BehindIngress reports whether the other side is reached by a URL. The addresses that it reports
// for itself are then internal ones, and are ignored.
func (p *Peering) BehindIngress() bool { return slices.ContainsFunc(p.Addresses, trust.IsURL) }

// GetPeering reads one peering.
func GetPeering(r storage.Reader, peeringID string) (Peering, error) {
	return find[Peering](r, PeeringKeys+peeringID, "There is no peering %q.", peeringID)
}

// ListPeerings lists all peerings with other clusters, revoked ones too, ordered by id.
func ListPeerings(r storage.Reader) ([]Peering, error) {
	all, _, err := tenancy.Page(r, PeeringKeys, "", math.MaxInt, decodeListed)
	return all, err
}

// PagePeerings is like ListPeerings, but returns at most limit peerings whose ids come after after. next is the id of the last one, or ""
// if there are no others behind it.
func PagePeerings(r storage.Reader, after string, limit int) (page []Peering, next string, err error) {
	return tenancy.SizedPage(r, PeeringKeys, after, limit, decodeListed)
}

func decodeListed(peeringID string, raw []byte) (p Peering, ok bool) {
	if isLocalRecord(raw) {
		return p, false
	}

	ok = jsonkv.Decode(PeeringKeys+peeringID, raw, &p) == nil // otherwise the cache names it in the log
	return p, ok
}

// searchPeerings lists the peerings that have one of the texts as a value. It decodes no others: with ten thousand peerings, decoding
// all of them would stop the store's only writer for a fifth of a second.
func searchPeerings(r storage.Reader, texts ...string) ([]Peering, error) {
	return searchRecords(r, false, jsonkv.DecodeRecent, texts...)
}

// searchShared is searchPeerings for a caller that modifies nothing in the peerings. It copies no grants.
func searchShared(r storage.Reader, text string) ([]Peering, error) {
	return searchRecords(r, false, jsonkv.DecodeShared, text)
}

// searchRecords is searchPeerings for either the local peerings or the others.
func searchRecords(
	r storage.Reader, local bool, decode func(key string, raw []byte) (*Peering, error), texts ...string,
) (found []Peering, err error) {
	quoted := make([][]byte, len(texts))
	for i, text := range texts {
		if quoted[i], err = json.Marshal(text); err != nil {
			return nil, err
		}
	}
	var bad error
	err = r.Scan(storage.Prefix(PeeringKeys), func(key string, raw []byte) bool {
		if isLocalRecord(raw) != local ||
			!slices.ContainsFunc(quoted, func(text []byte) bool { return bytes.Contains(raw, text) }) {
			return true
		}
		var p *Peering
		if p, bad = decode(key, raw); bad == nil {
			found = append(found, *p)
		}
		return bad == nil
	})
	return found, cmp.Or(err, bad)
}

// IsPeeringID reports whether name can only be a peering's id, and never stands for an organisation.
func IsPeeringID(name string) bool { return strings.HasPrefix(name, string(id.Peering)) }

// FindPeering reads the peering that name refers to: by its id, or by the other organisation's name.
// An organisation stands for its live peering, or else for the one that was revoked last.
//
// The inviter chooses a peering's id, and could choose the name of a third organisation to receive
// what is meant for that one. Such a name is refused with fault.Conflict.
func FindPeering(r storage.Reader, name string) (Peering, error) {
	shared, err := FindSharedPeering(r, name)
	if err != nil {
		return shared, err
	}
	return GetPeering(r, shared.ID)
}

// FindSharedPeering is FindPeering for a caller that modifies nothing in the peering.
func FindSharedPeering(r storage.Reader, name string) (Peering, error) {
	byID, err := GetPeering(r, name)
	if IsPeeringID(name) || err != nil && !fault.Is(err, fault.NotFound) {
		return byID, err
	}
	found, searchErr := searchShared(r, name)
	if searchErr != nil {
		return Peering{}, searchErr
	}
	var byName *Peering
	for i := range found {
		p := &found[i]
		if p.Organization == name && (byName == nil || p.Live() || !byName.Live() && p.UpdatedAt.After(byName.UpdatedAt)) {
			byName = p
		}
	}
	switch {
	case byName == nil:
		return byID, err
	case err != nil:
		return *byName, nil
	case byName.Live() && byID.Organization != "" && byID.Organization != name:
		return Peering{}, fault.New(fault.Conflict,
			"The name %s is ambiguous: it matches two peerings. Specify %s (the peering with %s) or %s instead.",
			name, byName.ID, name, byID.Organization,
		).With("candidates", []string{byName.ID, byID.Organization})
	}
	return byID, nil
}
