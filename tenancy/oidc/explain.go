package oidc

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/tenancy"
)

// Explanation says what a token may do here, and why.
type Explanation struct {
	Accepted bool `json:"accepted"`
	// Reason is why the token isn't accepted.
	Reason   string `json:"reason,omitempty"`
	IssuerID string `json:"issuer_id,omitempty"`
	// Rules are the issuer's rules up to the one that fits.
	Rules []RuleOutcome `json:"rules"`
	// Claims are the names of the token's claims.
	Claims []string `json:"claims"`
	// Auth is who the token's owner is here.
	Auth      *tenancy.Auth `json:"auth,omitempty"`
	ExpiresAt *time.Time    `json:"expires_at,omitempty"`
	// Warnings say what is wrong with the issuer that the token names.
	Warnings []string `json:"-"`
}

// RuleOutcome says whether a token fits a rule.
type RuleOutcome struct {
	Rule   string `json:"rule"`
	Fits   bool   `json:"fits"`
	Reason string `json:"reason,omitempty"`
}

// Explain judges a token like that of a request. The caller must check that the tenant lets its owner in: see tenancy.Directory.Admits.
func (s *Issuers) Explain(ctx context.Context, token string) *Explanation {
	e := &Explanation{Rules: []RuleOutcome{}, Claims: []string{}}
	v, err := s.verify(ctx, token)
	if v != nil {
		e.IssuerID, e.Claims, e.ExpiresAt = v.issuer.ID, slices.Sorted(maps.Keys(v.claims)), new(v.ends.UTC())
	}
	if _, c, err := parseToken(token); err == nil {
		for _, o := range s.judges(c) {
			if why := o.trouble(); why != "" {
				e.Warnings = append(e.Warnings, why)
			}
		}
	}
	if err != nil {
		e.Reason = fault.Of(err).Message
		if fault.Is(err, fault.Unavailable) && len(e.Warnings) > 0 { // they are the reason
			e.Reason, e.Warnings = strings.Join(e.Warnings, " "), nil
		}
		if cause := errors.Unwrap(err); cause != nil && cause != tenancy.ErrTokenExpired && fault.Is(err, fault.Unauthorized) {
			e.Reason = "Invalid token: " + cause.Error() + "."
		}
		return e
	}
	if !v.issuer.acceptsEverywhere(v.claims) {
		e.Warnings = append(e.Warnings, "The token is valid only at /mcp, because its only accepted audience is the issuer's mcp.url.")
	}
	for n := range v.issuer.Rules {
		r := &v.issuer.Rules[n]
		why := r.mismatch(v.claims)
		e.Rules = append(e.Rules, RuleOutcome{Rule: r.Name, Fits: why == "", Reason: why})
		if why != "" {
			continue
		}
		auth, err := r.auth(v.issuer.ID, v.claims)
		if e.Auth, e.Accepted = auth, err == nil; err != nil {
			e.Reason = fault.Of(err).Message
		}
		return e
	}
	e.Reason = "None of the issuer's rules matches the token."
	return e
}
