package peerings

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"

	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/netscope"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/peer/pairing"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// peeringCreate is the body of POST /v1/federation/peerings, at the top level or under "peering". A
// request with a token accepts an invitation, and a request without a token creates an invitation.
type peeringCreate struct {
	Token             string `json:"token"`
	ExpectFingerprint string `json:"expect_fingerprint"`
	PeeringID         string `json:"peering_id"`
	TTLSeconds        int64  `json:"ttl_seconds"`
	URL               string `json:"url"`
	AllowFormerName   bool   `json:"allow_former_name"`
}

// CreatePeering invites another organisation, or accepts its invitation.
func (h Handler) CreatePeering() error {
	var body struct {
		peeringCreate
		Peering *struct {
			peeringCreate
			Auth *tenancy.Auth `json:"auth"` // the schema is that of the whole body
		} `json:"peering"`
	}
	if err := h.DecodeOptionalBody(&body); err != nil {
		return err
	}
	if body.Peering != nil {
		if body.peeringCreate != (peeringCreate{}) {
			return fault.Invalid("peering",
				"The body has fields both inside and outside the \"peering\" object; move them all inside.")
		}
		return request.Within("peering", h.pair(&body.Peering.peeringCreate))
	}
	return h.pair(&body.peeringCreate)
}

// pair creates or accepts an invitation.
func (h Handler) pair(in *peeringCreate) error {
	switch {
	case in.Token != "" && (in.PeeringID != "" || in.TTLSeconds != 0):
		return fault.Invalid("token",
			"peering_id and ttl_seconds must be omitted when accepting an invitation token.")
	case in.Token == "" && in.ExpectFingerprint != "":
		return fault.Invalid("expect_fingerprint", "expect_fingerprint requires an invitation token.")
	case in.Token != "":
		return h.acceptPeering(in)
	}
	ttl, err := request.Seconds("ttl_seconds", in.TTLSeconds)
	if err == nil && in.PeeringID != "" {
		err = request.ValidID("peering_id", in.PeeringID)
	}
	if err != nil {
		return err
	}
	req := pairing.InvitationRequest{
		PeeringID: in.PeeringID, TTL: ttl, URL: in.URL, AllowFormerName: in.AllowFormerName,
	}
	made, replayed, index, err := h.services.Peerings.Invite(h.Context(), h.Actor(), req)
	if err != nil {
		return err
	}
	h.Index = index
	fields := []reply.Field{reply.Of("peering", made.Peering), reply.Of("expires_at", made.ExpiresAt)}
	if made.Token != "" {
		fields = append(fields, reply.Of("token", made.Token))
	}

	notes := h.addressWarnings(netscope.Public, in.URL)
	if in.AllowFormerName {
		notes = append(notes, h.formerNameWarnings()...)
	}
	return h.Reply(h.Posted(replayed), append(fields, reply.Warnings(notes))...)
}

func (h Handler) acceptPeering(in *peeringCreate) error {
	req := pairing.AcceptRequest{
		Token: in.Token, Fingerprint: in.ExpectFingerprint, URL: in.URL, AllowFormerName: in.AllowFormerName,
	}
	p, replayed, index, err := h.services.Peerings.Accept(h.Context(), h.Actor(), req)
	h.Audited = err != nil
	return h.Result(index, err, h.Posted(replayed), reply.Of("peering", p), reply.Warnings(h.acceptanceWarnings(p, "")))
}

// ListPeerings responds with one page of the peerings, and with the open requests for a peering.
func (h Handler) ListPeerings() error {
	read, cursor, limit, err := h.Page()
	if err != nil {
		return err
	}
	page, next, index, err := h.services.Peerings.List(h.Context(), read, cursor, limit)
	if err != nil {
		return err
	}
	requests, err := h.services.Introductions.Requests(h.Context(), read)
	return h.Result(index, err, http.StatusOK,
		reply.List("peerings", page), reply.Cursor(next), reply.List("requests", requests))
}

