package peerings

import (
	"net/http"

	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/internal/netscope"
	"github.com/nexixai/agentos/peer/introduction"
)

// Introduce gives or withdraws the consent to introductions on a peering.
func (h Handler) Introduce() error {
	peeringID, err := h.peeringID()
	if err != nil {
		return err
	}
	var body struct {
		Me     *bool `json:"me"`
		Others *bool `json:"others"`
	}
	if err := h.DecodeBody(&body); err != nil {
		return err
	}
	p, index, err := h.services.Introductions.SetConsent(h.Context(), h.Actor(), peeringID, body.Me, body.Others)
	if err != nil {
		return err
	}
	var notes []string
	if (p.Introduce.Me || p.Introduce.Others) && h.services.Introductions.Unsupported(p) {
		notes = append(notes, p.Organization+" runs a version that does not support introductions; "+
			"the change takes effect after that organisation upgrades.")
	}
	return h.Result(index, nil, http.StatusOK, reply.Of("peering", p), reply.Warnings(notes))
}

// RequestPeering asks an introduced organisation for a peering.
func (h Handler) RequestPeering() error {
	var body struct {
		Organization      string `json:"organization"`
		Via               string `json:"via"`
		ExpectFingerprint string `json:"expect_fingerprint"`
		URL               string `json:"url"`
		TTLSeconds        int64  `json:"ttl_seconds"`
		AllowFormerName   bool   `json:"allow_former_name"`
	}
	if err := h.DecodeBody(&body); err != nil {
		return err
	}
	for _, f := range [][2]string{{"organization", body.Organization}, {"via", body.Via}} {
		if err := request.ValidID(f[0], f[1]); err != nil {
			return err
		}
	}
	ttl, err := request.Seconds("ttl_seconds", body.TTLSeconds)
	if err != nil {
		return err
	}
	p, index, err := h.services.Introductions.Request(h.Context(), h.Actor(), introduction.Request{
		Organization: body.Organization, Via: body.Via, Fingerprint: body.ExpectFingerprint, URL: body.URL, TTL: ttl,
		AllowFormerName: body.AllowFormerName,
	})
	notes := h.addressWarnings(netscope.Public, body.URL)
	return h.Result(index, err, http.StatusCreated, reply.Of("peering", p), reply.Warnings(notes))
}

// AcceptRequest accepts an introduced organisation's request for a peering.
func (h Handler) AcceptRequest() error {
	organization, err := h.PathID("organization")
	if err != nil {
		return err
	}
	var body introduction.Acceptance
	if err := h.DecodeBody(&body); err != nil {
		return err
	}
	p, index, err := h.services.Introductions.Accept(h.Context(), h.Actor(), organization, body)
	notes := h.acceptanceWarnings(p, body.OwnURL)
	return h.Result(index, err, http.StatusCreated, reply.Of("peering", p), reply.Warnings(notes))
}

// DeclineRequest declines an introduced organisation's request for a peering.
func (h Handler) DeclineRequest() error {
	organization, err := h.PathID("organization")
	if err != nil {
		return err
	}
	via := h.Query.Get("via")
	if err := request.ValidID("via", via); h.Query.Has("via") && err != nil {
		return err
	}
	return h.NoContent(h.services.Introductions.Decline(h.Context(), h.Actor(), organization, via))
}
