package introduction

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/pairing"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// latest is for reads that decide something: another member may have just made the change.
func latest() storage.Read { return storage.Read{Consistency: storage.Linearizable} }

// Request asks an introduced organisation for a peering.
type Request struct {
	Organization string
	// Via is the introducer: its name, or the id of its peering.
	Via string
	// Fingerprint, unless "", is the one that the card must have.
	Fingerprint string
	// URL, unless "", is that of this cluster's ingress.
	URL string
	// TTL is at most Validity, which is also the default.
	TTL time.Duration
	// AllowFormerName allows an organisation that has a former peer's name, but another CA.
	AllowFormerName bool
}

// Request sends an invitation that is bound to an organisation's card, and returns its peering.
// Repeating it replaces the invitation.
func (s *Service) Request(ctx context.Context, by tenancy.Actor, r Request) (*registry.Peering, uint64, error) {
	if r.TTL = cmp.Or(r.TTL, Validity); r.TTL < time.Second || r.TTL > Validity {
		return nil, 0, fault.Invalid("ttl_seconds", "ttl_seconds must be between 1 and 604800 (7 days).")
	}
	via, _, err := s.o.Pairing.Get(ctx, latest(), r.Via)
	if err != nil {
		return nil, 0, err
	}
	card, err := s.findCard(ctx, via, &r)
	if err != nil {
		return nil, 0, err
	}
	peeringID := id.New(id.Peering)
	err = s.o.Store.View(ctx, latest(), func(snap storage.Snapshot) error {
		all, err := registry.ListPeerings(snap)
		for i := range all {
			if all[i].Awaits(card.Organization, card.Fingerprint) {
				peeringID = all[i].ID
			}
		}
		return cmp.Or(err, registry.CanPair(snap, partyOf(card), r.AllowFormerName))
	})
	if err != nil {
		return nil, 0, err
	}
	now := time.Now()
	inv, err := s.newInvitation(peeringID, r.URL, trust.Expiry(now, r.TTL))
	if err != nil {
		return nil, 0, err
	}
	m := message{Type: typeRequest, To: card.Organization, ToFingerprint: card.Fingerprint, IssuedAt: now}
	if err := s.send(ctx, via, m, inv); err != nil {
		return nil, 0, err
	}
	return s.store(ctx, by, inv, registry.Introduction{
		Organization: card.Organization, Fingerprint: card.Fingerprint, Via: via.Organization, Verified: r.Fingerprint != "",
	}, r.AllowFormerName)
}

// findCard fetches the card that r means, so that the answer doesn't depend on what this node has seen.
func (s *Service) findCard(ctx context.Context, via *registry.Peering, r *Request) (*registry.Card, error) {
	switch {
	case via.State != registry.PeeringActive:
		return nil, fault.New(fault.Conflict,
			"Cannot request an introduction through peer %s: the peering is not active (state: %s).", r.Via, via.State)
	case s.Unsupported(via):
		return nil, fault.New(fault.UnsupportedCapability, "%s runs a release that does not support introductions.", via.Organization)
	}
	cards, err := s.fetch(ctx, via)
	if err != nil {
		return nil, errUnreachable(via, "failed to send its introduction cards: "+strings.TrimSuffix(fault.Of(err).Message, "."))
	}
	named := slices.DeleteFunc(cards.others, func(c registry.Card) bool { return c.Organization != r.Organization })
	if len(named) == 0 {
		return nil, fault.New(fault.NotFound,
			"Peer %s has not introduced organisation %s; run 'agentos peers list' to see the introduced organisations.",
			via.Organization, r.Organization)
	}
	if r.Fingerprint != "" {
		want := trust.PlainFingerprint(r.Fingerprint)
		if i := slices.IndexFunc(named, func(c registry.Card) bool { return c.Fingerprint == want }); i >= 0 {
			return &named[i], nil
		}
		if !trust.ValidFingerprint(want) {
			return nil, fault.New(fault.Forbidden,
				"The expected fingerprint must have all 64 hexadecimal digits: ask %s for the whole of it.", r.Organization).
				With("field", "expect_fingerprint")
		}
		return nil, errFingerprint("introduction", r.Organization, via.Organization)
	}
	for _, seen := range s.Seen() {
		if strings.EqualFold(seen.Organization, r.Organization) {
			named = append(named, seen.Card.Card)
		}
	}
	if slices.ContainsFunc(named, func(c registry.Card) bool { return c.Fingerprint != named[0].Fingerprint }) {
		return nil, fault.New(fault.Conflict,
			"Several introduced organisations use the name %s. Ask the intended organisation for its CA fingerprint, and pass "+
				"it with --expect-fingerprint.", r.Organization)
	}
	return &named[0], nil
}

