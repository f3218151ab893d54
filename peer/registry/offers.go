package registry

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"
	"time"

	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

// MaxOffers limits the offers of one peering, so that their summaries fit into a report.
const MaxOffers = 200

// An offer is stored at tenant/{tenant}/offers/{agent}/{peering}/{partner's tenant}. The index under
// offerIndex finds it by its peering.
const offerIndex = "offers/"

// Offer shares an agent with one tenant of another organisation. It is stored apart from the grant,
// so that replacing the exports can't erase a price.
type Offer struct {
	ID              string `json:"offer_id"`
	TenantID        string `json:"tenant_id"`
	AgentID         string `json:"agent_id"`
	PeeringID       string `json:"peering_id"`
	Organization    string `json:"organization"`
	PartnerTenantID string `json:"partner_tenant_id"`
	Conditions
	// Listed puts the agent's name on this organisation's card.
	Listed bool `json:"listed,omitempty"`
	// FixedSchema makes answers fit the agent's output schema, also if a run has its own.
	// Nil means true.
	FixedSchema *bool `json:"fixed_schema,omitempty"`
	// Stream sends the text of answers while it is generated, also if the journal is withheld.
	Stream bool `json:"stream,omitempty"`
	// FollowRetention says that a customer's runs of the agent get the seller's retention period.
	FollowRetention bool `json:"follow_retention,omitempty"`
	// SharedNamespaces are those for which ShareMemory was given, sorted. They are nil in an old
	// offer that the migration had no room for, and the consent then covers any.
	SharedNamespaces []string `json:"shared_namespaces,omitzero"`
	// PrivateMemory is true while the partner's runs may use private memory without the grant's memory
	// scopes, and false once the operator has removed one of those. With nil, the grant alone decides.
	PrivateMemory *bool `json:"private_memory,omitempty"`
	// Contacts are the values of the agent's instructions that the last put has listed, and that the
	// buyer may therefore read. They are sorted.
	Contacts []string `json:"contacts,omitempty"`
	// ShareMemory and KeepGrant record what the operator has confirmed.
	ShareMemory bool      `json:"share_memory,omitempty"`
	KeepGrant   bool      `json:"keep_grant,omitempty"`
	CreatedAt   time.Time `json:"created_at"`
	UpdatedAt   time.Time `json:"updated_at"`
}

// Conditions are the part of an offer that both sides know.
type Conditions struct {
	Terms     negotiation.Terms `json:"terms"`
	Announced *AnnouncedTerms   `json:"announced,omitempty"`
	Journal   string            `json:"journal"` // JournalWithheld or JournalFull
}

// AnnouncedTerms replace the terms of an offer at a later time.
type AnnouncedTerms struct {
	Terms negotiation.Terms `json:"terms"`
	From  time.Time         `json:"from"`
}

// At returns the conditions that are in force at a time.
func (c Conditions) At(now time.Time) Conditions {
	if c.Announced != nil && !now.Before(c.Announced.From) {
		c.Terms, c.Announced = c.Announced.Terms, nil
	}
	return c
}

// Restrictive reports whether the partner would get more without the offer than with it.
func (c *Conditions) Restrictive() bool {
	return c.Terms.Priced() || c.Announced != nil && c.Announced.Terms.Priced() || c.Journal == JournalWithheld
}

// OfferSummary is an offer as capabilities report it to the partner.
type OfferSummary struct {
	// TenantID is the partner's tenant.
	TenantID string `json:"tenant_id"`
	AgentID  string `json:"agent_id"`
	Conditions
	// Digest identifies the agent's description and schemas.
	Digest string `json:"digest"`
	// OpenSchema says that the offer doesn't fix the agent's output schema, which is then no term.
	OpenSchema bool `json:"open_schema,omitempty"`
	// DeleteOnRequest says that the seller has promised to carry out deletion requests.
	DeleteOnRequest bool `json:"delete_on_request,omitempty"`
	// Unavailable says whether the agent's runs are known to fail, and not why. It is nil if the seller doesn't say.
	Unavailable *bool `json:"unavailable,omitempty"`
	// BudgetResetsAt is set while the grant's budget has no room for a run under this offer.
	BudgetResetsAt time.Time `json:"budget_resets_at,omitzero"`
}

// OfferID returns the id of the offer with o's tenants, agent and peering.
func (o *Offer) OfferID() string {
	sum := sha256.Sum256([]byte(o.key()))
	return "ofr_" + hex.EncodeToString(sum[:12])
}

func (o *Offer) key() string {
	return tenancy.TenantKey(o.TenantID, "offers", o.AgentID, o.PeeringID, o.PartnerTenantID)
}

// FixesSchema reports whether answers must fit the agent's output schema.
func (o *Offer) FixesSchema() bool { return o.FixedSchema == nil || *o.FixedSchema }