// GetPeering responds with the peering that the path names.
func (h Handler) GetPeering() error {
	name, read, err := h.ReadOne("peering_id")
	if err != nil {
		return err
	}

	p, index, err := h.findPeering(h.Context(), read, name)
	if err != nil {
		return err
	}

	h.SetEdition(p.UpdatedAt)
	notes := slices.Concat(h.capabilities().OmittedAgentWarnings(p), h.remainingDataWarnings(p, index))
	return h.Result(index, nil, http.StatusOK, reply.Of("peering", p), reply.Warnings(notes))
}

// findPeering reads a peering by its id, by the other organisation's name, or else by the id of a
// buying tenant of this cluster that has one seller.
func (h Handler) findPeering(ctx context.Context, read storage.Read, name string) (*registry.Peering, uint64, error) {
	p, index, unknown := h.services.Peerings.Get(ctx, read, name)
	if !fault.Is(unknown, fault.NotFound) {
		return p, index, unknown
	}

	var purchases []registry.Peering
	err := storage.Find(ctx, h.services.Store, read, func(r storage.Snapshot) (err error) {
		purchases, err = registry.LocalPeeringsOf(r, name)
		return err
	})
	if err != nil {
		return nil, index, err
	}

	purchases = slices.DeleteFunc(purchases, func(p registry.Peering) bool { return p.Local.BuyerID != name })
	switch len(purchases) {
	case 0:
		return nil, index, unknown
	case 1:
		return h.services.Peerings.Get(ctx, read, purchases[0].ID)
	}

	var candidates []string
	for _, p := range purchases {
		candidates = append(candidates, p.ID+" (with "+p.Local.SellerID+")")
	}
	return nil, index, fault.New(fault.Conflict,
		"The tenant %s buys from several tenants; peering_id must name one of the peerings %s.",
		name, fault.Enumerate(candidates))
}

// peeringID returns the id of the peering that the path names; see findPeering.
// The read is linearizable, so that a change never goes to a former peering.
func (h Handler) peeringID() (string, error) {
	name, err := h.PathID("peering_id")
	if err == nil {
		err = h.refuseLocal(name)
	}
	if err != nil || registry.IsPeeringID(name) {
		return name, err
	}
	p, _, err := h.findPeering(h.Context(), storage.Read{Consistency: storage.Linearizable}, name)
	if err == nil {
		err = h.refuseLocal(p.ID)
	}
	if err != nil {
		return "", err
	}
	return p.ID, nil
}

// PutExports replaces the grants for another organisation.
func (h Handler) PutExports() error {
	peeringID, err := h.peeringID()
	if err != nil {
		return err
	}
	var body struct {
		Exports []json.RawMessage `json:"exports"`
	}
	if err := h.DecodeBody(&body); err != nil {
		return err
	}
	// If an omitted list meant "none", a mistake would revoke all access. If it meant "no limit", a
	// mistake would grant everything.
	if body.Exports == nil {
		return fault.Invalid("exports",
			"The body must have the form {\"exports\": [grant, …]}; an empty list grants nothing.")
	}

	var before, p *registry.Peering
	var index uint64
	err = h.Amend(func() (err error) {
		before, _, err = h.services.Peerings.Get(h.Context(), request.Latest(), peeringID)
		if err != nil {
			return err
		}

		exports, err := h.completeGrants(before, body.Exports)
		if err == nil {
			p, index, err = h.services.Peerings.SetExports(h.Context(), h.Actor(), peeringID, exports)
		}
		return err
	})
	if err != nil {
		return err
	}

	h.Index = index
	h.SetEdition(p.UpdatedAt)

	// The error is ignored, because a notice is no reason to fail.
	paused, _ := h.services.Seller.PauseNotices(h.Context(), storage.Read{MinIndex: index}, before, p)
	notes := slices.Concat(paused, h.missingAgentWarnings(p.Exports), h.capabilities().OmittedAgentWarnings(p))
	return h.Reply(http.StatusOK, reply.Of("exports", p.Exports), reply.Of("peering", p), reply.Warnings(notes))
}

