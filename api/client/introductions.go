package client

import (
	"context"
	"net/http"
	"net/url"
	"time"
)

// Consent says which introductions are allowed on a peering.
type Consent struct {
	// Me gives the partner this organisation's card, to pass on to its own partners.
	Me bool `json:"me"`
	// Others gives the partner the cards of the other partners that have consented.
	Others bool `json:"others"`
}

// ConsentChange changes a Consent. What is nil stays.
type ConsentChange struct {
	Me     *bool `json:"me,omitempty"`
	Others *bool `json:"others,omitempty"`
}

// Card is what an introduced organisation says about itself. The introducer could have invented it.
type Card struct {
	Organization string   `json:"organization"`
	TrustDomain  string   `json:"trust_domain"`
	ClusterID    string   `json:"cluster_id"`
	Fingerprint  string   `json:"fingerprint"`
	Addresses    []string `json:"addresses"`
	// Offers are the titles of its listed offers. They are a stranger's text: escape them for display.
	Offers       []string  `json:"offers"`
	IssuedAt     time.Time `json:"issued_at"`
	ExpiresAt    time.Time `json:"expires_at"`
	IntroducedBy []string  `json:"introduced_by"`
	// Conflict says that the same name is known with another fingerprint.
	Conflict bool `json:"conflict"`
}

// Introduction names the organisation that an invitation is bound to.
type Introduction struct {
	Organization string `json:"organization"`
	Fingerprint  string `json:"fingerprint"`
	Via          string `json:"via"`
	// Verified says that the operator has named the fingerprint, and not only the introducer.
	Verified bool `json:"verified"`
}

// PeeringRequest is another organisation's request to pair. Page.Beside of Peerings returns the open
// ones as "requests".
type PeeringRequest struct {
	PeeringID    string    `json:"peering_id"`
	Organization string    `json:"organization"`
	TrustDomain  string    `json:"trust_domain"`
	Fingerprint  string    `json:"fingerprint"`
	Via          string    `json:"via"`
	ViaPeeringID string    `json:"via_peering_id"`
	IssuedAt     time.Time `json:"issued_at"`
	ExpiresAt    time.Time `json:"expires_at"`
}

// NewPeeringRequest describes a request for RequestPeering.
type NewPeeringRequest struct {
	Organization string `json:"organization"`
	Via          string `json:"via"`
	// ExpectFingerprint, unless "", is the one that the organisation's card must have.
	ExpectFingerprint string `json:"expect_fingerprint,omitempty"`
	// URL, unless "", is that of this cluster's ingress.
	URL string `json:"url,omitempty"`
	// TTLSeconds is at most 7 days, which is also the default.
	TTLSeconds int64 `json:"ttl_seconds,omitempty"`
	// AllowFormerName allows an organisation that has a former peer's name, but another CA. It can then
	// read that peer's private memory.
	AllowFormerName bool `json:"allow_former_name,omitempty"`
}

// RequestAcceptance has the parameters of AcceptPeeringRequest.
type RequestAcceptance struct {
	// ExpectFingerprint is required, and must come from the other organisation itself.
	ExpectFingerprint string `json:"expect_fingerprint"`
	// URL, unless "", is that of the other side's ingress.
	URL string `json:"url,omitempty"`
	// OwnURL, unless "", is that of this cluster's ingress, for another side that can't be reached.
	OwnURL string `json:"own_url,omitempty"`
	// AllowFormerName allows an organisation that has a former peer's name, but another CA. It can then
	// read that peer's private memory.
	AllowFormerName bool `json:"allow_former_name,omitempty"`
}

const peeringRequests = "/v1/federation/peering-requests"

// Introduce gives or withdraws the consent to introductions on a peering.
func (c *Client) Introduce(ctx context.Context, peeringID string, consent ConsentChange) (*Peering, error) {
	const path = "/v1/federation/peerings/{peering_id}:introduce"
	return change[Peering](ctx, c, http.MethodPost, "peering", path, consent, peeringID)
}

// RequestPeering asks an introduced organisation for a peering, which stays invited until that accepts.
func (c *Client) RequestPeering(ctx context.Context, r NewPeeringRequest) (*Peering, error) {
	return request[Peering](ctx, c, Request{Method: http.MethodPost, Path: peeringRequests, Body: r, Slow: true}, "peering")
}

// AcceptPeeringRequest pairs with an organisation that has asked for it.
func (c *Client) AcceptPeeringRequest(ctx context.Context, organization string, a RequestAcceptance) (*Peering, error) {
	r, err := at(http.MethodPost, peeringRequests+"/{organization}:accept", a, organization)
	if err != nil {
		return nil, err
	}
	r.Slow = true
	return request[Peering](ctx, c, r, "peering")
}

// DeclinePeeringRequest declines an organisation's requests, or only the one through via unless that is "".
func (c *Client) DeclinePeeringRequest(ctx context.Context, organization, via string) error {
	r, err := at(http.MethodDelete, peeringRequests+"/{organization}", nil, organization)
	if err != nil {
		return err
	}
	if via != "" {
		r.Query = url.Values{"via": {via}}
	}
	_, err = c.Do(ctx, r)
	return err
}
