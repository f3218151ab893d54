package introduction

import (
	"context"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"slices"
	"time"

	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/peer/carrier"
	"github.com/nexixai/agentos/peer/link"
	"github.com/nexixai/agentos/peer/pairing"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/tenancy"
)

const (
	// MessagePath is where the federation listener takes a message, to relay it or as its recipient.
	MessagePath = "/v1/peer/introductions"
	// MaxMessage limits a signed message, in bytes of JSON.
	MaxMessage = 16 << 10

	// The types of message.
	typeRequest = "request"
	typeAnswer  = "answer"

	// joinTimeout limits the attempts to reach an inviter. It is shorter than a link waits for a response.
	joinTimeout = 12 * time.Second
	// A node takes so many messages a minute from a partner: requests for this organisation, which may be
	// those of many others, and all else.
	requestsPerMinute = 60
	othersPerMinute   = 10
)

// message carries a bound invitation through an introducer. Its author is the inviter.
type message struct {
	Type          string    `json:"type"`
	To            string    `json:"to"`
	ToFingerprint string    `json:"to_fingerprint"`
	Invitation    string    `json:"invitation"`
	IssuedAt      time.Time `json:"issued_at"`
}

// decodeMessage returns a signed message that is valid now, and its invitation.
func decodeMessage(raw []byte, now time.Time) (m message, inv trust.Invitation, err error) {
	e, err := unseal(raw, MaxMessage, &m)
	if err != nil {
		return m, inv, err
	}
	if m.Type != typeRequest && m.Type != typeAnswer {
		return m, inv, fault.Invalid("type", `The introduction message's type must be "request" or "answer".`)
	}
	if !id.Valid(m.To) || !trust.ValidFingerprint(m.ToFingerprint) {
		return m, inv, fault.Invalid("type",
			"The introduction message has an invalid recipient name or CA fingerprint.")
	}
	if inv, err = trust.ParseInvitation(m.Invitation); err != nil {
		return m, inv, err
	}
	if !registry.IsPeeringID(inv.PeeringID) { // any other could be the name of an organisation
		return m, inv, fault.Invalid("peering_id", "The peering's id must begin with %s.", id.Peering)
	}
	m.IssuedAt = m.IssuedAt.UTC()
	return m, inv, e.verify(messageLabel, inv.Party, m.IssuedAt, inv.ExpiresAt, now)
}

// Handle takes a signed message from a partner, and relays it unless it is for this organisation.
func (s *Service) Handle(ctx context.Context, from *registry.Peering, correlationID string, raw []byte) error {
	m, inv, err := decodeMessage(raw, time.Now())
	if err != nil {
		return err
	}
	self, err := s.o.Pairing.Self()
	if err != nil {
		return err
	}
	perMinute, key := othersPerMinute, from.ID
	if m.To == self.Organization && m.Type == typeRequest {
		perMinute, key = requestsPerMinute, from.ID+" "+typeRequest
	}
	switch {
	case !s.allow(key, perMinute):
		return fault.New(fault.RateLimited, "Too many introductions; retry in a minute.").After(time.Minute)
	case m.To != self.Organization:
		return s.relay(ctx, from, &m, &inv, raw)
	case m.ToFingerprint != self.CA:
		return fault.New(fault.Conflict,
			"The introduction has the wrong CA fingerprint for organisation %s; send a new peering request.", m.To)
	case m.Type == typeAnswer:
		return s.takeAnswer(ctx, from, correlationID, &inv)
	}
	_, _, err = s.o.Commands.PutRequest.Do(ctx, s.o.Store, "", registry.StoredRequest{
		Invitation: inv.Encode(),
		PeeringRequest: registry.PeeringRequest{
			PeeringID: inv.PeeringID, Organization: inv.Organization, TrustDomain: inv.TrustDomain, Fingerprint: inv.CA,
			Via: from.Organization, ViaPeeringID: from.ID, IssuedAt: m.IssuedAt, ExpiresAt: inv.ExpiresAt,
		},
	})
	return err
}

// allow applies a rate limit.
func (s *Service) allow(key string, perMinute int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.limits[key] == nil {
		maps.DeleteFunc(s.limits, func(_ string, l *rate.Limiter) bool { return l.Tokens() >= float64(l.Burst()) })
		s.limits[key] = rate.NewLimiter(rate.Every(time.Minute/time.Duration(perMinute)), perMinute)
	}
	return s.limits[key].Allow()
}

