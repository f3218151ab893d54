package federation

import (
	"net/http"

	"github.com/nexixai/agentos/api/internal/reply"
)

// PeerCards responds to a partner's node with the cards that the partner may have.
func (h Handler) PeerCards() error {
	cards, err := h.services.Introductions.Cards(h.Context(), &h.Peer.Peering)
	return h.Result(0, err, http.StatusOK, reply.Of("cards", cards))
}

// TakeIntroduction takes a partner's signed message.
func (h Handler) TakeIntroduction() error {
	body, err := h.RawBody()
	if err != nil {
		return err
	}
	return h.NoContent(0, h.services.Introductions.Handle(h.Context(), &h.Peer.Peering, h.CorrelationID, body))
}

// ProbeWayBack tells the calling peer whether this cluster's members reach the peer.
func (h Handler) ProbeWayBack() error {
	paths, err := h.services.Checks.WayBack(h.Context(), &h.Peer.Peering)
	return h.Result(0, err, http.StatusOK, reply.Of("paths", paths))
}

// JoinPeering handles the request of a cluster that has been invited. It is served on the
// federation listener, and needs no certificate.
func (h Handler) JoinPeering() error {
	h.Audited = true // Peerings.Join knows the reason, and audits the refusal
	source := h.SourceIP()
	if err := h.services.Peerings.Allow(source); err != nil {
		h.Audited = false
		return err
	}
	body, err := h.RawBody()
	if err != nil {
		return err
	}
	joined, err := h.services.Peerings.Join(h.Context(), source, h.CorrelationID, body)
	return h.Result(0, err, http.StatusOK, reply.Of("peering", joined))
}
