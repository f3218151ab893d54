package api

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/netscope"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/peer/pairing"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Peerings manages the relationships with other organisations.
type Peerings interface {
	Invite(ctx context.Context, by tenancy.Actor, w pairing.InvitationRequest) (*pairing.Invitation, bool, uint64, error)
	Accept(ctx context.Context, by tenancy.Actor, r pairing.AcceptRequest) (*registry.Peering, bool, uint64, error)
	// Get takes a peering's id, or the other organisation's name.
	Get(ctx context.Context, r storage.Read, name string) (*registry.Peering, uint64, error)
	List(ctx context.Context, r storage.Read, cursor string, limit int) ([]registry.Peering, string, uint64, error)
	SetExports(ctx context.Context, by tenancy.Actor, peeringID string, exports []registry.Grant) (*registry.Peering, uint64, error)
	SetAddresses(ctx context.Context, by tenancy.Actor, peeringID string, addresses []string) (*registry.Peering, uint64, error)
	SetCA(ctx context.Context, by tenancy.Actor, peeringID, bundle string) (*registry.Peering, uint64, error)
	SetState(ctx context.Context, by tenancy.Actor, peeringID string, state registry.PeeringState) (*registry.Peering, bool, uint64, error)
	Reattach(ctx context.Context, by tenancy.Actor, peeringID, clusterID string, unseen bool) (*registry.Peering, bool, uint64, error)
	// Allow and Join handle requests of unauthenticated nodes on the federation listener. Join audits its refusals itself.
	Allow(source string) error
	Join(ctx context.Context, source, correlationID string, body []byte) (*pairing.JoinResponse, error)
}

var _ Peerings = (*pairing.Service)(nil)

// peeringCreate is the body of POST /v1/federation/peerings, at the top level or under "peering". With a token it accepts an
// invitation, without one it creates one.
type peeringCreate struct {
	Token             string `json:"token"`
	ExpectFingerprint string `json:"expect_fingerprint"`
	PeeringID         string `json:"peering_id"`
	TTLSeconds        int64  `json:"ttl_seconds"`
	URL               string `json:"url"`
	AllowFormerName   bool   `json:"allow_former_name"`
}

// createPeering invites another organisation, or accepts its invitation.
func (c *call) createPeering() error {
	var body struct {
		peeringCreate
		Peering *struct {
			peeringCreate
			Auth *tenancy.Auth `json:"auth"` // the schema is that of the whole body
		} `json:"peering"`
	}
	if err := c.optionalBody(&body); err != nil {
		return err
	}
	if body.Peering != nil {
		if body.peeringCreate != (peeringCreate{}) {
			return fault.Invalid("peering", "The body has fields both inside and outside the \"peering\" object; move them all inside.")
		}
		return within("peering", c.pair(&body.Peering.peeringCreate))
	}
	return c.pair(&body.peeringCreate)
}

// pair creates an invitation, or accepts one.
func (c *call) pair(in *peeringCreate) error {
	switch {
	case in.Token != "" && (in.PeeringID != "" || in.TTLSeconds != 0):
		return fault.Invalid("token",
			"peering_id and ttl_seconds must be omitted when accepting an invitation token.")
	case in.Token == "" && in.ExpectFingerprint != "":
		return fault.Invalid("expect_fingerprint", "expect_fingerprint requires an invitation token.")
	case in.Token != "":
		return c.acceptPeering(in)
	}
	ttl, err := seconds("ttl_seconds", in.TTLSeconds)
	if err == nil && in.PeeringID != "" {
		err = validID("peering_id", in.PeeringID)
	}
	if err != nil {
		return err
	}
	request := pairing.InvitationRequest{PeeringID: in.PeeringID, TTL: ttl, URL: in.URL, AllowFormerName: in.AllowFormerName}
	made, replayed, index, err := c.s.o.Peerings.Invite(c.ctx(), c.actor(), request)
	if err != nil {
		return err
	}
	c.index = index
	members := []member{{"peering", made.Peering}, {"expires_at", made.ExpiresAt}}
	if made.Token != "" {
		members = append(members, member{"token", made.Token})
	}

	notes := c.addressWarnings(netscope.Public, in.URL)
	if in.AllowFormerName {
		notes = append(notes, c.formerNameWarnings()...)
	}
	return c.reply(c.posted(replayed), append(members, warnings(notes))...)
}

