package api

import (
	"net/http"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/tenancy/oidc"
)

// issuers describes how the cluster's issuers of tokens are read and written.
func (c *call) issuers() resource[oidc.Issuer, oidc.Issuer] {
	s := c.s.o.Issuers
	return resource[oidc.Issuer, oidc.Issuer]{
		noun: "issuer", plural: "issuers", param: "issuer_id", get: s.Get, put: s.Put, delete: s.Delete,
		updated: func(v *oidc.Issuer) time.Time { return v.UpdatedAt },
		owner:   func(i *oidc.Issuer) (id, tenantID *string) { return &i.ID, new(string) }, // they belong to the cluster
		warnings: func(i *oidc.Issuer) []string {
			out := s.Warnings(c.ctx(), i)
			for _, r := range i.Rules {
				if r.TenantID != "" {
					out = append(out, c.sharedMemoryWarnings(r.TenantID, r.AgentIDs)...)
				}
			}
			return out
		},
	}
}

func (c *call) listIssuers() error {
	return listAll(c, "issuers", c.s.o.Issuers.List, func(i oidc.Issuer) string { return i.ID })
}

// explainToken says what a token may do here, and why.
func (c *call) explainToken() error {
	var body struct {
		Token string `json:"token"`
	}
	if err := c.body(&body); err != nil {
		return err
	}
	if body.Token == "" {
		return fault.Invalid("token", "The body must have the form {\"token\": \"…\"}.")
	}
	e := c.s.o.Issuers.Explain(c.ctx(), body.Token)
	if e.Accepted {
		if err := c.s.o.Tenants.Admits(c.ctx(), e.Auth); err != nil {
			e.Accepted, e.Reason = false, fault.Of(err).Message
		}
	}
	return c.reply(http.StatusOK, member{"explanation", e}, warnings(e.Warnings))
}

// signIns tells who has no credential yet how to get one. It reads this node's memory only.
func (c *call) signIns() error {
	return c.reply(http.StatusOK, member{"sign_ins", c.s.o.Issuers.SignIns()})
}

// whoAmI says whose credential the request has.
func (c *call) whoAmI() error {
	members := []member{{"auth", c.auth}, {"organization", c.s.o.About.Organization}}
	if c.auth.KeyID != "" {
		members = append(members, member{"key_id", c.auth.KeyID})
	}
	if end := c.auth.ExpiresAt; !end.IsZero() {
		members = append(members, member{"expires_at", end.UTC()})
	}
	if own, err := c.ownBudgets(); err != nil {
		return err
	} else if len(own) > 0 {
		members = append(members, member{"budgets", own})
	}
	return c.reply(http.StatusOK, members...)
}
