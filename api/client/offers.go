package client

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"time"

	"github.com/nexixai/agentos/internal/id"
)

// Terms are the conditions of an offer, in US dollars. The zero value is a free offer.
type Terms struct {
	PerRunUSD           float64 `json:"per_run_usd"`
	PerMillionInputUSD  float64 `json:"per_million_input_usd"`
	PerMillionOutputUSD float64 `json:"per_million_output_usd"`
	// CapUSD is the most that one run is charged.
	CapUSD float64 `json:"cap_usd"`
	// Subcontracts says that the seller may pass work on to other organisations.
	Subcontracts bool `json:"subcontracts"`
	// Repeatable says that it does no harm if a run's work is done twice, so that a buyer may replace it.
	Repeatable bool `json:"repeatable,omitempty"`
}

// AnnouncedTerms replace the terms of an offer at a later time.
type AnnouncedTerms struct {
	Terms Terms     `json:"terms"`
	From  time.Time `json:"from"`
}

// Offer shares an agent of this cluster with a tenant of another organisation.
type Offer struct {
	ID              string          `json:"offer_id"`
	TenantID        string          `json:"tenant_id"` // ours
	AgentID         string          `json:"agent_id"`
	PeeringID       string          `json:"peering_id"`
	Organization    string          `json:"organization"`
	PartnerTenantID string          `json:"partner_tenant_id"`
	Terms           Terms           `json:"terms"`
	Announced       *AnnouncedTerms `json:"announced,omitempty"`
	Journal         string          `json:"journal"` // withheld or full
	// Listed says that the agent's name is on this organisation's card.
	Listed bool `json:"listed,omitempty"`
	// FixedSchema says that answers must also fit the agent's own output schema.
	FixedSchema bool `json:"fixed_schema,omitempty"`
	// Stream says that the text of answers is sent while it is generated, also if the journal is withheld.
	Stream bool `json:"stream,omitempty"`
	// FollowRetention says that a customer's runs of the agent get the seller's retention period.
	FollowRetention bool `json:"follow_retention,omitempty"`
	// Granted is false while the peering's grants don't let the partner run the agent.
	Granted   bool      `json:"granted"`
	CreatedAt time.Time `json:"created_at"`
	UpdatedAt time.Time `json:"updated_at"`
	// Description is the agent's, which the buyer reads. Only AddOffer and AddCustomerOffer set it.
	Description string `json:"description,omitempty"`
	// Unavailable is the health that the buyer is told. Only GetOffer and OffersWithHealth set it.
	Unavailable *bool `json:"unavailable,omitempty"`
	// Verdict says why a limit refuses the buyer's runs or, for a buyer in this cluster, a price. The same calls set it.
	Verdict *TargetVerdict `json:"verdict,omitempty"`
	// ShareMemory and KeepGrant are as in NewOffer.
	ShareMemory bool `json:"share_memory,omitempty"`
	KeepGrant   bool `json:"keep_grant,omitempty"`
	// SharedNamespaces are those for which ShareMemory was given. They are nil until the cluster records them.
	SharedNamespaces []string `json:"shared_namespaces,omitzero"`
	// PrivateMemory is true while the partner's runs may use private memory without the grant's memory
	// scopes, and false once one of those was removed. With nil, the grant alone decides.
	PrivateMemory *bool `json:"private_memory,omitempty"`
	// BoundPartner is the value of an argument that is bound to partner, in the buyer's runs.
	BoundPartner string `json:"bound_partner,omitempty"`
	// Pseudonymous is that of the offer's peering.
	Pseudonymous bool `json:"pseudonymous,omitempty"`
}

// SharesAnyNamespace reports whether the offer shares memory in a cluster that doesn't record namespaces yet.
func (o Offer) SharesAnyNamespace() bool { return o.ShareMemory && o.SharedNamespaces == nil }

// Local reports whether the offer is to another tenant of the same cluster.
func (o Offer) Local() bool { return id.IsLocalPeering(o.PeeringID) }