func (c *call) acceptPeering(in *peeringCreate) error {
	request := pairing.AcceptRequest{Token: in.Token, Fingerprint: in.ExpectFingerprint, URL: in.URL, AllowFormerName: in.AllowFormerName}
	p, replayed, index, err := c.s.o.Peerings.Accept(c.ctx(), c.actor(), request)
	c.audited = err != nil
	return c.result(index, err, c.posted(replayed), member{"peering", p}, warnings(c.acceptanceWarnings(p, "")))
}

func (c *call) listPeerings() error {
	read, cursor, limit, err := c.page()
	if err != nil {
		return err
	}
	page, next, index, err := c.s.o.Peerings.List(c.ctx(), read, cursor, limit)
	if err != nil {
		return err
	}
	requests, err := c.s.o.Introductions.Requests(c.ctx(), read)
	return c.result(index, err, http.StatusOK, listOf("peerings", page), cursorOf(next), listOf("requests", requests))
}

func (c *call) getPeering() error {
	name, read, err := c.readOne("peering_id")
	if err != nil {
		return err
	}

	p, index, err := c.findPeering(c.ctx(), read, name)
	if err != nil {
		return err
	}

	c.edition(p.UpdatedAt)
	notes := slices.Concat(c.omittedAgentWarnings(p), c.remainingDataWarnings(p, index))
	return c.result(index, nil, http.StatusOK, member{"peering", p}, warnings(notes))
}

