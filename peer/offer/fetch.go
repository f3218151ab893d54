package offer

import (
	"cmp"
	"context"
	"net/url"
	"strconv"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/peer/registry"
)

// Path is where the federation listener serves the offers to the calling organisation.
const Path = "/v1/peer/offers"

const (
	// pageSize descriptions, or one with its schemas, fit into maxPage bytes however they are escaped.
	pageSize = 25
	maxPage  = 1 << 20
)

// Page is a page of the offers to one of a partner's tenants.
type Page struct {
	Offers     []Published `json:"offers"`
	NextCursor string      `json:"next_cursor"`
}

// DecodePage decodes a partner's response. It leaves out offers that are for another tenant or that are
// invalid; the error for the last of those is in invalid. It compiles no schema.
func DecodePage(body []byte, tenantID string) (page Page, invalid, err error) {
	var sent Page
	if err := strictjson.Decode(body, &sent); err != nil {
		return page, nil, err
	}
	if len(sent.Offers) > pageSize {
		return page, nil, fault.Invalid("offers", "The peer's list of offers exceeds the limit of %d offers per response.", pageSize)
	}
	page.NextCursor = sent.NextCursor
	for _, o := range sent.Offers {
		err := validSummary(&o.OfferSummary, tenantID)
		if err == nil {
			err = o.Details.Normalize("details", nil)
		}
		if err != nil {
			invalid = err
			continue
		}
		page.Offers = append(page.Offers, o)
	}
	return page, invalid, nil
}

// validSummary returns an error unless o is a well-formed offer to the tenant.
func validSummary(o *registry.OfferSummary, tenantID string) error {
	err := o.Terms.Validate()
	if err == nil && o.Announced != nil {
		err = o.Announced.Terms.Validate()
	}
	switch {
	case err != nil:
		return fault.Invalid("terms", "The offer's terms are invalid: %v.", err)
	case o.TenantID != tenantID:
		return fault.Invalid("agent_id", "The peer sent an offer for the wrong tenant.")
	case !id.Valid(o.AgentID) || !id.Valid(o.Digest):
		return fault.Invalid("agent_id", "The peer sent an offer with a malformed agent id or digest.")
	case o.Journal != registry.JournalFull && o.Journal != registry.JournalWithheld:
		return fault.Invalid("journal", "The offer's \"journal\" field must be \"full\" or \"withheld\".")
	}
	return nil
}

// fetchAll asks a partner for its offers to the tenant, without their schemas.
func (c *Catalog) fetchAll(ctx context.Context, p *registry.Peering, tenantID string) ([]Published, error) {
	var all []Published
	query := url.Values{"tenant_id": {tenantID}, "limit": {strconv.Itoa(pageSize)}}
	for range registry.MaxOffers / pageSize {
		body, err := c.o.Peers.Fetch(ctx, p, Path+"?"+query.Encode(), maxPage)
		if err != nil {
			return nil, err
		}
		page, _, err := DecodePage(body, tenantID)
		if err != nil {
			return nil, err
		}
		for _, o := range page.Offers {
			o.Details.InputSchema, o.Details.OutputSchema = nil, nil
			all = append(all, o)
		}
		if !id.Valid(page.NextCursor) {
			break
		}
		query.Set("cursor", page.NextCursor)
	}
	return all, nil
}

// fetchOne asks a partner for one offer with its schemas. The error is fault.NotFound if the partner says
// that there is none, and fault.Unavailable if it doesn't answer properly.
func (c *Catalog) fetchOne(ctx context.Context, p *registry.Peering, tenantID, agentID string) (*Published, error) {
	query := url.Values{"tenant_id": {tenantID}, "agent_id": {agentID}}
	body, err := c.o.Peers.Fetch(ctx, p, Path+"?"+query.Encode(), maxPage)
	if err != nil {
		return nil, errSeller(p, "did not respond", err)
	}
	page, invalid, err := DecodePage(body, tenantID)
	if err != nil || invalid != nil {
		return nil, errSeller(p, "sent an invalid offer", cmp.Or(err, invalid))
	}
	if len(page.Offers) == 0 || page.Offers[0].AgentID != agentID {
		return nil, errNotOffered(p, tenantID, agentID)
	}
	o := &page.Offers[0]
	o.Digest = o.Details.Digest() // so that it vouches for what was received
	return o, nil
}

func errSeller(p *registry.Peering, what string, why error) error {
	return fault.New(fault.Unavailable, "%s %s: %s", p.Organization, what, fault.Of(why).Message).
		With("service", "peer").With("peer", p.Organization).Because(why)
}

func errNotOffered(p *registry.Peering, tenantID, agentID string) error {
	return fault.New(fault.NotFound,
		"%s doesn't offer %s to the tenant %s; see GET /v1/federation/catalog for the available offers.",
		p.Organization, agentID, tenantID)
}
