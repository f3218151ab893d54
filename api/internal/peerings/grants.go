package peerings

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	"github.com/nexixai/agentos/api/internal/impact"
	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/api/resourcekind"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/jsondiff"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/peer/offer"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// grantID returns the id of the grant that the path names.
func (h Handler) grantID() (string, error) {
	organization, errOrganization := h.PathID("organization")
	partnerID, errPartner := h.PathID("partner_tenant_id")
	return organization + "/" + partnerID, cmp.Or(errOrganization, errPartner)
}

// ListGrants responds with the grants of the caller's tenant.
func (h Handler) ListGrants() error {
	list := func(ctx context.Context, read storage.Read) ([]offer.GrantDefinition, uint64, error) {
		return h.services.Seller.ListGrants(ctx, read, h.Auth.TenantID)
	}
	return request.ListAll(h.Call, "grants", list, func(d offer.GrantDefinition) string { return d.ID })
}

// GetGrant responds with one grant and its ETag.
func (h Handler) GetGrant() error {
	grantID, err := h.grantID()
	if err != nil {
		return err
	}
	read, err := h.ReadOptions()
	if err != nil {
		return err
	}

	d, index, err := h.services.Seller.GetGrant(h.Context(), read, h.Auth.TenantID, grantID)
	if err != nil {
		return err
	}
	h.Writer.Header().Set("ETag", d.ETag)
	return h.Result(index, nil, http.StatusOK, reply.Of("grant", d))
}

// DeleteGrant deletes the grant that the path names.
func (h Handler) DeleteGrant() error {
	grantID, err := h.grantID()
	if err != nil {
		return err
	}
	return h.NoContent(h.services.Seller.DeleteGrant(h.Context(), h.Actor(), grantID))
}

// sentGrant is the request of a put or of its plan.
type sentGrant struct {
	id    string
	body  json.RawMessage
	prune bool
}

func (h Handler) readGrant() (sent sentGrant, err error) {
	if sent.id, err = h.grantID(); err != nil {
		return sent, err
	}
	if sent.prune, err = h.Flag("prune"); err != nil {
		return sent, err
	}

	h.Planned = new(request.PlannedObjects)
	sent.body, err = h.RawObject("grant")
	return sent, err
}

// completeGrant decodes a grant with the stored limits and the pause that it omits. It also returns
// the stored grant, or nil.
func (h Handler) completeGrant(sent sentGrant) (put offer.GrantPut, stored *offer.GrantDefinition, err error) {
	stored, err = request.StoredOrNil(h.Call, sent.id, h.services.Seller.GetGrant)
	if err != nil {
		return put, nil, err
	}
	if stored != nil {
		kept := keptOfGrant{Quotas: stored.Quotas, MaxDataClassification: stored.MaxDataClassification}
		if stored.Paused() {
			kept.Scopes = stored.Scopes
		}
		sent.body = request.WithOmitted(sent.body, kept)
	}

	d := &put.Grant
	if err := h.DecodePart("grant", sent.body, d); err != nil {
		return put, nil, err
	}
	if err := checkAmounts(sent.body); err != nil {
		return put, nil, err
	}
	if d.ID != "" && d.ID != sent.id {
		return put, nil, fault.Invalid("grant.grant_id", "grant.grant_id must match the id in the path.")
	}

	d.ID = sent.id
	put.Prune = sent.prune
	return put, stored, h.CheckOwnTenant("grant.tenant_id", d.TenantID)
}

// PutGrant creates or updates a grant, and keeps the stored limits that the body omits.
func (h Handler) PutGrant() error {
	sent, err := h.readGrant()
	if err != nil {
		return err
	}

	var change *offer.GrantChange
	var index uint64
	err = h.Amend(func() error {
		put, stored, err := h.completeGrant(sent)
		switch {
		case err != nil:
			return err
		case stored == nil:
			h.BasedOnNone()
		case !h.NamesEdition():
			h.ReadEdition = strings.Trim(stored.ETag, `"`)
		}

		change, index, err = h.services.Seller.PutGrant(h.Context(), h.Actor(), put)
		return err
	})
	if err != nil {
		return err
	}

	h.Index = index
	h.Writer.Header().Set("ETag", change.After.ETag)
	found := slices.Concat(change.Warnings, change.Notices, h.soldAgentWarnings(change.After))
	return h.Result(index, nil, reply.Created(change.Before == nil),
		reply.Of("grant", change.After), reply.Warnings(found))
}

// soldAgentWarnings returns what fails in the runs under the offers of a stored grant.
func (h Handler) soldAgentWarnings(d *offer.GrantDefinition) []string {
	// The error is ignored, because a warning is no reason to fail.
	offers, _ := h.services.Seller.GrantOffers(h.Context(), storage.Read{MinIndex: h.Index}, d.TenantID, d.ID)

	return h.warnings().OfImpact(d.TenantID, func(k *impact.Checker) (found []string) {
		for _, o := range offers {
			found = append(found, k.OfOffer(o)...)
		}
		return found
	})
}

// PlanGrant responds with what a put of the grant would change. It stores nothing.
func (h Handler) PlanGrant() error {
	sent, err := h.readGrant()
	if err != nil {
		return err
	}
	put, stored, err := h.completeGrant(sent)
	if err != nil {
		return err
	}
	if stored == nil && !h.Auth.Has(tenancy.GrantsWrite) { // the plan would reveal the grants of other tenants
		return request.ErrScope(tenancy.GrantsWrite)
	}

	planned := offer.Planned{Agents: h.Planned.Agents, Contacts: h.Planned.Contacts}
	change, err := h.services.Seller.PlanGrant(h.Context(), h.Actor(), put, planned)
	if err != nil {
		return err
	}

	kind := resourcekind.Of("grant")
	p := &request.PutPlan{Action: request.PlanCreate, Effects: []string{}}
	ignored := append(kind.ReadOnly, kind.IDField)
	p.Changes = jsondiff.Compare(comparedGrant(change.Before), comparedGrant(change.After), ignored)
	if before := change.Before; before != nil {
		p.ETag = before.ETag
		p.ManagedBy = before.ManagedBy
		p.Action = request.PlanUnchanged
		if change.Writes() {
			p.Action = request.PlanUpdate
		}
	}

	fields := []reply.Field{reply.Of("plan", p), reply.Warnings(change.Warnings)}
	if len(change.Notices) > 0 {
		fields = append(fields, reply.Of("notices", change.Notices))
	}
	return h.Reply(http.StatusOK, fields...)
}

// comparedGrant encodes a grant with its offers by agent, so that a change names one field of one
// offer.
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