func errFingerprint(what, organization, via string) error {
	return fault.New(fault.Forbidden,
		"CA fingerprint mismatch in the %s of organisation %s. Check --expect-fingerprint. If your value is correct, the "+
			"%[1]s relayed by peer %[3]s is forged or out of date.", what, organization, via).With("field", "expect_fingerprint")
}

func (s *Service) newInvitation(peeringID, url string, expires time.Time) (trust.Invitation, error) {
	self, err := s.o.Pairing.Self()
	if err != nil {
		return trust.Invitation{}, err
	}
	self.Addresses = self.Addresses[:min(len(self.Addresses), maxAddresses)]
	return trust.NewInvitation(trust.Invitation{PeeringID: peeringID, Party: self, URL: url, ExpiresAt: expires})
}

// store records a bound invitation.
func (s *Service) store(
	ctx context.Context, by tenancy.Actor, inv trust.Invitation, to registry.Introduction, allowFormerName bool,
) (*registry.Peering, uint64, error) {
	done, index, err := s.o.Commands.Invite.Do(ctx, s.o.Store, id.New(id.Command), registry.NewInvitation{
		ID: id.New(id.Command), PeeringID: inv.PeeringID, Key: inv.Key(), ExpiresAt: inv.ExpiresAt, Introduction: &to,
		By: by.ForPlatform(), AllowFormerName: allowFormerName,
	})
	return &done.Peering, index, err
}

// Requests lists the other organisations' requests that wait for an answer.
func (s *Service) Requests(ctx context.Context, read storage.Read) (list []registry.PeeringRequest, err error) {
	open, err := s.openRequests(ctx, read)
	for _, q := range open {
		list = append(list, q.PeeringRequest)
	}
	return list, err
}

func (s *Service) openRequests(ctx context.Context, read storage.Read) (open []registry.StoredRequest, err error) {
	err = s.o.Store.View(ctx, read, func(snap storage.Snapshot) (err error) {
		open, err = registry.OpenRequests(snap, time.Now())
		return err
	})
	return open, err
}

// Acceptance accepts an organisation's request.
type Acceptance struct {
	// Fingerprint is required, because the introducer could have invented the request.
	Fingerprint string `json:"expect_fingerprint"`
	// URL, unless "", is that of the other side's ingress, and OwnURL that of this cluster's.
	URL    string `json:"url"`
	OwnURL string `json:"own_url"`
	// AllowFormerName allows an organisation that has a former peer's name, but another CA.
	AllowFormerName bool `json:"allow_former_name"`
}

// Accept pairs with an organisation that has asked for it. If that one can't be reached, Accept invites
// it in turn, through the introducer.
func (s *Service) Accept(
	ctx context.Context, by tenancy.Actor, organization string, a Acceptance,
) (*registry.Peering, uint64, error) {
	want := trust.PlainFingerprint(a.Fingerprint)
	if !trust.ValidFingerprint(want) {
		return nil, 0, fault.Invalid("expect_fingerprint",
			"expect_fingerprint must be the CA fingerprint (64 hex digits) of the organisation that requested the peering. "+
				"Ask that organisation directly, because a relayed fingerprint could be forged.")
	}
	if a.OwnURL != "" {
		if _, err := trust.ParseURL("own_url", a.OwnURL); err != nil {
			return nil, 0, err
		}
	}
	q, err := s.findRequest(ctx, organization, want)
	if err != nil {
		return nil, 0, err
	}
	inv, err := trust.ParseInvitation(q.Invitation)
	if err != nil {
		return nil, 0, err
	}
	unreached := organization + " accepts no inbound connections."
	if a.URL != "" || reachable(&inv) {
		by.Idem = nil // a repeated call finds no open request
		p, _, index, err := s.o.Pairing.Accept(ctx, by, pairing.AcceptRequest{
			Token: q.Invitation, Fingerprint: want, URL: a.URL, Signer: s.o.Signer, AllowFormerName: a.AllowFormerName,
		})
		if err == nil || fault.Of(err).Details["service"] != "federation" {
			return p, index, err
		}
		unreached = fault.Of(err).Message
	}
	p, index, err := s.answer(ctx, by, q, inv.Party, a)
	if f := fault.Of(err); f != nil && f.Code != fault.Internal {
		err = fault.New(fault.Conflict, "Pairing failed in both directions. Outbound: %s Inbound: %s",
			unreached, f.Message).Because(err)
	}
	return p, index, err
}

