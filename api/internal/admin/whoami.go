package admin

import (
	"net/http"
	"time"

	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy/budget"
)

// ownBudgets returns the budgets of the caller's principal, also as a user. It reads this node's
// copy, so that whoami needs no leader.
func (h Handler) ownBudgets() (own []budget.Status, err error) {
	read := storage.Read{Consistency: storage.Stale}
	err = h.services.Store.View(h.Context(), read, func(r storage.Snapshot) (err error) {
		own, err = budget.StatusOf(r, h.Auth.TenantID, budget.Spender{PrincipalID: h.Auth.Principal.ID}, time.Now())
		return err
	})
	return own, err
}

// SignIns tells a caller who has no credential yet how to get a credential. It reads this node's
// memory only.
func (h Handler) SignIns() error {
	return h.Reply(http.StatusOK, reply.Of("sign_ins", h.services.Issuers.SignIns()))
}

// WhoAmI says whose credential the request has.
func (h Handler) WhoAmI() error {
	fields := []reply.Field{reply.Of("auth", h.Auth), reply.Of("organization", h.services.Organization)}
	if h.Auth.KeyID != "" {
		fields = append(fields, reply.Of("key_id", h.Auth.KeyID))
	}
	if end := h.Auth.ExpiresAt; !end.IsZero() {
		fields = append(fields, reply.Of("expires_at", end.UTC()))
	}
	if own, err := h.ownBudgets(); err != nil {
		return err
	} else if len(own) > 0 {
		fields = append(fields, reply.Of("budgets", own))
	}
	return h.Reply(http.StatusOK, fields...)
}