// NewOffer describes an offer for AddOffer.
type NewOffer struct {
	// TenantID is the tenant that has the agent or tool; "" means the one that the call acts for.
	TenantID string `json:"tenant_id,omitempty"`
	// AgentID is the agent to offer. With ToolID or ModelRef it is created, and AgentID is optional.
	AgentID  string `json:"agent_id,omitempty"`
	ToolID   string `json:"tool_id,omitempty"`
	ModelRef string `json:"model_ref,omitempty"`
	// Organization is the partner's name or the id of its peering.
	Organization string `json:"organization,omitempty"`
	// PartnerTenantID is the partner's tenant; "" means the one with the same id as ours.
	PartnerTenantID string `json:"partner_tenant_id,omitempty"`
	// Terms are nil to keep those of an existing offer; a new one is then free. Zero Terms make the offer
	// free. Otherwise an amount of 0 is omitted, unless Explicit names the field. The node keeps the price
	// if all amounts are omitted, and refuses terms that omit only a part of the present price.
	Terms *Terms `json:"terms,omitempty"`
	// Announced, if it is that of the stored offer, keeps the announcement, which Terms would otherwise withdraw.
	Announced *AnnouncedTerms `json:"announced,omitempty"`
	// From announces Terms for a later time. Until then the existing offer keeps its terms.
	From    time.Time `json:"from,omitzero"`
	Journal string    `json:"journal,omitempty"` // withheld, the default, or full
	// Budget and MaxRunCostUSD are set in the partner's grant, unless they are nil.
	Budget        *GrantBudget `json:"budget,omitempty"`
	MaxRunCostUSD *float64     `json:"max_run_cost_usd,omitempty"`
	// ShareMemory confirms that the partner's runs may use the namespaces that the agent now shares
	// with other runs. False keeps an earlier consent, and EndSharing withdraws it.
	ShareMemory bool `json:"share_memory,omitempty"`
	EndSharing  bool `json:"end_sharing,omitempty"`
	// KeepGrant confirms that the partner keeps a grant for all agents of the tenant. False keeps an
	// earlier confirmation, unless Explicit names the field.
	KeepGrant bool `json:"keep_grant,omitempty"`
	// Listed puts the agent's name on this organisation's card; nil keeps what an existing offer says.
	Listed *bool `json:"listed,omitempty"`
	// FixedSchema makes answers also fit the agent's own output schema; nil keeps what an existing
	// offer says, and means true in a new one.
	FixedSchema *bool `json:"fixed_schema,omitempty"`
	// FollowRetention lets a customer's runs of the agent get the seller's retention period; nil
	// keeps what an existing offer says.
	FollowRetention *bool `json:"follow_retention,omitempty"`
	// Stream sends the text of answers while it is generated; nil keeps what an existing offer says.
	Stream *bool `json:"stream,omitempty"`
	// Pseudonymous hides a buyer of this cluster from the seller's suppliers, under all of its offers. Nil
	// keeps the setting, which is true for a new customer.
	Pseudonymous *bool `json:"pseudonymous,omitempty"`
	// CustomerID takes the place of Organization and PartnerTenantID; see AddCustomerOffer.
	CustomerID string `json:"customer_id,omitempty"`
	// Explicit names the fields whose zero values are sent.
	Explicit OfferFields `json:"-"`
}

// OfferFields selects among the fields of a NewOffer with the same names.
type OfferFields struct{ Terms, KeepGrant bool }

// termsBody is the JSON form of Terms in a request, which tells an amount of 0 from an omitted amount.
type termsBody struct {
	Terms
	PerRunUSD           *float64 `json:"per_run_usd,omitempty"`
	PerMillionInputUSD  *float64 `json:"per_million_input_usd,omitempty"`
	PerMillionOutputUSD *float64 `json:"per_million_output_usd,omitempty"`
	CapUSD              *float64 `json:"cap_usd,omitempty"`
}