func reachable(inv *trust.Invitation) bool {
	return inv.URL != "" || slices.ContainsFunc(inv.Addresses, func(a string) bool { return a != trust.TunnelAddress })
}

// findRequest returns the latest open request of an organisation that has the fingerprint.
func (s *Service) findRequest(ctx context.Context, organization, fingerprint string) (*registry.StoredRequest, error) {
	open, err := s.openRequests(ctx, latest())
	if err != nil {
		return nil, err
	}
	open = slices.DeleteFunc(open, func(q registry.StoredRequest) bool { return q.Organization != organization })
	if len(open) == 0 {
		return nil, registry.ErrNoRequest(organization)
	}
	slices.SortFunc(open, func(a, b registry.StoredRequest) int { return b.IssuedAt.Compare(a.IssuedAt) })
	i := slices.IndexFunc(open, func(q registry.StoredRequest) bool { return q.Fingerprint == fingerprint })
	if i < 0 {
		return nil, errFingerprint("peering request", organization, open[0].Via)
	}
	return &open[i], nil
}

// answer invites the sender of a request, who accepts before the introducer responds.
func (s *Service) answer(
	ctx context.Context, by tenancy.Actor, q *registry.StoredRequest, asker trust.Party, a Acceptance,
) (*registry.Peering, uint64, error) {
	now := time.Now()
	inv, err := s.newInvitation(q.PeeringID, a.OwnURL, now.Add(min(q.ExpiresAt.Sub(now), time.Hour)))
	if err != nil {
		return nil, 0, err
	}
	if !reachable(&inv) {
		return nil, 0, fault.Invalid("own_url",
			"This cluster has no address that the other organisation can connect to; set own_url to the URL of its ingress.")
	}
	err = s.o.Store.View(ctx, latest(), func(snap storage.Snapshot) error { return registry.CanPair(snap, asker, a.AllowFormerName) })
	if err != nil {
		return nil, 0, err
	}
	to := registry.Introduction{Organization: q.Organization, Fingerprint: q.Fingerprint, Via: q.Via, Verified: true}
	if _, _, err := s.store(ctx, by, inv, to, a.AllowFormerName); err != nil {
		return nil, 0, err
	}
	via, _ := s.o.Peerings.ByID(q.ViaPeeringID)
	m := message{Type: typeAnswer, To: q.Organization, ToFingerprint: q.Fingerprint, IssuedAt: now}
	if err := s.send(ctx, &via, m, inv); err != nil {
		return nil, 0, err
	}
	p, index, err := s.o.Pairing.Get(ctx, latest(), q.PeeringID)
	if err == nil && p.State != registry.PeeringActive {
		err = fault.New(fault.Conflict,
			"Pairing did not complete: the other organisation has not accepted the invitation relayed by %s.", q.Via)
	}
	return p, index, err
}

// Decline declines an organisation's open requests, or only the one through via. The sender isn't told.
func (s *Service) Decline(ctx context.Context, by tenancy.Actor, organization, via string) (uint64, error) {
	decline := registry.RequestDecline{Organization: organization, Via: via, By: by.ForPlatform()}
	_, index, err := s.o.Commands.DeclineRequests.Do(ctx, s.o.Store, id.New(id.Command), decline)
	return index, err
}