// relay passes a partner's own message on to another partner. The refusal is the same for a stranger
// and for a partner that hasn't consented, so it doesn't tell who the partners are.
func (s *Service) relay(ctx context.Context, from *registry.Peering, m *message, inv *trust.Invitation, raw []byte) error {
	if !isPartner(from, inv.Party) {
		return fault.New(fault.Forbidden,
			"Cannot relay the introduction: it is not signed with a certificate from the sending peer's current CA.")
	}
	refused := fault.New(fault.NotFound, "Cannot relay the introduction: introductions between %s and %s are not enabled.",
		from.Organization, m.To)
	all := s.o.Peerings.All()
	i := slices.IndexFunc(all, func(p registry.Peering) bool {
		return p.State == registry.PeeringActive && p.Organization == m.To && p.Fingerprints.Theirs == m.ToFingerprint
	})
	if i < 0 {
		return refused
	}
	asker, owner := from, &all[i]
	if m.Type == typeAnswer {
		asker, owner = owner, asker
	}
	hasCard := func(n registry.Peer) bool {
		return agreed(&n) && n.Capabilities.Cards != nil && n.Capabilities.Cards.Own != ""
	}
	if !asker.Introduce.Others || !slices.ContainsFunc(s.o.Peers.Nodes(owner.ID), hasCard) {
		return refused
	}
	return s.post(ctx, &all[i], raw)
}

// takeAnswer accepts the invitation of an organisation that this cluster has asked, and that can't reach it.
func (s *Service) takeAnswer(ctx context.Context, from *registry.Peering, correlationID string, inv *trust.Invitation) error {
	p, _, err := s.o.Pairing.Get(ctx, latest(), inv.PeeringID)
	switch {
	case err != nil && !fault.Is(err, fault.NotFound):
		return err
	case err != nil || !p.Awaits(inv.Organization, inv.CA) || p.Introduction.Via != from.Organization ||
		!time.Now().Before(*p.InvitationExpiresAt):
		return fault.New(fault.NotFound, "There is no pending peering request to %s.", inv.Organization)
	case inv.URL != "" && !p.Introduction.Verified:
		return fault.New(fault.Conflict,
			"Cannot pair through an ingress URL: the other organisation has not verified your CA fingerprint. Ask it to "+
				"resend the peering request with --expect-fingerprint.")
	}
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	by := tenancy.Actor{Auth: &tenancy.Auth{Principal: tenancy.Principal{ID: "invitation/" + p.ID}}, CorrelationID: correlationID}
	if _, _, _, err = s.o.Pairing.Accept(ctx, by, pairing.AcceptRequest{Token: inv.Encode(), Signer: s.o.Signer}); err != nil {
		s.o.Logger.Warn("failed to complete pairing after the other organisation approved the peering request",
			zap.String("peering_id", p.ID), zap.Error(err))
		return fault.New(fault.Conflict,
			"Pairing failed: the other organisation could not accept the invitation from %s; ask the other organisation's "+
				"operator to check the node logs.",
			inv.Organization)
	}
	return nil
}

// send signs a message with an invitation, and gives it to the introducer.
func (s *Service) send(ctx context.Context, via *registry.Peering, m message, inv trust.Invitation) error {
	m.Invitation = inv.Encode()
	raw, err := seal(s.o.Signer, inv.CA, messageLabel, m)
	if err != nil {
		return err
	}
	return s.post(ctx, via, raw)
}

// post sends a signed message to the first of a partner's nodes that can be reached.
func (s *Service) post(ctx context.Context, to *registry.Peering, raw json.RawMessage) error {
	var answering, others []string
	for _, n := range s.o.Peers.Nodes(to.ID) {
		if n.Reachable {
			answering = append(answering, n.Address)
		} else {
			others = append(others, n.Address)
		}
	}
	request := link.Request{Method: http.MethodPost, Path: MessagePath, Body: raw, MaxResponse: MaxMessage}
	for _, address := range slices.Compact(append(answering, others[:min(len(others), 1)]...)) {
		resp, err := s.o.Links.Do(ctx, link.Target{PeeringID: to.ID, Address: address}, request)
		if err == nil {
			defer resp.Body.Close()
			return refusal(to, resp)
		}
		s.o.Logger.Warn("failed to send introduction message to peer", zap.String("peering_id", to.ID), zap.Error(err))
		if !link.Unsent(err) {
			break
		}
	}
	return errUnreachable(to, "did not respond")
}

func errUnreachable(p *registry.Peering, what string) error {
	return fault.New(fault.Unavailable, "%s %s.", p.Organization, what).With("service", "federation").With("peer", p.Organization)
}

// refusal returns the error in a partner's response, or nil for a success.
func refusal(from *registry.Peering, resp *http.Response) error {
	if resp.StatusCode == http.StatusNoContent {
		return nil
	}
	var said struct {
		Error struct {
			Message string `json:"message"`
		} `json:"error"`
	}
	if body, err := io.ReadAll(resp.Body); err != nil || strictjson.Decode(body, &said) != nil {
		return errUnreachable(from, "sent an invalid response")
	}
	// It is a conflict with the other side, whatever the code: it says nothing about the caller's rights,
	// and a client must not repeat the request by itself.
	return fault.New(fault.Conflict, "%s: %s", from.Organization, carrier.Printable(said.Error.Message))
}