// findPeering reads a peering by its id, by the other organisation's name, or else by the id of a
// buying tenant of this cluster that has one seller.
func (c *call) findPeering(ctx context.Context, read storage.Read, name string) (*registry.Peering, uint64, error) {
	p, index, unknown := c.s.o.Peerings.Get(ctx, read, name)
	if !fault.Is(unknown, fault.NotFound) {
		return p, index, unknown
	}

	var purchases []registry.Peering
	err := storage.Find(ctx, c.s.o.Store, read, func(r storage.Snapshot) (err error) {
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
		return c.s.o.Peerings.Get(ctx, read, purchases[0].ID)
	}

	var candidates []string
	for _, p := range purchases {
		candidates = append(candidates, p.ID+" (with "+p.Local.SellerID+")")
	}
	return nil, index, fault.New(fault.Conflict,
		"The tenant %s buys from several tenants; peering_id must name one of the peerings %s.", name, fault.Enumerate(candidates))
}

// peeringID returns the id of the peering that the path names; see findPeering.
// The read is linearizable, so that a change never goes to a former peering.
func (c *call) peeringID() (string, error) {
	name, err := c.ident("peering_id")
	if err == nil {
		err = c.refuseLocal(name)
	}
	if err != nil || registry.IsPeeringID(name) {
		return name, err
	}
	p, _, err := c.findPeering(c.ctx(), storage.Read{Consistency: storage.Linearizable}, name)
	if err == nil {
		err = c.refuseLocal(p.ID)
	}
	if err != nil {
		return "", err
	}
	return p.ID, nil
}

// putExports replaces the grants for another organisation.
func (c *call) putExports() error {
	peeringID, err := c.peeringID()
	if err != nil {
		return err
	}
	var body struct {
		Exports []json.RawMessage `json:"exports"`
	}
	if err := c.body(&body); err != nil {
		return err
	}
	if body.Exports == nil { // read as "none", a mistake would revoke all access; read as "no limit", it would grant everything
		return fault.Invalid("exports", "The body must have the form {\"exports\": [grant, …]}; an empty list grants nothing.")
	}

	var p *registry.Peering
	var index uint64
	err = c.amend(func() error {
		exports, err := c.completeGrants(peeringID, body.Exports)
		if err == nil {
			p, index, err = c.s.o.Peerings.SetExports(c.ctx(), c.actor(), peeringID, exports)
		}
		return err
	})
	if err != nil {
		return err
	}

	c.index = index
	c.edition(p.UpdatedAt)
	notes := slices.Concat(c.missingAgentWarnings(p.Exports), c.omittedAgentWarnings(p))
	return c.reply(http.StatusOK, member{"exports", p.Exports}, member{"peering", p}, warnings(notes))
}

// grantLimits is the part of a grant that a put keeps.
type grantLimits struct {
	Quotas                *registry.GrantQuotas `json:"quotas,omitempty"`
	MaxDataClassification string                `json:"max_data_classification,omitempty"`
}

// completeGrants decodes the grants that were sent, each with the stored limits that it omits.
func (c *call) completeGrants(peeringID string, sent []json.RawMessage) ([]registry.Grant, error) {
	p, _, err := c.s.o.Peerings.Get(c.ctx(), latest(), peeringID)
	if err != nil {
		return nil, err
	}
	c.basedOn(p.UpdatedAt)

	if len(sent) > registry.MaxGrants { // the body's own limit counts no items that are raw JSON
		return nil, fault.Invalid("exports", "exports must have at most %d grants.", registry.MaxGrants)
	}

	exports := make([]registry.Grant, len(sent))
	for i, raw := range sent {
		var named registry.Grant
		_ = strictjson.Decode(raw, &named) // the completed grant is decoded below
		if stored, found := p.Export(named.TenantID); found && stored.LocalTenantID == named.LocalTenantID {
			raw = withOmitted(raw, grantLimits{stored.Quotas, stored.MaxDataClassification})
		}

		if err := c.part(fmt.Sprintf("exports[%d]", i), raw, &exports[i]); err != nil {
			return nil, err
		}
		if quotas := exports[i].Quotas; quotas != nil && *quotas == (registry.GrantQuotas{}) {
			exports[i].Quotas = nil
		}
	}
	return exports, nil
}

// putAddresses replaces the addresses at which another organisation is reached.
func (c *call) putAddresses() error {
	peeringID, err := c.peeringID()
	if err != nil {
		return err
	}
	var body struct {
		Addresses []string `json:"addresses"`
	}
	if err := c.body(&body); err != nil {
		return err
	}
	p, index, err := c.s.o.Peerings.SetAddresses(c.ctx(), c.actor(), peeringID, body.Addresses)
	if err != nil {
		return err
	}
	c.index = index
	c.edition(p.UpdatedAt)
	return c.reply(http.StatusOK, member{"addresses", p.Addresses}, member{"peering", p})
}

// putPeeringCA replaces the CAs by which another organisation's nodes are verified.
func (c *call) putPeeringCA() error {
	peeringID, err := c.peeringID()
	if err != nil {
		return err
	}
	var body struct {
		Bundle string `json:"bundle"`
	}
	if err := c.body(&body); err != nil {
		return err
	}
	p, index, err := c.s.o.Peerings.SetCA(c.ctx(), c.actor(), peeringID, body.Bundle)
	return c.result(index, err, http.StatusOK, member{"peering", p})
}

// setPeering returns a handler that sets a peering's state.
func setPeering(state registry.PeeringState) func(*call) error {
	return func(c *call) error {
		peeringID, err := c.peeringID()
		if err != nil {
			return err
		}
		p, replayed, index, err := c.s.o.Peerings.SetState(c.ctx(), c.actor(), peeringID, state)
		if c.replayed(replayed); state == registry.PeeringRevoked {
			return c.noContent(index, err)
		}
		return c.result(index, err, http.StatusOK, member{"peering", p})
	}
}

// joinPeering handles the request of a cluster that has been invited. It is served on the federation listener, and needs no
// certificate.
func (c *call) joinPeering() error {
	c.audited = true // Peerings.Join knows the reason, and audits it
	source := c.sourceIP()
	if err := c.s.o.Peerings.Allow(source); err != nil {
		c.audited = false
		return err
	}
	body, err := c.rawBody()
	if err != nil {
		return err
	}
	joined, err := c.s.o.Peerings.Join(c.ctx(), source, c.correlationID, body)
	return c.result(0, err, http.StatusOK, member{"peering", joined})
}
