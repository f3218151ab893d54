package models

import (
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/ownership"
)

// checkFileScope refuses a model call with uploaded files if the caller may not read the files, because
// the model could repeat their content.
func (h Handler) checkFileScope(req *model.ChatRequest) error {
	if h.Auth.Has(tenancy.RunsRead) || !req.UsesUploads() {
		return h.checkFileOwners(req.Messages)
	}
	return fault.New(fault.Forbidden,
		"The credential lacks the scope %s, which is required to use uploaded files in messages.",
		tenancy.RunsRead).With("scope", string(tenancy.RunsRead))
}

// checkFileOwners refuses a tenant member's messages if they name an uploaded file that the member
// doesn't own.
func (h Handler) checkFileOwners(messages []model.Message) error {
	for i := range messages {
		for _, f := range messages[i].Files {
			if f.Inline() {
				continue
			}
			if err := h.services.Guard.Check(h.Context(), storage.Read{}, h.Auth, ownership.File, f.ID); err != nil {
				return err
			}
		}
	}
	return nil
}
