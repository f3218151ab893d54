package offer

import (
	"cmp"
	"context"
	"encoding/json"
	"net/url"
	"slices"
	"strconv"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/peer/registry"
)

// Path is where the federation listener serves the offers to the calling organisation.
const Path = "/v1/peer/offers"

const (
	// pageSize descriptions, or one with its schemas, fit into maxPage bytes however they are escaped.
	pageSize  = 25
	maxPage   = 1 << 20
	maxCursor = 2 << 10
)

// Page is a page of the offers to one of a partner's tenants.
type Page struct {
	Offers     []Published `json:"offers"`
	NextCursor string      `json:"next_cursor"`
}

// DecodePage decodes a partner's response. It leaves out offers that are for another tenant or that are
// invalid, and returns an error for each in invalid. It compiles no schema.
func DecodePage(body []byte, tenantID string) (page Page, invalid []error, err error) {
	var sent struct {
		Offers     []json.RawMessage `json:"offers"`
		NextCursor string            `json:"next_cursor"`
	}
	switch err := strictjson.Decode(body, &sent); {
	case err != nil:
		return page, nil, err
	case len(sent.Offers) > registry.MaxOffers:
		return page, nil, errTooMany()
	case len(sent.NextCursor) > maxCursor:
		return page, nil, fault.Invalid("next_cursor", "next_cursor must be at most %d bytes.", maxCursor)
	}
	page.NextCursor = sent.NextCursor
	for i, raw := range sent.Offers {
		var o Published
		err := strictjson.Decode(raw, &o)
		if !slices.Contains([]string{agent.KindTool, agent.KindModel}, o.Details.Kind) {
			o.Details.Kind = agent.KindAgent
		}
		switch err = cmp.Or(err, o.Normalize(), o.Details.Normalize("details", nil)); {
		case o.TenantID != "" && o.TenantID != tenantID: // not even its name is shown
			invalid = append(invalid, registry.InvalidOffer(i, nil, fault.Invalid("tenant_id", "tenant_id must be %s.", tenantID)))
		case err != nil:
			invalid = append(invalid, registry.InvalidOffer(i, raw, err))
		default:
			page.Offers = append(page.Offers, o)
		}
	}
	return page, invalid, nil
}

func errTooMany() error {
	return fault.Invalid("offers", "A peering must have at most %d offers.", registry.MaxOffers)
}

// FetchAll reads a partner's offers to the tenant with get, without their schemas. invalid says why
// any are missing, and also has err if that is the fault of a response.
func FetchAll(tenantID string, get func(path string, limit int64) ([]byte, error)) (all []Published, invalid []error, err error) {
	query := url.Values{"tenant_id": {tenantID}, "limit": {strconv.Itoa(pageSize)}}
	for pages := 0; max(pages, len(all)+len(invalid)) <= registry.MaxOffers; pages++ {
		body, err := get(Path+"?"+query.Encode(), maxPage)
		if err != nil {
			return nil, nil, err
		}
		page, omitted, err := DecodePage(body, tenantID)
		if err != nil {
			return nil, []error{err}, err
		}
		for _, o := range page.Offers {
			o.Details.InputSchema, o.Details.OutputSchema = nil, nil
			all = append(all, o)
		}
		if invalid = append(invalid, omitted...); page.NextCursor == "" {
			return all, invalid, nil
		}
		query.Set("cursor", page.NextCursor)
	}
	return all, append(invalid, errTooMany()), nil
}

// fetchOne asks a partner for one offer with its schemas. The error is fault.NotFound if the partner says
// that there is none, fault.Conflict if it is invalid, and fault.Unavailable if the partner doesn't answer properly.
func fetchOne(ctx context.Context, peers Peers, p *registry.Peering, tenantID, agentID string) (*Published, error) {
	query := url.Values{"tenant_id": {tenantID}, "agent_id": {agentID}}
	body, err := peers.Fetch(ctx, p, Path+"?"+query.Encode(), maxPage)
	if err != nil {
		return nil, errSeller(p, "did not respond", err)
	}
	page, invalid, err := DecodePage(body, tenantID)
	if err != nil {
		return nil, errSeller(p, "sent an invalid response", err)
	}
	if invalid != nil {
		return nil, fault.New(fault.Conflict, "%s", describeInvalid(p, invalid[0])).With("peer", p.Organization)
	}
	if len(page.Offers) == 0 || page.Offers[0].AgentID != agentID {
		return nil, errNotOffered(p, tenantID, agentID)
	}
	o := &page.Offers[0]
	o.sellerDigest = o.Digest
	o.Digest = o.Details.Digest() // so that it vouches for what was received
	return o, nil
}

func describeInvalid(p *registry.Peering, why error) string {
	return p.Organization + " must correct an invalid offer: " + fault.Describe(why)
}

func errSeller(p *registry.Peering, what string, why error) error {
	return fault.New(fault.Unavailable, "%s %s: %s", p.Organization, what, fault.Describe(why)).
		With("service", "peer").With("peer", p.Organization).Because(why)
}

func errNotOffered(p *registry.Peering, tenantID, agentID string) error {
	return fault.New(fault.NotFound,
		"%s doesn't offer %s to the tenant %s; see GET /v1/federation/catalog for the available offers.",
		p.Organization, agentID, tenantID)
}
