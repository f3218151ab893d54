package api

import (
	"net/http"
	"slices"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/netscope"
	"github.com/nexixai/agentos/peer/introduction"
	"github.com/nexixai/agentos/peer/registry"
)

// introduce gives or withdraws the consent to introductions on a peering.
func (c *call) introduce() error {
	peeringID, err := c.peeringID()
	if err != nil {
		return err
	}
	var body struct {
		Me     *bool `json:"me"`
		Others *bool `json:"others"`
	}
	if err := c.body(&body); err != nil {
		return err
	}
	p, index, err := c.s.o.Introductions.SetConsent(c.ctx(), c.actor(), peeringID, body.Me, body.Others)
	if err != nil {
		return err
	}
	var notes []string
	if (p.Introduce.Me || p.Introduce.Others) && c.s.o.Introductions.Unsupported(p) {
		notes = append(notes, p.Organization+" runs a version that does not support introductions; the change takes effect "+
			"after that organisation upgrades.")
	}
	return c.result(index, nil, http.StatusOK, member{"peering", p}, warnings(notes))
}

// requestPeering asks an introduced organisation for a peering.
func (c *call) requestPeering() error {
	var body struct {
		Organization      string `json:"organization"`
		Via               string `json:"via"`
		ExpectFingerprint string `json:"expect_fingerprint"`
		URL               string `json:"url"`
		TTLSeconds        int64  `json:"ttl_seconds"`
		AllowFormerName   bool   `json:"allow_former_name"`
	}
	if err := c.body(&body); err != nil {
		return err
	}
	for _, f := range [][2]string{{"organization", body.Organization}, {"via", body.Via}} {
		if err := validID(f[0], f[1]); err != nil {
			return err
		}
	}
	ttl, err := seconds("ttl_seconds", body.TTLSeconds)
	if err != nil {
		return err
	}
	p, index, err := c.s.o.Introductions.Request(c.ctx(), c.actor(), introduction.Request{
		Organization: body.Organization, Via: body.Via, Fingerprint: body.ExpectFingerprint, URL: body.URL, TTL: ttl,
		AllowFormerName: body.AllowFormerName,
	})
	notes := c.addressWarnings(netscope.Public, body.URL)
	return c.result(index, err, http.StatusCreated, member{"peering", p}, warnings(notes))
}

func (c *call) acceptRequest() error {
	organization, err := c.ident("organization")
	if err != nil {
		return err
	}
	var body introduction.Acceptance
	if err := c.body(&body); err != nil {
		return err
	}
	p, index, err := c.s.o.Introductions.Accept(c.ctx(), c.actor(), organization, body)
	notes := c.acceptanceWarnings(p, body.OwnURL)
	return c.result(index, err, http.StatusCreated, member{"peering", p}, warnings(notes))
}

func (c *call) declineRequest() error {
	organization, err := c.ident("organization")
	if err != nil {
		return err
	}
	via := c.query.Get("via")
	if err := validID("via", via); c.query.Has("via") && err != nil {
		return err
	}
	return c.noContent(c.s.o.Introductions.Decline(c.ctx(), c.actor(), organization, via))
}

// peerCards responds to a partner's node with the cards that it may have.
func (c *call) peerCards() error {
	cards, err := c.s.o.Introductions.Cards(c.ctx(), &c.peer.peering)
	return c.result(0, err, http.StatusOK, member{"cards", cards})
}

// takeIntroduction takes a partner's signed message.
func (c *call) takeIntroduction() error {
	body, err := c.rawBody()
	if err != nil {
		return err
	}
	return c.noContent(0, c.s.o.Introductions.Handle(c.ctx(), &c.peer.peering, c.correlationID, body))
}

// peerPosition returns a peer's place in the list. Cards come last, so that a thousand of them can't
// push a partner off the first page.
func peerPosition(p registry.Peer) string {
	if p.Source == registry.FromGossip {
		return "~" + p.Organization + " " + p.StackID
	}
	return p.StackID + "/" + p.PeeringID
}

// findPeer is Peers.Find, and finds an introduced organisation if no node has the name.
func (c *call) findPeer(name string) (registry.Peer, []string, error) {
	p, namesakes, err := c.s.o.Peers.Find(name)
	if !fault.Is(err, fault.NotFound) {
		return p, namesakes, err
	}
	seen := slices.DeleteFunc(c.s.o.Introductions.Seen(), func(p registry.Peer) bool {
		return name != p.Organization && name != p.StackID && name != p.Organization+"/"+p.StackID
	})
	if len(seen) == 0 {
		return p, nil, err
	}
	if len(seen) == 1 {
		return seen[0], nil, nil
	}
	var names []string
	for _, p := range seen[:min(len(seen), 100)] {
		names = append(names, p.Organization+"/"+p.StackID)
	}
	return p, nil, fault.New(fault.Conflict, "The name %s matches several nodes; use one of %s.", name, fault.Enumerate(names)).
		With("candidates", names)
}
