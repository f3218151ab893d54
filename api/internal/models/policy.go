package models

import (
	"context"
	"net/http"
	"time"

	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/tenancy"
)

// sentRuleset is a ruleset as it is sent: with its tenant, as responses have it.
type sentRuleset struct {
	policy.Definition
	TenantID string `json:"tenant_id"`
}

// Rulesets describes how a tenant's rulesets are read and written.
func (h Handler) Rulesets() request.Resource[sentRuleset, policy.Stored] {
	return request.Resource[sentRuleset, policy.Stored]{
		Noun: "ruleset", Plural: "rulesets", Param: "policy_id",
		Get: h.services.Rulesets.Get, List: h.services.Rulesets.List, Delete: h.services.Rulesets.Delete,
		Put: func(ctx context.Context, by tenancy.Actor, set sentRuleset) (*policy.Stored, bool, uint64, error) {
			return h.services.Rulesets.Put(ctx, by, set.Definition)
		},
		Updated: func(v *policy.Stored) time.Time { return v.UpdatedAt },
		Owner:   func(set *sentRuleset) (id, tenantID *string) { return &set.ID, &set.TenantID },
		Plan:    h.rulesetPlanner(),
		Notices: (*policy.Stored).PatternWarnings,
	}
}

func (h Handler) rulesetPlanner() *request.PutPlanner[sentRuleset, policy.Stored] {
	rulesets := h.services.Rulesets
	return &request.PutPlanner[sentRuleset, policy.Stored]{
		Manage:    rulesets.Manage,
		Set:       func(r *sentRuleset) string { return r.ManagedBy },
		ManagedBy: func(r *policy.Stored) *string { return &r.ManagedBy },
		Compare: func(r sentRuleset) (before, after *policy.Stored, err error) {
			set, err := rulesets.Check(h.Context(), h.Auth.TenantID, r.Definition)
			if err == nil {
				before, err = request.StoredOrNil(h.Call, r.ID, rulesets.Get)
			}
			if before != nil && before.CreatedAt.IsZero() { // built in; the tenant's own ruleset would take its place
				before = nil
			}
			return before, &policy.Stored{Ruleset: set}, err
		},
	}
}

// CheckPolicy responds with what a ruleset decides about a text.
func (h Handler) CheckPolicy() error {
	var body struct {
		Check *struct {
			RequestID string `json:"request_id"`
			Content   *struct {
				Type string  `json:"type"`
				Text *string `json:"text"`
			} `json:"content"`
			Ruleset string `json:"ruleset"`
		} `json:"policy_check"`
	}
	if err := h.DecodeBody(&body); err != nil {
		return err
	}
	switch b := body.Check; {
	case b == nil:
		return fault.Invalid("policy_check", "The body must have the form {\"policy_check\": {…}}.")
	case b.Content == nil || b.Content.Text == nil:
		return fault.Invalid("policy_check.content.text", "policy_check.content.text is missing.")
	case b.Content.Type != "" && b.Content.Type != "text":
		return fault.Invalid("policy_check.content.type", "policy_check.content.type must be text.")
	}
	caller, err := h.ModelCaller()
	if err != nil {
		return err
	}
	outcome, _, err := h.services.Models.Check(h.Context(), caller, *body.Check.Content.Text, body.Check.Ruleset)
	if err != nil {
		return err
	}
	return h.Reply(http.StatusOK, reply.Of("policy_result", struct {
		RequestID string `json:"request_id"`
		model.PolicyOutcome
	}{requestID(body.Check.RequestID), withEmptyLists(outcome)}))
}