// SharesAnyNamespace reports whether o has a consent to share memory that names no namespaces yet.
func (o *Offer) SharesAnyNamespace() bool { return o.ShareMemory && o.SharedNamespaces == nil }

// Save stores an existing offer again, without an audit record. It must be part of a command.
func (o *Offer) Save(tx storage.Tx) error { return jsonkv.Set(tx, o.key(), o) }

// Position returns o's place in lists.
func (o *Offer) Position() string {
	return o.PeeringID + "/" + o.PartnerTenantID + "/" + o.AgentID + "/" + o.TenantID
}

// Under reports whether o is between the two tenants of g.
func (o *Offer) Under(g *Grant) bool {
	return o.PartnerTenantID == g.TenantID && o.TenantID == g.LocalTenantID
}

// GrantedBy reports whether p lets the partner run the offered agent.
func (o *Offer) GrantedBy(p *Peering) bool {
	g, ok := p.Export(o.PartnerTenantID)
	return ok && g.LocalTenantID == o.TenantID && g.Allows(o.AgentID) && g.MissingScope() == ""
}

// GetOffer returns the offer of an agent under the grant g of a peering, or nil if there is none.
func GetOffer(r storage.Reader, peeringID string, g *Grant, agentID string) (*Offer, error) {
	o := Offer{TenantID: g.LocalTenantID, AgentID: agentID, PeeringID: peeringID, PartnerTenantID: g.TenantID}
	key := o.key()

	raw, err := r.Get(key)
	if raw == nil || err != nil {
		return nil, err
	}
	offer, err := jsonkv.DecodeRecent[Offer](key, raw) // each sold run reads it several times
	if err != nil {
		return nil, err
	}
	return offer, nil
}

// ListOffers returns the offers of a peering, or of all if peeringID is "", ordered by Position.
func ListOffers(r storage.Reader, peeringID string) ([]Offer, error) {
	return selectOffers(r, peeringID, func(*Offer) bool { return true })
}

// GrantOffers returns the offers that are Under a grant of a peering, ordered by Position.
func GrantOffers(r storage.Reader, peeringID string, g *Grant) ([]Offer, error) {
	return selectOffers(r, peeringID+"/"+g.TenantID, func(o *Offer) bool { return o.Under(g) })
}

// ExceedsMaxOffers reports whether a peering has more than MaxOffers.
func ExceedsMaxOffers(r storage.Reader, peeringID string) (bool, error) {
	count := 0
	err := r.Scan(storage.Prefix(offerIndex+peeringID+"/"), func(string, []byte) bool {
		count++
		return true
	})
	if err != nil || count <= MaxOffers {
		return false, err
	}

	all, err := ListOffers(r, peeringID) // without those of a tenant that is being deleted
	return len(all) > MaxOffers, err
}

// selectOffers returns the wanted offers whose Position begins with the parts in under, and decodes no
// others. wanted gets only the fields of Position.
func selectOffers(r storage.Reader, under string, wanted func(*Offer) bool) ([]Offer, error) {
	prefix := offerIndex
	if under != "" {
		prefix += under + "/"
	}

	var keys []string
	var o Offer
	err := r.Scan(storage.Prefix(prefix), func(key string, _ []byte) bool {
		if parts := strings.Split(key[len(offerIndex):], "/"); len(parts) == 4 {
			o = Offer{PeeringID: parts[0], PartnerTenantID: parts[1], AgentID: parts[2], TenantID: parts[3]}
			if wanted(&o) {
				keys = append(keys, o.key())
			}
		}
		return true
	})
	if err != nil {
		return nil, err
	}

	var offers []Offer
	for _, key := range keys {
		raw, err := r.Get(key)
		if err != nil {
			return nil, err
		}
		// A record is missing while its tenant is being deleted. A damaged one must not hide the others.
		if o := new(Offer); raw != nil && jsonkv.Decode(key, raw, o) == nil {
			offers = append(offers, *o)
		}
	}
	return offers, nil
}

// TenantOffers returns a tenant's offers of one agent, or of all if agentID is "".
func TenantOffers(r storage.Reader, tenantID, agentID string) ([]Offer, error) {
	prefix := OfferPrefix(tenantID)
	if agentID != "" {
		prefix += agentID + "/"
	}
	return list[Offer](r, prefix, skip)
}

func declareOffers(reg *storage.Registry) {
	tenancy.DeclareExported(reg, "offer", "tenant/{tenant}/offers/{agent}/{peering}/{partner}",
		tenancy.ExportJSON(tenancy.Whole[Offer]))
	tenancy.Derived.Declare(reg, offerIndex+"{peering}/{partner}/{agent}/{tenant}")
	tenancy.Derived.Declare(reg, grantSetPattern)
	tenancy.Platform.Declare(reg, grantMemoryKeys+"{peering}")
}

// OfferPrefix returns the prefix of the keys of a tenant's offers.
func OfferPrefix(tenantID string) string { return tenancy.TenantKey(tenantID, "offers", "") }
