package client

import (
	"context"
	"net/http"
	"net/url"
	"strings"
)

// GrantDefinition is a tenant's grant to one tenant of a peer, together with its offers. A put replaces
// all of it, but keeps the quotas and the class limit that it omits.
type GrantDefinition struct {
	// ID is ORGANISATION/TENANT, which names the buyer.
	ID       string `json:"grant_id,omitempty"`
	TenantID string `json:"tenant_id,omitempty"` // ours
	// Agents are those that the buyer may run without an offer, or only "*" for all.
	Agents []string `json:"agents,omitempty"`
	// Scopes are nil if they follow from the offers.
	Scopes                []string     `json:"scopes,omitzero"`
	Quotas                *GrantQuotas `json:"quotas,omitempty"`
	MaxDataClassification string       `json:"max_data_classification,omitempty"`
	// Journal is withheld or full. With "", each offer decides, unless there are Agents: then it is withheld.
	Journal   string            `json:"journal,omitempty"`
	Offers    []OfferDefinition `json:"offers,omitempty"`
	ManagedBy string            `json:"managed_by,omitempty"`
	// DeleteOnRequest promises to carry out the buyer's deletion requests without an administrator's decision.
	DeleteOnRequest bool `json:"delete_on_request,omitempty"`
	// ETag covers the grant and its offers. The node sets it.
	ETag string `json:"etag,omitempty"`
}

// OfferDefinition is an offer in a GrantDefinition.
type OfferDefinition struct {
	AgentID string `json:"agent_id"`
	// Terms are required. Zero terms are free, and a cap of 0 stands for the default.
	Terms     *Terms             `json:"terms"`
	Announced *OfferAnnouncement `json:"announced,omitempty"`
	Journal   string             `json:"journal,omitempty"` // withheld, the default, or full
	Listed    bool               `json:"listed,omitempty"`
	Stream    bool               `json:"stream,omitempty"`
	// FixedSchema is nil for true.
	FixedSchema *bool `json:"fixed_schema,omitempty"`
	// SharedNamespaces are those that the buyer's runs may share with other runs.
	SharedNamespaces []string `json:"shared_namespaces,omitzero"`
	// KeepGrant lets other grants allow the agent without an offer.
	KeepGrant bool `json:"keep_grant,omitempty"`
}

// OfferAnnouncement has the terms that replace those of an OfferDefinition at a later time.
type OfferAnnouncement struct {
	// From is a date, which means midnight UTC, or a time in RFC 3339.
	From  string `json:"from"`
	Terms *Terms `json:"terms"`
}

const grantPath = "/v1/federation/grants/{organization}/{partner_tenant_id}"

// Grants lists the tenant's grants to other organisations, by id.
func (c *Client) Grants() *List[GrantDefinition] {
	return &List[GrantDefinition]{c: c, path: "/v1/federation/grants", plural: "grants"}
}

// GetGrant returns the tenant's grant with the id ORGANISATION/TENANT.
func (c *Client) GetGrant(ctx context.Context, grantID string) (*GrantDefinition, error) {
	organization, partnerID, _ := strings.Cut(grantID, "/")
	return get[GrantDefinition](ctx, c, "grant", grantPath, organization, partnerID)
}

// PutGrant creates or replaces a grant and its offers at once. Without prune, it refuses a definition that
// lacks a stored offer.
func (c *Client) PutGrant(ctx context.Context, grantID string, d GrantDefinition, prune bool) (*GrantDefinition, error) {
	organization, partnerID, _ := strings.Cut(grantID, "/")
	r, err := at(http.MethodPut, grantPath, map[string]GrantDefinition{"grant": d}, organization, partnerID)
	if err != nil {
		return nil, err
	}

	if prune {
		r.Query = url.Values{"prune": {"true"}}
	}
	return request[GrantDefinition](ctx, c, r, "grant")
}

// DeleteGrant deletes a grant and its offers.
func (c *Client) DeleteGrant(ctx context.Context, grantID string) error {
	organization, partnerID, _ := strings.Cut(grantID, "/")
	return c.remove(ctx, grantPath, organization, partnerID)
}
