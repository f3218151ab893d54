package models

import (
	"context"
	"net/http"

	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/backend"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// tiers returns all tiers. Where an operator has decided nothing, a tier lists the models by which
// the connected backends serve the tier.
func (h Handler) tiers(read storage.Read) ([]backend.Tier, error) {
	all, index, err := h.services.Backends.Tiers(h.Context(), read)
	if err != nil {
		return nil, err
	}
	h.Index = index

	var listed []model.Info
	for _, b := range h.services.Models.Backends() {
		listed = append(listed, b.Models...)
	}
	for i := range all {
		all[i].Resolve(listed)
	}
	return all, nil
}

// ListTiers responds with one page of the tiers and their models.
func (h Handler) ListTiers() error {
	read, _, limit, err := h.Page()
	if err != nil {
		return err
	}
	all, err := h.tiers(read)
	if err != nil {
		return err
	}
	h.Writer.Header().Set("ETag", `"`+all[0].Edition+`"`)

	page, next, err := request.PageOf(h.Call, "tiers", limit, all, func(t backend.Tier) string { return t.Tier })
	if err != nil {
		return err
	}
	return h.Reply(http.StatusOK, reply.List("tiers", page), reply.Cursor(next))
}

// PutTier sets the models and the canary of a tier.
func (h Handler) PutTier() error {
	name, err := h.PathID("tier")
	if err != nil {
		return err
	}
	var body struct {
		Tier *struct {
			Models []string      `json:"models"`
			Canary *model.Canary `json:"canary"`
		} `json:"tier"`
	}
	if err := h.DecodeBody(&body); err != nil {
		return err
	}
	if body.Tier == nil || body.Tier.Models == nil {
		return fault.Invalid("tier.models", "The body must have the form {\"tier\": {\"models\": […]}}.")
	}
	h.Index, err = h.services.Backends.SetTier(h.Context(), h.Actor(), name, body.Tier.Models, body.Tier.Canary)
	if err != nil {
		return err
	}
	tier := backend.Tier{Tier: name, Set: true, Models: body.Tier.Models, Canary: body.Tier.Canary}
	return h.Reply(http.StatusOK, reply.Of("tier", tier))
}

// DeleteTier removes what an operator has set for a tier.
func (h Handler) DeleteTier() error {
	return h.DeleteOne("tier", func(ctx context.Context, by tenancy.Actor, tier string) (uint64, error) {
		return h.services.Backends.SetTier(ctx, by, tier, nil, nil)
	})
}