// keptOfGrant is the part of a grant that a put keeps.
type keptOfGrant struct {
	Scopes                []tenancy.Scope       `json:"scopes,omitzero"`
	Quotas                *registry.GrantQuotas `json:"quotas,omitempty"`
	MaxDataClassification string                `json:"max_data_classification,omitempty"`
}

// completeGrants decodes the grants that were sent, each with the stored limits that it omits.
func (h Handler) completeGrants(p *registry.Peering, sent []json.RawMessage) ([]registry.Grant, error) {
	h.BasedOn(p.UpdatedAt)

	if len(sent) > registry.MaxGrants { // the body's own limit counts no items that are raw JSON
		return nil, fault.Invalid("exports", "exports must have at most %d grants.", registry.MaxGrants)
	}

	exports := make([]registry.Grant, len(sent))
	for i, raw := range sent {
		var named registry.Grant
		_ = strictjson.Decode(raw, &named) // the completed grant is decoded below
		if stored, found := p.Export(named.TenantID); found && stored.LocalTenantID == named.LocalTenantID {
			raw = request.WithOmitted(raw, keptOfGrant{Quotas: stored.Quotas, MaxDataClassification: stored.MaxDataClassification})
		}

		if err := h.DecodePart(fmt.Sprintf("exports[%d]", i), raw, &exports[i]); err != nil {
			return nil, err
		}
		if err := checkBudget(fmt.Sprintf("exports[%d].quotas", i), memberOf(raw, "quotas")); err != nil {
			return nil, err
		}
	}
	return exports, nil
}

// PutAddresses replaces the addresses at which another organisation is reached.
func (h Handler) PutAddresses() error {
	peeringID, err := h.peeringID()
	if err != nil {
		return err
	}
	var body struct {
		Addresses []string `json:"addresses"`
	}
	if err := h.DecodeBody(&body); err != nil {
		return err
	}
	p, index, err := h.services.Peerings.SetAddresses(h.Context(), h.Actor(), peeringID, body.Addresses)
	if err != nil {
		return err
	}
	h.Index = index
	h.SetEdition(p.UpdatedAt)
	return h.Reply(http.StatusOK, reply.Of("addresses", p.Addresses), reply.Of("peering", p))
}

// PutPeeringCA replaces the CAs by which another organisation's nodes are verified.
func (h Handler) PutPeeringCA() error {
	peeringID, err := h.peeringID()
	if err != nil {
		return err
	}
	var body struct {
		Bundle string `json:"bundle"`
	}
	if err := h.DecodeBody(&body); err != nil {
		return err
	}
	p, index, err := h.services.Peerings.SetCA(h.Context(), h.Actor(), peeringID, body.Bundle)
	return h.Result(index, err, http.StatusOK, reply.Of("peering", p))
}

// ReattachPeering confirms the cluster that another organisation has after a restore.
func (h Handler) ReattachPeering() error {
	peeringID, err := h.peeringID()
	if err != nil {
		return err
	}
	var body struct {
		ClusterID string `json:"cluster_id"`
		Unseen    bool   `json:"unseen"`
	}
	if err := h.DecodeBody(&body); err != nil {
		return err
	}
	p, replayed, index, err := h.services.Peerings.Reattach(h.Context(), h.Actor(), peeringID, body.ClusterID, body.Unseen)
	h.Replayed(replayed)
	return h.Result(index, err, http.StatusOK, reply.Of("peering", p))
}

// SetPeering returns a handler that sets a peering's state.
func SetPeering(state registry.PeeringState) func(Handler) error {
	return func(h Handler) error {
		peeringID, err := h.peeringID()
		if err != nil {
			return err
		}
		p, replayed, index, err := h.services.Peerings.SetState(h.Context(), h.Actor(), peeringID, state)
		h.Replayed(replayed)
		if state == registry.PeeringRevoked {
			return h.NoContent(index, err)
		}
		return h.Result(index, err, http.StatusOK, reply.Of("peering", p))
	}
}