type newOfferBody struct {
	NewOffer
	Terms     *termsBody `json:"terms,omitempty"`
	KeepGrant *bool      `json:"keep_grant,omitempty"`
}

func (o *NewOffer) body() map[string]newOfferBody {
	body := newOfferBody{NewOffer: *o, KeepGrant: sent(o.KeepGrant, o.Explicit.KeepGrant)}
	if terms := o.Terms; terms != nil {
		explicit := o.Explicit.Terms || *terms == Terms{}
		body.Terms = &termsBody{
			Terms:               *terms,
			PerRunUSD:           sent(terms.PerRunUSD, explicit),
			PerMillionInputUSD:  sent(terms.PerMillionInputUSD, explicit),
			PerMillionOutputUSD: sent(terms.PerMillionOutputUSD, explicit),
			CapUSD:              sent(terms.CapUSD, explicit),
		}
	}
	return map[string]newOfferBody{"offer": body}
}

// AddOffer stores an offer, or changes the one for this agent and partner, and creates or extends
// the partner's grant.
func (c *Client) AddOffer(ctx context.Context, o NewOffer) (*Offer, error) {
	return change[Offer](ctx, c, http.MethodPost, "offer", "/v1/federation/offers", o.body())
}

// CustomerAccess says how a customer calls an offered agent.
type CustomerAccess struct {
	TenantID string `json:"tenant_id"`
	// KeyID and Secret are set only by the call that creates the customer.
	KeyID     string `json:"key_id,omitempty"`
	Secret    string `json:"secret,omitempty"`
	OpenAIURL string `json:"openai_url"`
	MCPURL    string `json:"mcp_url"`
	A2AURL    string `json:"a2a_url"`
	// A2AWholeURL is like A2AURL, but its streams have each answer in one piece, which agent
	// frameworks need.
	A2AWholeURL string `json:"a2a_whole_url,omitempty"`
}

// AddCustomerOffer is AddOffer for an offer with a CustomerID. If that tenant doesn't exist, it is
// created with a key.
func (c *Client) AddCustomerOffer(ctx context.Context, o NewOffer) (*Offer, *CustomerAccess, error) {
	r, err := at(http.MethodPost, "/v1/federation/offers", o.body())
	if err != nil {
		return nil, nil, err
	}
	a, err := c.Do(ctx, r)
	if err != nil {
		return nil, nil, err
	}
	offer, access := new(Offer), new(CustomerAccess)
	return offer, access, errors.Join(a.member("offer", offer), a.member("customer", access))
}

// Offers lists the offers of the tenant, or those of all tenants for a platform administrator.
func (c *Client) Offers() *List[Offer] {
	return &List[Offer]{c: c, path: "/v1/federation/offers", plural: "offers"}
}

// OffersWithHealth is like OffersTo, and also judges the health of each offer, which takes longer. A buyer
// of "" stands for all.
func (c *Client) OffersWithHealth(buyer string) *List[Offer] {
	list := c.Offers()
	list.query = url.Values{"health": {"true"}}
	set(list.query, "buyer", buyer)
	return list
}

// OffersTo is Offers for one buyer: an organisation, prg_local/TENANT, or prg_local for all tenants of
// the cluster.
func (c *Client) OffersTo(buyer string) *List[Offer] {
	list := c.Offers()
	list.query = url.Values{"buyer": {buyer}}
	return list
}

// GetOffer returns one of this cluster's offers.
func (c *Client) GetOffer(ctx context.Context, offerID string) (*Offer, error) {
	return get[Offer](ctx, c, "offer", "/v1/federation/offers/{offer_id}", offerID)
}

// RemoveOffer deletes an offer and takes its agent out of the partner's grant.
func (c *Client) RemoveOffer(ctx context.Context, offerID string) error {
	return c.remove(ctx, "/v1/federation/offers/{offer_id}", offerID)
}

