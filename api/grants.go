package api

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	"github.com/nexixai/agentos/api/internal/impact"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/jsondiff"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/resourcekind"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/peer/offer"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

const grantPath = "/v1/federation/grants/{organization}/{partner_tenant_id}"

// sellers returns the route, opened to the scope grants:write, whose holders must read what they change.
func (r Route) sellers() Route {
	r.Or = tenancy.GrantsWrite
	return r
}

// grantID returns the id of the grant that the path names.
func (c *call) grantID() (string, error) {
	organization, errOrganization := c.ident("organization")
	partnerID, errPartner := c.ident("partner_tenant_id")
	return organization + "/" + partnerID, cmp.Or(errOrganization, errPartner)
}

func (c *call) listGrants() error {
	list := func(ctx context.Context, read storage.Read) ([]offer.GrantDefinition, uint64, error) {
		return c.s.o.Seller.ListGrants(ctx, read, c.auth.TenantID)
	}
	return listAll(c, "grants", list, func(d offer.GrantDefinition) string { return d.ID })
}

func (c *call) getGrant() error {
	grantID, err := c.grantID()
	if err != nil {
		return err
	}
	read, err := c.read()
	if err != nil {
		return err
	}

	d, index, err := c.s.o.Seller.GetGrant(c.ctx(), read, c.auth.TenantID, grantID)
	if err != nil {
		return err
	}
	c.w.Header().Set("ETag", d.ETag)
	return c.result(index, nil, http.StatusOK, member{"grant", d})
}

func (c *call) deleteGrant() error {
	grantID, err := c.grantID()
	if err != nil {
		return err
	}
	return c.noContent(c.s.o.Seller.DeleteGrant(c.ctx(), c.actor(), grantID))
}

// sentGrant is the request of a put or of its plan.
type sentGrant struct {
	id    string
	body  json.RawMessage
	prune bool
}

func (c *call) readGrant() (sent sentGrant, err error) {
	if sent.id, err = c.grantID(); err != nil {
		return sent, err
	}
	if sent.prune, err = c.flag("prune"); err != nil {
		return sent, err
	}

	c.planned = new(plannedObjects)
	sent.body, err = c.wrapped("grant")
	return sent, err
}

// completeGrant decodes a grant with the stored limits that it omits. It also returns the stored grant, or nil.
func (c *call) completeGrant(sent sentGrant) (put offer.GrantPut, stored *offer.GrantDefinition, err error) {
	stored, err = storedOrNil(c, sent.id, c.s.o.Seller.GetGrant)
	if err != nil {
		return put, nil, err
	}
	if stored != nil {
		sent.body = withOmitted(sent.body, grantLimits{stored.Quotas, stored.MaxDataClassification})
	}

	d := &put.Grant
	if err := c.part("grant", sent.body, d); err != nil {
		return put, nil, err
	}
	if lacksAmount(sent.body) {
		return put, nil, fault.Invalid("grant.quotas.budget.max_cost_usd", "grant.quotas.budget must include max_cost_usd.")
	}
	if d.ID != "" && d.ID != sent.id {
		return put, nil, fault.Invalid("grant.grant_id", "grant.grant_id must match the id in the path.")
	}

	d.ID = sent.id
	put.Prune = sent.prune
	return put, stored, c.ownTenant("grant.tenant_id", d.TenantID)
}

// lacksAmount reports whether a grant has a budget without an amount, which would be decoded as zero.
func lacksAmount(grant json.RawMessage) bool {
	var sent struct {
		Quotas struct {
			Budget *offer.Budget `json:"budget"`
		} `json:"quotas"`
	}
	_ = strictjson.Decode(grant, &sent) // the whole grant has been decoded
	return sent.Quotas.Budget != nil && sent.Quotas.Budget.MaxCostUSD == nil
}

func (c *call) putGrant() error {
	sent, err := c.readGrant()
	if err != nil {
		return err
	}

	var change *offer.GrantChange
	var index uint64
	err = c.amend(func() error {
		put, stored, err := c.completeGrant(sent)
		switch {
		case err != nil:
			return err
		case stored == nil:
			c.basedOnNone()
		case !c.namesEdition():
			c.readEdition = strings.Trim(stored.ETag, `"`)
		}

		change, index, err = c.s.o.Seller.PutGrant(c.ctx(), c.actor(), put)
		return err
	})
	if err != nil {
		return err
	}

	c.index = index
	c.w.Header().Set("ETag", change.After.ETag)
	found := slices.Concat(change.Warnings, change.Notices, c.soldAgentWarnings(change.After))
	return c.result(index, nil, created(change.Before == nil), member{"grant", change.After}, warnings(found))
}

// soldAgentWarnings returns what fails in the runs under the offers of a stored grant.
func (c *call) soldAgentWarnings(d *offer.GrantDefinition) []string {
	offers, _, _ := c.s.o.Seller.List(c.ctx(), storage.Read{MinIndex: c.index}, d.TenantID) // a warning is no reason to fail

	return c.impactWarnings(d.TenantID, func(k *impact.Checker) (found []string) {
		for _, o := range offers {
			if o.Organization+"/"+o.PartnerTenantID == d.ID {
				found = append(found, k.OfOffer(o.Offer)...)
			}
		}
		return found
	})
}

func (c *call) planGrant() error {
	sent, err := c.readGrant()
	if err != nil {
		return err
	}
	put, stored, err := c.completeGrant(sent)
	if err != nil {
		return err
	}
	if stored == nil && !c.auth.Has(tenancy.GrantsWrite) { // the plan would reveal the grants of other tenants
		return errScope(tenancy.GrantsWrite)
	}

	change, err := c.s.o.Seller.PlanGrant(c.ctx(), c.actor(), put, c.planned.Agents)
	if err != nil {
		return err
	}

	kind := resourcekind.Of("grant")
	p := &putPlan{Action: planCreate, Effects: []string{}}
	p.Changes = jsondiff.Compare(comparedGrant(change.Before), comparedGrant(change.After), append(kind.ReadOnly, kind.IDField))
	if before := change.Before; before != nil {
		p.ETag = before.ETag
		p.ManagedBy = before.ManagedBy
		p.Action = planUnchanged
		if change.Writes() {
			p.Action = planUpdate
		}
	}

	members := []member{{"plan", p}, warnings(change.Warnings)}
	if len(change.Notices) > 0 {
		members = append(members, member{"notices", change.Notices})
	}
	return c.reply(http.StatusOK, members...)
}

// comparedGrant encodes a grant with its offers by agent, so that a change names one field of one offer.
func comparedGrant(d *offer.GrantDefinition) jsondiff.Value {
	if d == nil {
		return jsondiff.Value{}
	}

	compared := struct {
		*offer.GrantDefinition
		Offers map[string]offer.Definition `json:"offers,omitempty"`
	}{d, make(map[string]offer.Definition)}
	for _, o := range d.Offers {
		compared.Offers[o.AgentID] = o
	}

	encoded := rawjson.MustMarshal(compared)
	return jsondiff.Value{Whole: encoded, Shown: encoded}
}
