package admin

import (
	"net/http"
	"time"

	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/tenancy/oidc"
)

// Issuers describes how the cluster's issuers of tokens are read and written.
func (h Handler) Issuers() request.Resource[oidc.Issuer, oidc.Issuer] {
	s := h.services.Issuers
	return request.Resource[oidc.Issuer, oidc.Issuer]{
		Noun: "issuer", Plural: "issuers", Param: "issuer_id", Get: s.Get, Put: s.Put, Delete: s.Delete,
		Updated: func(v *oidc.Issuer) time.Time { return v.UpdatedAt },
		// Issuers belong to the cluster, so they have no tenant.
		Owner: func(i *oidc.Issuer) (id, tenantID *string) { return &i.ID, new(string) },
		Warnings: func(i *oidc.Issuer) []string {
			out := s.Warnings(h.Context(), i)
			for _, r := range i.Rules {
				if r.TenantID != "" {
					out = append(out, h.sharedMemoryWarnings(r.TenantID, r.AgentIDs)...)
				}
			}
			return out
		},
	}
}

// ListIssuers responds with the issuers whose tokens the cluster accepts.
func (h Handler) ListIssuers() error {
	return request.ListPage(h.Call, "issuers", h.services.Issuers.Page)
}

// ExplainToken says what a token may do here, and why.
func (h Handler) ExplainToken() error {
	var body struct {
		Token string `json:"token"`
	}
	if err := h.DecodeBody(&body); err != nil {
		return err
	}
	if body.Token == "" {
		return fault.Invalid("token", "The body must have the form {\"token\": \"…\"}.")
	}
	e := h.services.Issuers.Explain(h.Context(), body.Token)
	if e.Accepted {
		if err := h.services.Tenants.Admits(h.Context(), e.Auth); err != nil {
			e.Accepted, e.Reason = false, fault.Of(err).Message
		}
	}
	return h.Reply(http.StatusOK, reply.Of("explanation", e), reply.Warnings(e.Warnings))
}