// OfferDetails describe an offered agent. They are a partner's text: escape them for display.
type OfferDetails struct {
	Kind         string          `json:"kind"` // agent, tool or model
	Name         string          `json:"name"`
	Description  string          `json:"description"`
	InputSchema  json.RawMessage `json:"input_schema,omitempty"`
	OutputSchema json.RawMessage `json:"output_schema,omitempty"`
	// Outside is set if an agent outside of AgentOS does the work.
	Outside *OutsideAgent `json:"outside_agent,omitempty"`
}

// OutsideAgent says what an outside agent can do. None streams, calls the client's tools or reads an output schema.
type OutsideAgent struct {
	// FileTypes are the media types of the files that it takes, such as application/pdf or image/*.
	FileTypes []string `json:"file_types"`
}

// OfferSummary is an offer as a peer reports it with its capabilities.
type OfferSummary struct {
	TenantID  string          `json:"tenant_id"` // ours
	AgentID   string          `json:"agent_id"`
	Terms     Terms           `json:"terms"`
	Announced *AnnouncedTerms `json:"announced,omitempty"`
	Journal   string          `json:"journal"`
	Digest    string          `json:"digest"`
	// OpenSchema says that the offer doesn't fix the agent's output schema.
	OpenSchema bool `json:"open_schema,omitempty"`
	// DeleteOnRequest says that the seller has promised to carry out deletion requests.
	DeleteOnRequest bool `json:"delete_on_request,omitempty"`
	// Unavailable says whether the seller expects runs to fail. It is nil if the seller doesn't say.
	Unavailable *bool `json:"unavailable,omitempty"`
	// BudgetResetsAt is set while the grant's budget has no room for a run under this offer.
	BudgetResetsAt time.Time `json:"budget_resets_at,omitzero"`
}

// CatalogEntry is an offer that another organisation has made to the tenant.
type CatalogEntry struct {
	Organization string          `json:"organization"`
	AgentID      string          `json:"agent_id"`
	Terms        Terms           `json:"terms"`
	Announced    *AnnouncedTerms `json:"announced,omitempty"`
	Journal      string          `json:"journal"` // withheld or full
	// Digest identifies the details.
	Digest string `json:"digest"`
	// Details are nil if the seller did not answer. Lists leave out the schemas.
	Details *OfferDetails `json:"details,omitempty"`
	// Stale says that the seller did not answer, so that the entry is as it was at SeenAt.
	Stale  bool      `json:"stale"`
	SeenAt time.Time `json:"seen_at"`
	// State is available, in_use, price_changed or details_changed. It says what the tenant has accepted, and
	// nothing about the offer's health.
	State string `json:"state"`
	// Unavailable says whether the seller expects runs to fail. It is nil if the seller doesn't say, or didn't answer.
	Unavailable *bool `json:"unavailable,omitempty"`
	// TimeoutMS is the time limit of the agent's runs, or 0 if the seller doesn't say.
	TimeoutMS int64 `json:"timeout_ms,omitempty"`
	// DeleteOnRequest says that the seller has promised to carry out deletion requests.
	DeleteOnRequest bool `json:"delete_on_request,omitempty"`
	// RouteID and Accepted are set unless State is available.
	RouteID  string `json:"route_id,omitempty"`
	Accepted *Terms `json:"accepted,omitempty"`
	// Verdict is set if the tenant's route for the agent leads to the seller.
	Verdict *TargetVerdict `json:"verdict,omitempty"`
}

// Catalog lists the offers of all partners to the tenant, by organisation and agent.
func (c *Client) Catalog() *List[CatalogEntry] {
	return &List[CatalogEntry]{c: c, path: "/v1/federation/catalog", plural: "entries"}
}

// CatalogOf is like Catalog, for the offers of one agent; "" stands for all.
func (c *Client) CatalogOf(agentID string) *List[CatalogEntry] {
	list := c.Catalog()
	list.query = url.Values{}
	set(list.query, "agent_id", agentID)
	return list
}

// GetCatalogEntry returns a partner's offer with its schemas.
func (c *Client) GetCatalogEntry(ctx context.Context, organization, agentID string) (*CatalogEntry, error) {
	return get[CatalogEntry](ctx, c, "entry", "/v1/federation/catalog/{organization}/{agent_id}", organization, agentID)
}

// OfferUse says how UseOffer uses an offer. The zero value accepts it as it is now.
type OfferUse struct {
	// AsTool is the id of a tool to create, with which the tenant's agents call the offered one.
	AsTool string `json:"as_tool,omitempty"`
	// Also adds the partner to the places of an agent id that the tenant has already.
	Also bool `json:"also,omitempty"`
	// Announced also accepts the terms that the seller has announced.
	Announced bool `json:"announced,omitempty"`
	// PolicyID is the ruleset that redacts what is sent. NoRedact turns redaction off.
	PolicyID string `json:"policy_id,omitempty"`
	NoRedact bool   `json:"no_redact,omitempty"`
	// MaxDataClassification is the highest class of data that the partner gets; "" keeps the present limit.
	MaxDataClassification string `json:"max_data_classification,omitempty"`
	// RequireReceipts sets that field of the route; false keeps it.
	RequireReceipts bool `json:"require_receipts,omitempty"`
	// NoClientTools withholds the client's tools, and ClientTools sends them. Without either, the route
	// keeps its setting, and a new route to another organisation withholds them.
	NoClientTools bool `json:"no_client_tools,omitempty"`
	ClientTools   bool `json:"-"`
	// RestoreValues and NoRestoreValues are such a pair for restoring values, which such a route does.
	RestoreValues   bool `json:"restore_values,omitempty"`
	NoRestoreValues bool `json:"-"`
	// OnFailure sets that field of the route; "" keeps it.
	OnFailure string `json:"on_failure,omitempty"`
	// NoFiles and Files are such a pair for the calling run's files, which a new tool doesn't send to
	// another organisation.
	NoFiles bool `json:"no_files,omitempty"`
	Files   bool `json:"-"`
	// History and NoHistory are such a pair for making the tool's calls in one run a conversation.
	History   bool `json:"history,omitempty"`
	NoHistory bool `json:"-"`
	// The following refuse an offer that has changed since it was shown to a person.
	ExpectAnnounced *Terms `json:"expect_announced,omitempty"`
	ExpectTerms     *Terms `json:"expect_terms,omitempty"`
	ExpectDigest    string `json:"expect_digest,omitempty"`
}

// offerUseBody is the JSON form of an OfferUse, in which each pair of fields is one member.
type offerUseBody struct {
	OfferUse
	NoClientTools *bool `json:"no_client_tools,omitempty"`
	RestoreValues *bool `json:"restore_values,omitempty"`
	NoFiles       *bool `json:"no_files,omitempty"`
	History       *bool `json:"history,omitempty"`
}

func (u *OfferUse) body() offerUseBody {
	return offerUseBody{
		OfferUse:      *u,
		NoClientTools: sent(u.NoClientTools, u.ClientTools),
		RestoreValues: sent(u.RestoreValues, u.NoRestoreValues),
		NoFiles:       sent(u.NoFiles, u.Files),
		History:       sent(u.History, u.NoHistory),
	}
}

// UsedOffer is the result of UseOffer.
type UsedOffer struct {
	Entry CatalogEntry `json:"entry"`
	Route Route        `json:"route"`
	Tool  *Tool        `json:"tool,omitempty"`
}

// UseOffer accepts a partner's offer: it writes a route with its terms and pins its details.
func (c *Client) UseOffer(ctx context.Context, organization, agentID string, u OfferUse) (*UsedOffer, error) {
	return change[UsedOffer](ctx, c, http.MethodPost, "used", "/v1/federation/catalog/{organization}/{agent_id}:use",
		map[string]offerUseBody{"use": u.body()}, organization, agentID)
}
